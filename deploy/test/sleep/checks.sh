#!/usr/bin/env bash
# The parts of ../sleep.sh. They need the running guest of vm.sh. After setup, they can run in any order.
#
#   setup         install the package, join, and log the owner in on the console
#   busy          woken for a job beside a busy loop, the PC sleeps only after that loop, and no lock is left
#   unannounced   the PC sleeps without logind, and is still woken for a job
#   late          the same if the agent sees logind's signal only after the resume; not run by default
#   timer         the PC wakes by its timer, finds no work, and sleeps again
#   paused        neither a packet nor the timer wakes a paused PC
#   lookups       the PC suspends at once under a loop of file lookups in a running unit and in a paused one
#
# usage: checks.sh [--validate] PART...
set -Eeuo pipefail
here=$(dirname "$(realpath "$0")")
run=$here/../../../bin/sleep-test/run
# A lone PC's timer fires once in six spacings. The rare timer stays within the 24 hours of the guest's real-time clock.
rare_spacing=230m
frequent_spacing=20s
frequent_period=120
# shellcheck disable=SC2016 # the unit's shell expands it
unit='seq $(({} * 1000)) | sha256sum'
values=(1 2 3)

log() { echo "$*" | tee -a "$run/checks.log"; }
check() { log "$(date -u +%T) $*"; }
fail() { log "FAIL: $*" >&2 && exit 1; }
vm() { "$here/vm.sh" "$@" </dev/null; }
guest() { vm root "set -e; $1"; }

# within SECONDS FAILURE COMMAND... waits until a command succeeds.
within() {
  local end=$((SECONDS + $1))
  until "${@:3}"; do
    [ $SECONDS -lt $end ] || fail "$2 within $1 s"
    sleep 2
  done
}

# throughout SECONDS FAILURE COMMAND... requires that a command keeps succeeding.
throughout() {
  local start=$SECONDS
  while "${@:3}"; do
    [ $((SECONDS - start)) -lt "$1" ] || return 0
    sleep 2
  done
  fail "$2 after $((SECONDS - start)) s"
}

# The checks read the power log, so that they miss no short sleep, and do not keep the guest busy. events_match PATTERN matches
# the events since the last mark, such as "SUSPEND PACKET WAKEUP".
mark() { marked=$(wc -l <"$run/power.log"); }
events() { tail -n "+$((marked + 1))" "$run/power.log" | cut -d' ' -f2 | paste -sd' '; }
events_match() { [[ $(events) =~ $1 ]]; }
slept_again() { events_match 'WAKEUP.*SUSPEND'; }
still_awake() { ! slept_again; }
still_asleep() { [ "$(events)" = SUSPEND ]; }

answers() { guest true 2>/dev/null; }
offers_cores() { guest 'gridagent status -o wide' | grep -E '^cores +[1-9] of' >/dev/null; }

wake_by_key() {
  vm type ''
  within 90 "the guest did not answer after a key press" answers
  vm type '' # The key that wakes the guest does not reach its console.
}

# begin SPACING leaves the guest awake, with its owner away, and with that spacing of the timers.
begin() {
  wake_by_key
  guest "systemctl stop busy 2>/dev/null || true
    if ! grep -qx SPACING=$1 /etc/timer-spacing; then echo SPACING=$1 >/etc/timer-spacing; systemctl restart gridagent; fi"
  sleep 15 # the policy's idle time
  within 180 "the agent offered no core" offers_cores
}

# suspend_guest COMMAND runs a command in the guest once ssh has ended, and waits for the sleep.
suspend_guest() {
  mark
  guest "systemd-run --quiet --collect sh -c 'sleep 2; $1'"
  within 90 "the guest did not suspend" events_match SUSPEND
}

submit() {
  job_name=sleep-$EPOCHSECONDS
  local folder=$run/state/$job_name
  mkdir "$folder"
  (cd "$folder" && exec "$here/vm.sh" gridctl parallel --name "$job_name" --memory 128MiB "$unit" ::: "${values[@]}") \
    </dev/null >"$run/job.out" 2>"$run/job.log" &
  job=$!
}
job_ended() { ! kill -0 "$job" 2>/dev/null; }
job_listed() { vm gridctl status | grep -F "$job_name" >/dev/null; }

# The job of a failed part would wake a kept guest during later parts.
cancel_job() {
  if [ -n "$(jobs -pr)" ]; then kill "$job" && timeout 5 "$here/vm.sh" gridctl cancel --yes "$job_name" >/dev/null; fi || true
}

expect_packet_wake() {
  check "a packet wakes the guest for a job"
  submit
  within 180 "the guest was not woken" events_match 'SUSPEND.*WAKEUP'
  events_match '^SUSPEND (PACKET )+WAKEUP' || fail "expected a sleep, a packet and a wake, but saw: $(events)"
}

expect_results() {
  check "the results equal those of a direct run"
  within 240 "the job did not end" job_ended
  wait "$job" || fail "gridctl exited with code $?"
  for value in "${values[@]}"; do sh -c "${unit//'{}'/$value}"; done | diff - "$run/job.out" || fail "the results differ"
}

# The guest has no power plan, so only the agent can suspend it.
expect_sleep() {
  check "the agent suspends the guest"
  within 240 "the guest did not go back to sleep" slept_again
}

# The agent's delay lock shows that it runs, and that the list has the expected form.
only_delay_locks() {
  guest 'systemd-inhibit --list --no-legend' | awk '/gridagent/ { if ($NF == "delay") delay++; else other++ } END { exit !delay || other }'
}

part_setup() {
  check "the grid and the guest start"
  within 90 "the grid did not start" test -f "$run/state/ready"
  within 360 "the guest did not boot" answers
  check "the package installs, and the agent joins"
  vm install "$PACKAGE"
  guest "mkdir -p /etc/idlegrid /etc/systemd/system/gridagent.service.d
    echo '{idle: 15s, idle_locked: 10s, resume_after: 10s}' >/etc/idlegrid/policy.yaml
    echo SPACING=$rare_spacing >/etc/timer-spacing
    { printf '%s\n' [Service] EnvironmentFile=/etc/timer-spacing ExecStart=
      sed -n 's/^ExecStart=.*/& --timer-spacing \$SPACING/p' /usr/lib/systemd/system/gridagent.service
    } >/etc/systemd/system/gridagent.service.d/timer.conf
    systemctl daemon-reload
    nmcli connection modify office 802-3-ethernet.wake-on-lan magic
    nmcli connection up office
    gridagent join --wake --native --start $(vm token --class office)"
  vm type alice
  within 60 "the owner was not logged in" guest 'pgrep -u alice -x bash >/dev/null'
}

part_busy() {
  begin $rare_spacing
  check "the guest suspends while another user's busy loop runs"
  guest "systemd-run --quiet --collect --unit=busy --uid=bob sh -c 'while :; do :; done'"
  suspend_guest 'systemctl suspend'
  expect_packet_wake
  expect_results
  check "the guest stays awake while the loop runs"
  throughout 150 "the guest was suspended under the busy loop" still_awake
  guest 'systemctl is-active --quiet busy; systemctl stop busy' || fail "the busy loop had ended, or cannot be stopped"
  expect_sleep
  check "no block lock is left, and the owner can suspend"
  wake_by_key
  within 30 "the agent's locks did not return to delay locks only" only_delay_locks
  mark
  vm type 'systemctl suspend'
  within 60 "the owner could not suspend the guest" events_match SUSPEND
}

part_unannounced() {
  begin $rare_spacing
  check "the guest suspends without logind"
  suspend_guest 'echo mem >/sys/power/state; ethtool -s eth0 wol g' # The image's hook that arms the adapter does not run either.
  expect_packet_wake
  expect_results
  expect_sleep
}

part_late() {
  begin $rare_spacing
  check "the guest suspends while the agent is stopped"
  suspend_guest 'systemctl kill --signal=STOP gridagent; systemctl suspend'
  expect_packet_wake
  within 60 "the agent could not be continued" guest 'systemctl kill --signal=CONT gridagent'
  expect_results
  expect_sleep
}

part_timer() {
  begin $frequent_spacing
  check "the timer wakes the guest"
  suspend_guest 'systemctl suspend'
  within $((frequent_period + 30)) "the guest did not wake" events_match WAKEUP
  expect_sleep
  events_match '^SUSPEND WAKEUP SUSPEND' || fail "expected no packet, but saw: $(events)"
}

part_paused() {
  begin $frequent_spacing
  check "a paused guest gets no packet and sets no timer, although a job waits"
  guest 'gridagent pause'
  suspend_guest 'systemctl suspend'
  submit
  within 60 "the job was not submitted" job_listed
  throughout $((frequent_period + 5)) "the paused guest got a packet or woke" still_asleep
  # This shows that only the pause kept the job from the guest.
  wake_by_key
  guest 'gridagent resume'
  expect_results
}

# suspend_under_lookups COMMAND submits a unit that looks up a file in a loop, suspends the guest with the command, and wakes it.
suspend_under_lookups() {
  local values=(1) unit="ln -s /bin/sh /tmp/lookups; /tmp/lookups -c 'while [ ! -e stop ]; do :; done'; echo {}"
  begin $rare_spacing
  submit
  suspend_guest "until pgrep -x lookups; do sleep 0.2; done; $1"
  wake_by_key
  guest 'ethtool -s eth0 wol g; gridagent resume >/dev/null; dmesg | grep "Freezing user space processes .*elapsed" | tail -n 1'
  [ "$(guest 'cat /sys/power/suspend_stats/failed_freeze')" = 0 ] || fail "the kernel could not freeze all tasks"
}

cancel_lookups() {
  vm gridctl cancel --yes "$job_name"
  within 90 "the loop did not end" guest '! pgrep -x lookups >/dev/null'
  within 60 "gridctl did not end" job_ended
}

part_lookups() {
  check "the guest suspends under a running unit"
  suspend_under_lookups 'echo mem >/sys/power/state' # Through logind, the agent would first freeze the unit.
  cancel_lookups
  check "the guest suspends under a paused unit"
  suspend_under_lookups 'gridagent pause && pgrep -x lookups && systemctl suspend'
  cancel_lookups
}

for part in "$@"; do
  [ "$part" = --validate ] || declare -F "part_$part" >/dev/null || { echo "checks.sh: unknown part $part; $0 lists the parts" >&2 && exit 2; }
done
[ "${1:-}" != --validate ] || exit 0
trap cancel_job EXIT
trap 'fail "a command failed in ${FUNCNAME[*]}, called from lines ${BASH_LINENO[*]}"' ERR
for part in "$@"; do
  log $'\n'"==== $part"
  "part_$part"
done
check "done"
