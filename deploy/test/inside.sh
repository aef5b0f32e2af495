#!/bin/bash
# Runs in the container of systemd.sh.
exec >/mnt/test/services.out 2>&1
trap 'poweroff' EXIT
set -eu
cd /mnt/test
check() { printf '\n== %s\n' "$*"; }
fail() { echo "FAIL: $*"; journalctl --no-pager -n 60; exit 1; }
show() { systemctl show --value --property="$1" "$2"; }
# within SECONDS COMMAND...: waits until a command succeeds.
within() {
  local end=$((SECONDS + $1))
  shift
  until "$@"; do
    [ $SECONDS -lt $end ] || fail "not in time: $*"
    sleep 0.1
  done
}
# native_job COMMAND...: an agent that runs with --native must refuse native jobs until the command has added the drop-in.
native_job() {
  refused() { journalctl --no-pager "_PID=$(show MainPID gridagent.service)" | grep 'self-test.*--native'; }
  within 30 refused
  "$@"
  systemd-analyze security --no-pager --threshold=40 gridagent.service | tail -1
  rm -rf /tmp/native && mkdir /tmp/native
  cat >/tmp/native/run.sh <<'END'
#!/bin/sh -e
test ! -e /var/lib/idlegrid/agent/key.pem
test ! -e /run/idlegrid
awk "BEGIN { print $1 * 7 }" >answer
END
  cat >/tmp/native/job.yaml <<'END'
name: native
command: ./run.sh ${n}
inputs: [run.sh]
send_folder: false
units: {parameters: {n: [6]}}
END
  submit() { gridctl submit /tmp/native/job.yaml --wait -d /tmp/native/results --timeout 60s 2>/tmp/native/messages || ! cat /tmp/native/messages; }
  within 30 submit
  grep -rx --include=answer 42 /tmp/native/results || fail "no native result"
}

# as_owner COMMAND...: runs a command as an ordinary user in a login session.
as_owner() {
  systemd-run --quiet --wait --pipe --collect --uid=anna --property=PAMName=login -- "$@" </dev/null
}
# owner_sees PATTERN ARGUMENT...: gridagent must succeed for the owner, and print a line that matches.
owner_sees() {
  local out
  out=$(as_owner gridagent "${@:2}") || fail "the owner cannot run: gridagent ${*:2}"
  grep -E -- "$1" <<<"$out" || fail "gridagent ${*:2} did not print $1: $out"
}
# owner_gets CODE PATTERN ARGUMENT...: gridagent must fail for the owner with this exit code and message.
owner_gets() {
  local out code=0
  out=$(as_owner gridagent "${@:3}" 2>&1) || code=$?
  [ $code = "$1" ] && grep -E -- "$2" <<<"$out" || fail "gridagent ${*:3} ended with $code: $out"
}
# owner_commands: every command of the owner's manual must work on the running office agent without administrator rights.
owner_commands() {
  useradd --no-create-home anna
  mkdir -p /etc/idlegrid/policy.d
  printf 'away: {cores: 50%%}\n' >/etc/idlegrid/policy.d/test.yaml
  if as_owner ls /var/lib/idlegrid/agent; then fail "the owner reads the state folder"; fi
  has_policy() { gridagent policy show | grep -q test.yaml; }
  within 30 has_policy

  owner_sees '^cores ' status
  owner_sees '"class": "office"' status -o json
  owner_sees . why
  owner_sees '^paused until ' pause 1h
  owner_sees 'Paused by the owner' status
  owner_sees '^resumed' resume
  owner_sees '^all work is released' stop-jobs
  owner_sees '^resumed' resume
  owner_sees '^away.cores is 25% ' policy set away.cores 25%
  owner_sees '^away.cores +25% +owner' policy show
  owner_sees '^away.cores is 50% ' policy unset away.cores
  owner_sees 'is a valid policy' policy check /etc/idlegrid/policy.d/test.yaml
  owner_gets 1 'only an administrator' policy set native true
  owner_sees '^http://127.0.0.1:' panel --print
  owner_sees anna history
  as_owner gridagent desktop status
  owner_gets 1 'permission denied' leave --force
  if setpriv --reuid=65534 --clear-groups gridagent pause; then fail "paused by a user who is not logged in"; fi

  gridagent stop
  owner_gets 3 'the agent does not run' status
  gridagent start
  systemctl stop "user-$(id -u anna).slice"
  userdel anna
  rm /etc/idlegrid/policy.d/test.yaml
}

systemctl --version | head -1
uname -r
install -m 755 gridagent gridcoordinator gridctl /usr/local/bin/
find /etc /usr /var/lib/systemd \( -type f -o -type l \) | sort >before

check "refused: not root, from a home folder, without a grid"
if setpriv --reuid=65534 --clear-groups gridagent stop; then fail "stopped by nobody"; fi
mkdir -p /root/bin && cp gridagent /root/bin/
if gridagent stop; then fail "stopped what is not installed"; fi
if gridagent uninstall; then fail "removed what is not installed"; fi
if gridagent install; then fail "installed without a grid"; fi
if gridcoordinator install; then fail "installed without a grid"; fi

check "install"
gridcoordinator init
gridcoordinator install -- --listen 127.0.0.1:7745
token=$(gridcoordinator token --class always-on)
if /root/bin/gridagent install --join-token "$token" -- --listen 127.0.0.1:7747; then fail "runs what is in a home folder"; fi
[ ! -e /var/lib/idlegrid/agent ] || fail "joined, and was not installed"
gridagent install --join-token "$token" -- --listen 127.0.0.1:7747
systemctl is-active gridagent gridcoordinator
systemctl is-enabled gridagent gridcoordinator
systemctl --global is-enabled gridagent-session.service
grep -x 'Exec=/usr/local/bin/gridagent session-helper --state /var/lib/idlegrid/agent' /etc/xdg/autostart/gridagent-session.desktop
pid=$(show MainPID gridagent.service)
grep -E '^(Uid|NoNewPrivs|CapEff|CapBnd|Seccomp):' "/proc/$pid/status"
ps -o user,cls,ni,args -p "$pid,$(show MainPID gridcoordinator.service)" -ww
echo "oom_score_adj $(cat "/proc/$pid/oom_score_adj"), cgroup $(cat "/proc/$pid/cgroup")"
stat -c '%U %a %n' /var/lib/idlegrid /var/lib/idlegrid/agent /var/lib/idlegrid/coordinator /run/idlegrid
[ "$(stat -c %U /var/lib/idlegrid/agent/key.pem)" = idlegrid ] || fail "the agent's key is another's"
if setpriv --reuid=idlegrid --clear-groups cat /var/lib/idlegrid/coordinator/key.pem; then fail "the agent reads the coordinator's key"; fi

check "exposure, at most 4.0"
for s in gridagent gridcoordinator; do systemd-analyze security --no-pager --threshold=40 $s.service | tail -1; done
systemd-analyze verify /etc/systemd/system/idlegrid.slice /etc/systemd/system/gridagent.service /etc/systemd/system/gridcoordinator.service || true
XDG_RUNTIME_DIR=/run systemd-analyze verify --user /etc/systemd/user/gridagent-session.service

check "a job"
export GRID_CONFIG=/tmp/gridctl
gridctl login "$(gridcoordinator token --role submitter --owner tester)"
within 60 gridctl submit tour/small.yaml --wait -d /tmp/results --timeout 120s
ls /tmp/results
setpriv --reuid=idlegrid --clear-groups gridagent status

check "killed, and ended as by a panic, with exit code 2, it is started again"
restarted() { [ "$(show NRestarts gridagent.service)" = "$1" ] && systemctl -q is-active gridagent; }
kill -9 "$pid"
within 30 restarted 1
kill -QUIT "$(show MainPID gridagent.service)"
within 30 restarted 2
journalctl --no-pager -u gridagent | grep 'status=2/'

check "stop within five seconds while units run, start again"
gridctl submit tour/job.yaml
busy() { [ "$(pgrep -c -P "$(show MainPID gridagent.service)")" -gt 0 ]; }
within 60 busy
begin=$(date +%s%N)
gridagent stop
took=$((($(date +%s%N) - begin) / 1000000))
echo "stopped in $took ms, result $(show Result gridagent.service), still running: $(pgrep -c gridagent || true)"
[ $took -lt 5500 ] || fail "took $took ms"
[ "$(show Result gridagent.service)" = success ] || fail "stopped by force"
gridagent start
systemctl is-active gridagent

check "install again: replaced and restarted"
gridagent install -- --listen 127.0.0.1:7747 --cores 1
grep -q -- '--cores 1$' /etc/systemd/system/gridagent.service || fail "not replaced"

check "a native job"
gridctl cancel tour
gridagent install -- --listen 127.0.0.1:7747 --native
native_job gridagent install --native -- --listen 127.0.0.1:7747

check "an agent with an owner divides its cgroup"
gridagent uninstall >/dev/null
rm -rf /var/lib/idlegrid/agent
gridcoordinator token --class office | gridagent install --join-token - -- --listen 127.0.0.1:7747
grep -qx 'keep_awake: true' /var/lib/idlegrid/agent/setup.yaml || fail "a new office PC lacks keep_awake"
[ "$(show ControlGroup gridagent.service)" = /idlegrid.slice/gridagent.service ] || fail "in $(show ControlGroup gridagent.service)"
[ "$(show CPUWeight idlegrid.slice)" = 5 ] || fail "the slice weighs $(show CPUWeight idlegrid.slice)"
group=/sys/fs/cgroup$(show ControlGroup gridagent.service)
(cd "$group" && for d in . agent units; do echo "$d: controllers '$(cat $d/cgroup.controllers)', $(wc -l <$d/cgroup.procs) processes"; done)
grep -qx "$(show MainPID gridagent.service)" "$group/agent/cgroup.procs" || fail "the agent is not in a cgroup of its own"

check "the owner's commands"
owner_commands

check "warnings of systemd about the units"
journalctl --no-pager -b _PID=1 | grep -E 'grid(agent|coordinator).*(Unknown|Invalid|deprecated)' || echo none

check "uninstall leaves state only"
gridagent uninstall
gridcoordinator uninstall
find /etc /usr /var/lib/systemd \( -type f -o -type l \) | sort >after
diff before after | grep -vE '^[0-9,adc]+$|(passwd|group|shadow|gshadow|subuid|subgid)-$' && fail "left behind"
if getent passwd idlegrid idlegrid-coordinator; then fail "users left behind"; fi
[ ! -e /run/idlegrid ] || fail "/run/idlegrid left behind"
stat -c '%U %a %n' /var/lib/idlegrid/agent /var/lib/idlegrid/agent/key.pem

if ls gridagent_*.deb >/dev/null 2>&1; then
  check "packages"
  rm -rf /var/lib/idlegrid /usr/local/bin/grid*
  hash -r
  find /etc /usr /var/lib/systemd \( -type f -o -type l \) | sort >before
  unit=/etc/systemd/system/gridagent.service
  echo 'ExecStart=/usr/local/bin/gridagent run' >$unit
  if dpkg -i gridagent_*.deb; then fail "installed beside another one"; fi
  rm $unit
  dpkg -i gridcoordinator_*.deb gridagent_*.deb
  systemctl is-enabled gridcoordinator gridagent
  if gridagent install || gridagent uninstall; then fail "changed what is a package's"; fi
  if systemctl is-active gridcoordinator gridagent; then fail "runs before there is a grid"; fi
  for s in gridcoordinator:7745:coordinator gridagent:7747:agent; do # there is no network but loopback here
    IFS=: read -r name port role <<<"$s"
    mkdir -p "/run/systemd/system/$name.service.d"
    printf '[Service]\nExecStart=\nExecStart=/usr/bin/%s run --state /var/lib/idlegrid/%s --listen 127.0.0.1:%s\n' \
      "$name" "$role" "$port" >"/run/systemd/system/$name.service.d/local.conf"
  done
  systemctl daemon-reload
  (umask 077 && gridcoordinator init) # the folder above is the services' way, too
  systemctl start gridcoordinator
  join() { setpriv --reuid=idlegrid-coordinator --clear-groups gridcoordinator token --class "$1" | gridagent join -; }
  join office
  systemctl start gridagent
  owner_commands
  installed=/var/lib/idlegrid/agent/environments/test # read-only, like a job's packages
  setpriv --reuid=idlegrid --clear-groups sh -c "mkdir -p $installed && touch $installed/file && chmod 555 $installed"
  setpriv --reuid=idlegrid --clear-groups gridagent leave --force
  [ ! -e $installed ] || fail "left the grid, and kept a job's packages"
  join always-on # in a folder that is the service's by now
  systemctl start gridagent
  pid=$(show MainPID gridagent.service)
  dpkg -i gridagent_*.deb
  systemctl is-active gridagent
  [ "$(show MainPID gridagent.service)" != "$pid" ] || fail "upgraded, and the old program runs on"

  check "a native job in the packaged service"
  sed -i '$s/$/ --native/' /run/systemd/system/gridagent.service.d/local.conf
  systemctl daemon-reload
  systemctl restart gridagent
  install gridctl /usr/local/bin/
  export GRID_CONFIG=/tmp/gridctl-packaged
  gridctl login "$(setpriv --reuid=idlegrid-coordinator --clear-groups gridcoordinator token --role submitter --owner tester)"
  native_job gridagent join --native --start

  check "a backup of the running service is restored"
  gridcoordinator backup /tmp/grid.tar
  gridcoordinator stop
  rm -r /var/lib/idlegrid/coordinator
  gridcoordinator restore /tmp/grid.tar
  gridcoordinator start
  if find /var/lib/idlegrid/coordinator ! -user idlegrid-coordinator | grep .; then fail "the service does not own these files"; fi
  within 30 gridctl submit /tmp/native/job.yaml --wait -d /tmp/native/restored --timeout 60s
  rm /usr/local/bin/gridctl

  check "an upgrade leaves a service as it is: disabled, masked, or unable to start"
  systemctl disable --now gridagent
  dpkg -i gridagent_*.deb
  if systemctl is-enabled gridagent || systemctl is-active gridagent; then fail "enabled or started by an upgrade"; fi
  systemctl mask gridagent
  dpkg -i gridagent_*.deb
  dpkg -r gridagent
  systemctl unmask gridagent
  dpkg -i gridagent_*.deb
  systemctl is-enabled gridagent
  systemctl is-active gridagent
  chmod 644 /var/lib/idlegrid/agent/key.pem # which an agent refuses
  dpkg -i gridagent_*.deb
  dpkg -r gridagent gridcoordinator
  stat -c '%U %a %n' /var/lib/idlegrid/agent
  dpkg -P gridagent gridcoordinator
  [ ! -e /var/lib/idlegrid ] || fail "purged, and state is left"
  find /etc /usr /var/lib/systemd \( -type f -o -type l \) | sort >after
  diff before after | grep -vE '^[0-9,adc]+$|(passwd|group|shadow|gshadow|subuid|subgid)-$' && fail "left behind"
  if getent passwd idlegrid idlegrid-coordinator; then fail "users left behind"; fi
fi

check "sleep and shutdown, by the real logind"
useradd --system watcher
touch /mnt/test/events && chown watcher /mnt/test/events
systemd-run --quiet --unit=watcher --uid=watcher --setenv=GRID_EVENTS=/mnt/test/events /mnt/test/service.test -test.v -test.run '^TestLogindHere$'
within 20 grep -q '^watching$' /mnt/test/events
locked() { systemd-inhibit --list --no-pager | grep idlegrid; }
within 10 locked
trap - EXIT
echo PASS
busctl call org.freedesktop.login1 /org/freedesktop/login1 org.freedesktop.login1.Manager PowerOff b false
