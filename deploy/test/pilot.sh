#!/bin/bash
# Runs in the two containers of systemd.sh that follow deploy/docs/guide/pilot.md word for word.
#
# usage: pilot.sh server|pc
role=$1
exec >"/mnt/test/$role.out" 2>&1
trap 'touch "/mnt/test/$role.ended"; poweroff' EXIT
set -euo pipefail
cd /mnt/test
fail() { echo "FAIL: $*"; journalctl --no-pager -n 40 --unit "grid*"; exit 1; }

# block LANGUAGE N prints the page's Nth code block of a language.
block() { awk -v start='```'"$1" -v want="$2" '$0 == "```" { on = 0 } on { print } $0 == start { on = ++n == want }' pilot.md; }
# follow runs each line of its input as an ordinary user who may use sudo, and keeps the output of line N in $role.N.
follow() {
  local n=0 line
  while IFS= read -r line; do
    n=$((n + 1))
    echo "\$ $line" | cut -c1-120
    (cd /home/alice && setpriv --reuid=alice --regid=alice --init-groups --reset-env bash -o pipefail -c "$line") </dev/null >"$role.$n" || fail "line $n"
    cut -c1-160 "$role.$n"
  done
}

[ "$( (block sh 1 && block sh 2) | wc -l)" = 9 ] || fail "the page does not have nine commands"
# With --wake, the agent may ask to suspend. A container shares its kernel with the machine that runs the test.
systemctl mask --runtime --quiet sleep.target suspend.target systemd-suspend.service
echo "127.0.1.1 $role" >>/etc/hosts
useradd --create-home alice
echo 'alice ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/alice
cp ./*.deb /home/alice

if [ "$role" = server ]; then
  block sh 1 | follow
  gridcoordinator status | grep -E '^(page|web UI) .*127\.0\.0\.1:7746' || fail "the web UI is not on loopback"
  grep -q '^open port 7747,' server.3 || fail "join does not name the port that the page names"
  touch server.ready
  until [ -e pc.ended ]; do sleep 1; done
  gridagent status -o wide | tee server.status
  grep -q '^state .*runs no units' server.status || fail "the server's agent is not store-only"
  grep -q '10\.77\.0\.1:7747' server.status || fail "the server's agent has another address"
  gridagent doctor || fail "doctor finds a fault on the server"
  # The PC's agent has stopped, so only the store-only agent has the results.
  dpkg -i ./gridctl_*.deb
  gridctl --config operator login "$(gridcoordinator token --role operator --owner bob)"
  gridctl --config operator nodes --all | grep 'server .*on,store-only' || fail "the inventory does not mark the store-only agent"
  gridctl --config logins results parallel --concat | diff - <(block text 1) || fail "the results cannot be read while the PC is off"
else
  # The only setting that the page lacks: the container sees the load of the machine that runs the test.
  mkdir -p /etc/idlegrid
  echo 'away: {others_cpu: 100%}' >/etc/idlegrid/policy.yaml
  until [ -e server.ready ]; do
    [ ! -e server.ended ] || fail "the server has ended"
    sleep 1
  done
  block sh 2 | sed "s/PC_TOKEN/$(cat server.4)/; s/SUBMITTER_TOKEN/$(cat server.5)/" | follow
  diff pc.4 <(block text 1) || fail "the page shows another result"
  gridagent stop
  cp -r /home/alice/.config/gridctl logins
fi
echo PASS
