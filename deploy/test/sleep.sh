#!/usr/bin/env bash
# Tests the agent's package in a QEMU guest that really suspends. Only the guest suspends, and KVM is not needed. It changes nothing
# on this machine except bin/sleep-test, which keeps the guest's image and the last run's logs. sleep/checks.sh lists the parts.
#
# usage: [PARTS='busy timer'] [KEEP=1] sleep.sh
# Run it as root, with make sleep-test. KEEP=1 leaves the guest running for sleep/vm.sh, until this script is interrupted.
set -euo pipefail
cd "$(dirname "$0")/../.."
scripts=deploy/test/sleep
folder=bin/sleep-test
run=$folder/run
limit=$((28 * 60 + 30)) # The report and the clean-up fit into the rest of 30 minutes.
export PACKAGE=$PWD/bin/packages/gridagent_${VERSION:?run this script with make sleep-test}_amd64.deb
read -ra parts <<<"${PARTS-busy unannounced timer paused lookups}"
fail() { echo "sleep.sh: $*" >&2 && exit 1; }

[ "$(uname -sm)" = 'Linux x86_64' ] || fail "the guest's image can be built only on Linux for amd64"
[ "$(id -u)" = 0 ] || fail "only root can build the guest and its network"
hash qemu-system-x86_64 mmdebstrap mke2fs ip ssh ssh-keygen python3 unshare nsenter flock ||
  fail "install the missing tools (Debian: qemu-system-x86 mmdebstrap e2fsprogs iproute2 openssh-client python3 util-linux)"
unshare --net ip tuntap add office mode tap || fail "cannot create a network namespace with a tap device; a container must be privileged"
[ -f "$PACKAGE" ] || fail "$PACKAGE is missing; run make packages-linux"
$scripts/checks.sh --validate "${parts[@]}"
mkdir -p $folder
exec 9>$folder/lock
flock --nonblock 9 || fail "another guest of this checkout is running"
trap 'jobs -p | xargs -r kill 2>/dev/null || true; wait' EXIT

# in_time COMMAND... runs a command in the time that is left. In the background, it does not delay an interruption.
in_time() {
  local status=0
  timeout $((limit > SECONDS ? limit - SECONDS : 1)) "$@" &
  wait $! || status=$?
  [ $status != 124 ] || echo "FAIL: the test took more than $limit s"
  return $status
}

save_journal() {
  timeout 5 $scripts/vm.sh qmp system_wakeup >/dev/null || true # refused if the guest is awake
  for _ in 1 2 3; do
    timeout 20 $scripts/vm.sh root 'journalctl --no-hostname -o short-precise; systemd-inhibit --list' </dev/null >$run/journal.log && return
  done
  echo "the guest does not answer" >>$run/journal.log
}

report_failure() {
  local power
  power=$(cat $run/power.log) || true # before the wake for the journal
  save_journal
  tail -n 30 $run/{vm,console,coordinator,store,job}.log 2>/dev/null || true
  printf "\n==> the guest's journal, without sshd and most kernel messages <==\n"
  awk '/ PM: suspend/ || !/ (kernel|sshd[^ ]*): /' $run/journal.log | tail -n 300
  printf '\n==> the power log <==\n%s\n\n' "$power"
  grep '^FAIL' $run/checks.log || true
  echo "FAILED after $SECONDS s; the whole logs are in $run"
}

printf '\n==== image\n'
in_time $scripts/image.sh $folder/image || fail "cannot build the guest's image"
rm -rf $run
mkdir $run
$scripts/vm.sh up >$run/vm.log 2>&1 &
vm=$!
status=0
if in_time $scripts/checks.sh setup "${parts[@]}"; then
  save_journal
  printf '\nPASS after %s s\n' $SECONDS
else
  status=1
  report_failure
fi
if [ -n "${KEEP:-}" ]; then
  echo "The guest keeps running for $scripts/vm.sh and checks.sh. End it with Ctrl-C, or: kill $$"
  wait $vm
fi
exit $status
