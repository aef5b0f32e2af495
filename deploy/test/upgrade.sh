#!/bin/bash
# Runs in a container of systemd.sh, which is both the server and a PC, and upgrades the PC through the grid.
# The folder FORMAT has the agent's packages: old, which is the last release, and new, exits, hangs and repaired.
# The script runs again after the container's restart.
#
# usage: upgrade.sh deb|rpm
format=$1
exec >>"/mnt/test/upgrade-$format.out" 2>&1
trap poweroff EXIT
set -euo pipefail
cd "/mnt/test/$format"
export GRID_CONFIG=/root/gridctl
inbox=/var/lib/idlegrid/agent/upgrade
updater=/var/lib/idlegrid/updater
old=$(cat old/version) new=$(cat new/version)
selection=install # the package's expected selection in dpkg

check() { printf '\n== %s (%d s)\n' "$*" $SECONDS; }
fail() {
  echo "FAIL: $*"
  journalctl --no-pager -n 80 --unit 'grid*'
  gridagent status || true # It explains why no unit runs, unless the agent is down.
  gridctl upgrade status
  exit 1
}
within() { # SECONDS COMMAND...: waits until a command succeeds.
  local end=$((SECONDS + $1))
  shift
  until "$@"; do
    [ $SECONDS -lt $end ] || fail "not in time: $*"
    sleep 0.3
  done
}
prints() { # PATTERN COMMAND...
  local out
  out=$("${@:2}" 2>&1) || true
  grep -E -- "$1" <<<"$out"
}
expect() { "$@" || fail "$*"; }
refute() { ! "$@" || fail "unexpected success: $*"; }
as_agent() { setpriv --reuid=idlegrid --regid=idlegrid --clear-groups "$@"; }
as_submitter() { gridctl --config /root/submitter "$@"; }
status_shows() { within "${2:-60}" prints "$1" gridctl upgrade status; }
phase_is() { grep -qs "\"phase\": \"$1\"" $updater/status.json; }
is_inhibited() { prints 'gridupdater .* sleep.* block' systemd-inhibit --list --no-pager; }
updater_has_ended() { [ "$(systemctl show --value --property=ActiveState gridupdater.service)" = inactive ]; }
set_timeout() { # DURATION [UPDATER]
  mkdir -p /etc/systemd/system/gridupdater.service.d
  printf '[Service]\nExecStart=\nExecStart=/usr/bin/%s --timeout %s\n' "${2:-gridupdater}" "$1" >/etc/systemd/system/gridupdater.service.d/test.conf
  systemctl daemon-reload
}
expect_version() { # VERSION: the package manager, the programs and the running agent agree.
  if [ "$format" = deb ]; then
    # shellcheck disable=SC2016 # dpkg-query expands the fields.
    expect prints "^$selection ok installed $1\$" dpkg-query --show --showformat '${Status} ${Version}' gridagent
  else
    expect test "$(rpm --query --queryformat '%{VERSION}' gridagent)" = "$1"
  fi
  expect prints "^gridupdater $1\$" gridupdater --version
  expect prints "^version +$1" gridagent status
}

# release NAME KEY PACKAGES...: creates the signed folder /tmp/NAME.
release() {
  mkdir "/tmp/$1"
  for name in "${@:3}"; do cp "$name"/gridagent* "/tmp/$1"; done
  gridctl upgrade sign "/tmp/$1" --key "/root/$2.key" </dev/null >/dev/null
}
# write_request FOLDER: as the agent's account, puts the folder's list and signatures into the request, and keeps its ID.
write_request() {
  as_agent python3 - "$1" $inbox/request.json <<'END'
import base64, glob, json, os, sys
folder, path = sys.argv[1:]
def encode(file): return base64.b64encode(open(file, "rb").read()).decode()
request = json.load(open(path)) if os.path.exists(path) else {"id": 1, "until": "2999-01-01T00:00:00Z"}
request["release"] = {"list": encode(folder + "/release.json"), "signatures": [encode(f) for f in glob.glob(folder + "/*.minisig")]}
json.dump(request, open(path, "w"))
END
}
inbox_file() { echo "$inbox/$(sha256sum "$1"/gridagent* | cut -c1-64).$format"; }
# tampered PATTERN COMMAND...: the command changes the inbox of a good release before the updater reads it.
tampered() {
  systemctl stop gridupdater.path
  within 30 test ! -e $inbox/request.json
  gridctl upgrade start /tmp/good >/dev/null 2>&1
  within 90 test -e $inbox/request.json
  "${@:2}"
  timeout 30 systemctl start gridupdater.service || fail "the updater has failed or is blocked"
  status_shows "$1"
  expect_version "$old"
  systemctl start gridupdater.path
}
run_job() { # NAME
  sed "s/^name: .*/name: $1/" ../tour/small.yaml >"../tour/$1.yaml"
  as_submitter submit "../tour/$1.yaml" --wait -d "/tmp/$1" --timeout 120s >/dev/null || fail "no job runs"
}
install_by_hand() { # NAME
  if [ "$format" = deb ]; then dpkg --install "$1"/*.deb; else rpm --upgrade "$1"/*.rpm; fi
}
hold() {
  selection=hold
  if [ "$format" = deb ]; then
    apt-mark hold gridagent
  else
    mkdir -p /etc/dnf/plugins
    rpm --query --queryformat '%{NAME}-0:%{VERSION}-%{RELEASE}.*\n' gridagent >/etc/dnf/plugins/versionlock.list
  fi
}
unhold() {
  selection=install
  if [ "$format" = deb ]; then apt-mark unhold gridagent; else rm /etc/dnf/plugins/versionlock.list; fi
}
expect_rollback() { # REASON [VERSION]
  status_shows "^failed .*rolled back to ${2:-$new}, because .*$1" 120
  status_shows '^rollout of .*: halted'
  within 10 updater_has_ended
  expect_version "${2:-$new}"
}

set_up() {
  # A container shares its kernel with the machine that runs the test, and sees that machine's load.
  systemctl mask --quiet sleep.target suspend.target systemd-suspend.service
  mkdir -p /etc/idlegrid
  printf '%s\n' 'away: {others_cpu: 100%}' 'idle: 10s' 'idle_locked: 10s' >/etc/idlegrid/policy.yaml
  dpkg -i ../gridcoordinator_*.deb ../gridctl_*.deb >/dev/null
  install_by_hand old
  gridcoordinator init >/dev/null
  echo 'listen: 127.0.0.1:7745' >/var/lib/idlegrid/coordinator/flags.yaml
  gridcoordinator start
  gridcoordinator token --class office | gridagent join -
  printf 'listen: 127.0.0.1:7747\ncores: 1\n' >/var/lib/idlegrid/agent/flags.yaml
  gridagent start
  gridctl login "$(gridcoordinator token --role operator --owner tester)"
  as_submitter login "$(gridcoordinator token --role submitter --owner tester)"
  for key in release other; do echo | gridctl upgrade keygen /root/$key.key 2>/dev/null; done
  release good release old new
  systemd-analyze verify gridupdater.service gridupdater.path
}

without_a_key() {
  check "without a pinned key, nothing happens"
  gridctl upgrade start /tmp/good
  status_shows '^manual .*no release key is pinned'
  as_agent mkdir -p $inbox
  for name in old new; do as_agent cp $name/gridagent* "$(inbox_file $name)"; done
  write_request /tmp/good
  systemctl start gridupdater.path gridupdater.service
  refute systemctl is-active gridupdater.path
  expect prints 'no release key is pinned' gridupdater
  refute test -e $updater
  expect_version "$old"
  rm -r $inbox
  gridctl upgrade cancel >/dev/null
}

pin() {
  check "pinning a key"
  expect prints 'only an administrator' as_agent gridagent join --upgrade-key "$(tail -n 1 /root/release.key.pub)"
  (umask 077 && gridagent join --upgrade-key /root/release.key.pub)
  expect systemctl is-active gridupdater.path
  expect prints '^upgrades +ok +on, for releases signed by' gridagent doctor
  status_shows '^ready'
  refute as_agent touch $updater/keys
  chmod g+w /var/lib/idlegrid
  expect prints 'users other than root can change /var/lib/idlegrid;' gridupdater
  chmod g-w /var/lib/idlegrid
}

refusals() {
  check "an unsigned release is refused"
  cp -r /tmp/good /tmp/unsigned
  rm /tmp/unsigned/*.minisig
  refute gridctl upgrade start /tmp/unsigned
  tampered '^refused .*the release is not signed' write_request /tmp/unsigned

  check "an altered package and an altered list are refused"
  tampered '^refused .*was altered' as_agent dd if=/dev/zero "of=$(inbox_file new)" bs=1 seek=100000 count=16 conv=notrunc status=none
  cp -r /tmp/good /tmp/edited
  echo >>/tmp/edited/release.json
  tampered '^refused .*changed after it was signed' write_request /tmp/edited

  check "a release of another key is refused"
  release foreign other old new
  tampered '^refused .*this machine trusts only' write_request /tmp/foreign

  check "an older release is refused, by the updater and by the agent"
  release older release older
  tampered "^refused .*is not newer than the installed version $old" write_request /tmp/older
  gridctl upgrade start /tmp/older >/dev/null
  status_shows "^refused .*is not newer than the installed version $old"

  check "the updater follows no link out of the agent's folder, and does not wait for a FIFO"
  tampered '^waiting .*cannot copy .*escapes' as_agent ln -sf "$PWD"/new/gridagent* "$(inbox_file new)"
  make_fifo() { as_agent rm "$1" && as_agent mkfifo "$1"; }
  tampered '^waiting .*cannot copy .*not a regular file' make_fifo "$(inbox_file new)"

  check "a flood of requests does not disable the updater"
  as_agent bash -c "for _ in {1..400}; do echo flood >$inbox/request.json; sleep 0.01; done; rm $inbox/request.json"
  expect systemctl is-active gridupdater.path
}

busy() {
  check "another installation postpones the upgrade"
  local lock=/var/lib/dpkg/lock-frontend
  [ "$format" = deb ] || lock=$(rpm --eval '%{_rpmlock_path}')
  set_timeout 5s
  coproc python3 -uc 'import fcntl, sys; f = open(sys.argv[1], "w"); fcntl.lockf(f, fcntl.LOCK_EX); print(); input()' "$lock"
  read -r <&"${COPROC[0]}"
  tampered '^waiting .*another installation is in progress' true
  echo >&"${COPROC[1]}"
}

# expect_postponement REASON COMMAND...: the command creates an obstacle. The updater must find it, and then the agent by itself.
expect_postponement() {
  tampered "^waiting .*$1" "${@:2}"
  expect phase_is postponed
  cp $updater/status.json /tmp/status.json
  gridctl upgrade start /tmp/good >/dev/null
  status_shows "^waiting .*$1"
  status_shows "^rollout of $new: running"
  expect cmp $updater/status.json /tmp/status.json
  expect_version "$old"
  gridctl upgrade cancel >/dev/null
}

obstacles() {
  check "a held package stays held"
  expect_postponement 'an administrator has held the package' hold
  unhold

  check "too little space postpones the upgrade"
  cp $updater/keys /tmp/keys
  shrink_disk() { mount -t tmpfs -o size=20m,mode=755 small $updater && cp /tmp/keys $updater; }
  expect_postponement "needs 256 MiB of free space on the disk with $updater" shrink_disk
  umount $updater
}

upgrade() {
  check "an upgrade during a job is rolled back to the last release"
  set_timeout 25s # less than a new agent needs to count as healthy
  sed 's/count: 200/count: 80/' ../tour/job.yaml >../tour/long.yaml
  as_submitter submit ../tour/long.yaml --wait -d /tmp/grid --timeout 8m &
  local job=$!
  has_results() { prints ' tour .* [1-9][0-9]*/80' as_submitter status; }
  within 90 has_results
  expect_version "$old"
  gridctl upgrade start /tmp/good >/dev/null
  within 90 phase_is testing
  within 20 prints "^version +$new" gridagent status
  expect_rollback 'did not start and reach the coordinator' "$old"

  check "an upgrade during the same job"
  set_timeout 2m
  gridctl upgrade start /tmp/good >/dev/null
  within 90 phase_is testing
  expect is_inhibited
  expect prints ' tour .* [1-7]?[0-9]/80' as_submitter status
  gridctl run ../tour/long.yaml -d /tmp/direct
  status_shows "^rollout of $new: done" 120
  within 10 updater_has_ended
  refute is_inhibited
  expect_version "$new"
  wait $job || fail "the job has failed"
  expect test "$(find /tmp/grid -name tour.csv | wc -l)" = 80
  expect diff -r --exclude '*.json' /tmp/grid /tmp/direct
  expect test "$(compgen -G "$updater/*.$format")" = "$updater/$(basename "$(inbox_file new)")"
}

rollbacks() {
  check "an agent that exits is rolled back"
  set_timeout 30s
  release exits release exits
  gridctl upgrade start /tmp/exits >/dev/null
  expect_rollback 'the installation failed'

  check "an agent that hangs is rolled back"
  set_timeout 30s
  release hangs release hangs
  gridctl upgrade start /tmp/hangs >/dev/null
  within 120 pgrep -f '^sleep infinity'
  expect is_inhibited
  expect_rollback 'did not end within 30s'
  refute pgrep -f '^sleep infinity'
  run_job after-rollback
}

repair() {
  check "a hold that is set during an upgrade survives the rollback"
  local repaired
  repaired=$(cat repaired/version)
  set_timeout 25s # less than a new agent needs to count as healthy
  release repaired release repaired
  gridctl upgrade start /tmp/repaired >/dev/null
  within 120 phase_is testing
  hold
  expect_rollback 'did not start and reach the coordinator'
  unhold

  check "a PC that was repaired by hand ends the rollout"
  install_by_hand repaired
  status_shows "^rollout of $repaired: done; 1 machine: 1 current" 120
  expect_version "$repaired"
  run_job after-repair
}

restart() {
  check "a restart interrupts the installation of an agent that hangs"
  gridctl upgrade start /tmp/hangs >/dev/null
  within 120 pgrep -f '^sleep infinity'
  touch restarted
  mkdir /etc/systemd/system/mnt-test.mount.d # The restart must not unmount the test's folder.
  printf '[Unit]\nDefaultDependencies=no\n' >/etc/systemd/system/mnt-test.mount.d/keep.conf
  systemctl daemon-reload
  trap - EXIT
  # A soft reboot keeps the container's changes. Starting its target bypasses the inhibitor that rpm holds.
  systemctl start --no-block --job-mode=replace-irreversibly soft-reboot.target || poweroff
}

after_restart() {
  expect_rollback 'did not end within 30s'
  expect grep '"interrupted": true' $updater/status.json
  expect systemctl is-active gridupdater.path
  refute prints gridupdater.service systemctl show --property=After multi-user.target
  repair

  check "turning upgrades off, and removal"
  gridagent join --upgrade-key none
  refute systemctl is-active gridupdater.path
  gridctl upgrade cancel >/dev/null
  status_shows '^manual .*no release key is pinned'
  gridagent join --upgrade-key /root/release.key.pub,/root/other.key.pub
  if [ "$format" = deb ]; then dpkg --remove gridagent; else rpm --erase gridagent; fi
  refute test -e $updater
  refute prints gridupdater systemctl list-units --all
  echo PASS
}

if [ -e restarted ]; then
  after_restart
  exit
fi
set_up
without_a_key
pin
[ "$format" = rpm ] || refusals # They do not involve the package manager.
busy
obstacles
upgrade
rollbacks
restart
