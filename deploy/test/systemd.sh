#!/usr/bin/env bash
# Tests the services under a real systemd, in Debian containers. It changes nothing on this machine
# except the folder with the containers' system, which is kept for the next run. The parts are:
#
#   services     inside.sh: install, run, kill, stop, upgrade and remove the services
#   pilot        pilot.sh: the commands of deploy/docs/guide/pilot.md, on a server and a PC
#   acceptance   gridaccept
#   upgrade      upgrade.sh: upgrades through the grid, refusals and rollbacks, with the deb
#   upgrade_rpm  the same with the rpm, without the refusals
#
# usage: [PARTS='pilot acceptance'] systemd.sh [FOLDER]
# Run it as root, with make systemd. It needs debootstrap, systemd-container, iproute2 and micromamba.
set -euo pipefail
cd "$(dirname "$0")/../.."
folder=${1:-/var/tmp/idlegrid-systemd}
release=${RELEASE:-trixie} # its systemd hides more of /proc than that of bookworm, which matters to the sandbox
base=$folder/$release
last_release=88626682 # The upgrade starts from its agent and updater.
packages=systemd,systemd-sysv,dbus,libpam-systemd,polkitd,procps,sudo,python3,rpm
fail() { echo "systemd.sh: $*" >&2 && exit 1; }

hash debootstrap systemd-nspawn ip micromamba || fail "install the missing tools (Debian: debootstrap systemd-container iproute2)"
[ "$(id -u)" = 0 ] || fail "only root can start containers"

if [ "$(cat "$base/.whole" 2>/dev/null)" != $packages ]; then
  mkdir -p "$folder"
  rm -rf "$base"
  debootstrap --variant=minbase --include=$packages "$release" "$base" ${DEBIAN:+"$DEBIAN"}
  echo $packages >"$base/.whole"
fi
cat >"$base/etc/systemd/system/gridtest.service" <<'END'
[Unit]
After=multi-user.target systemd-logind.service
[Service]
ExecStart=/bin/bash /mnt/test/%H.start
END
mkdir -p "$base/etc/systemd/system/default.target.wants" "$base/mnt/test"
ln -sf ../gridtest.service "$base/etc/systemd/system/default.target.wants/"
rm -f "$base/etc/hostname" # Each container gets its name from systemd-nspawn.

work=$(mktemp -d "$folder/run.XXXXXX")
namespaces=()
cleanup() {
  for namespace in "${namespaces[@]}"; do ip netns delete "$namespace"; done
  rm -rf "$work"
}
trap cleanup EXIT
chmod 755 "$work" # a user of the container works there too
arch=$(dpkg --print-architecture)
cp bin/packages/*"_${VERSION:?run this script with make systemd}_$arch.deb" "$work"

# boot NAME COMMAND OPTION... runs a command in a container, whose changes to its system stay in memory. The command must write
# NAME.out, end it with PASS, and power off.
boot() {
  echo "$2" >"$work/$1.start"
  SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1 timeout 1200 systemd-nspawn --quiet --directory="$base" --volatile=overlay --machine="$1" \
    --bind="$work:/mnt/test" --boot --register=no --keep-unit --kill-signal=SIGRTMIN+4 "${@:3}" \
    </dev/null >"$work/$1.console" 2>&1 || tail -n 50 "$work/$1.console"
  cat "$work/$1.out"
  [ "$(tail -n 1 "$work/$1.out")" = PASS ] || fail "the container $1 failed"
}

services() {
  cp bin/gridagent bin/gridcoordinator bin/gridctl deploy/test/inside.sh "$work"
  cp -r jobs/examples/tour "$work/tour"
  CGO_ENABLED=0 go test -c -o "$work/service.test" ./agent/service
  # In an image that is not running a package enables its service too.
  systemd-nspawn --quiet --directory="$base" --volatile=overlay --bind-ro="$work:/mnt/test" --register=no --keep-unit \
    sh -ec 'dpkg -i /mnt/test/gridagent_*.deb; systemctl is-enabled gridagent' </dev/null
  boot services 'bash /mnt/test/inside.sh' --private-network
  printf '\n== the events that the service received\n'
  cat "$work/events"
  grep -q '^shutdown$' "$work/events" || fail "the service was not notified of the shutdown"
}

pilot() {
  cp deploy/test/pilot.sh deploy/docs/guide/pilot.md "$work"
  local server=idlegrid-server-$$ pc=idlegrid-pc-$$
  for namespace in $server $pc; do
    ip netns add "$namespace"
    namespaces+=("$namespace")
  done
  ip -n $server link add office type veth peer name office netns $pc
  for host in 1 2; do
    printf '%s\n' "address add 10.77.0.$host/24 dev office" 'link set office up' 'link set lo up' | ip -n "${namespaces[host - 1]}" -batch -
  done
  boot server 'bash /mnt/test/pilot.sh server' --network-namespace-path=/run/netns/$server &
  local server_job=$! status=0
  (boot pc 'bash /mnt/test/pilot.sh pc' --network-namespace-path=/run/netns/$pc) || status=1
  touch "$work/pc.ended"
  wait $server_job
  return $status
}

# This container shares the machine's network to download packages. Its grid listens only on loopback.
acceptance() {
  cp "bin/packages/linux-$arch/gridaccept" "$work"
  boot acceptance 'cd /mnt/test; { HOME=/root ./gridaccept --previous . && echo PASS || cat acceptance.txt; } >acceptance.out 2>&1; poweroff' \
    --bind-ro="$(command -v micromamba):/usr/local/bin/micromamba" --bind-ro=/etc/hosts --resolv-conf=bind-host \
    --bind-ro="${SSL_CERT_FILE:-/etc/ssl/certs/ca-certificates.crt}:/etc/ssl/certs/ca-certificates.crt"
}

# agent_package FORMAT NAME VERSION [SCRIPT] builds a package into FORMAT/NAME. A script replaces the agent. The variable
# source selects another tree than this one.
agent_package() {
  local programs=$work/programs out=$work/$1/$2 built=bin/packages/linux-$arch
  local flags="-s -w -X idlegrid/agent/program.packageVersion=$3 -X main.version=$3"
  rm -rf "$programs"
  mkdir -p "$programs" "$out"
  CGO_ENABLED=0 go build -C "${source:-.}" -trimpath -ldflags "$flags" -o "$programs" ./agent/cmd/gridupdater
  if [ $# = 4 ]; then
    printf '#!/bin/sh\n%s\n' "$4" >"$programs/gridagent"
  else
    CGO_ENABLED=0 go build -C "${source:-.}" -trimpath -ldflags "$flags" -o "$programs" ./agent/cmd/gridagent
  fi
  sed -E "s,$built/(gridagent|gridupdater)\$,$programs/\\1," "$built/gridagent.yaml" >"$programs/nfpm.yaml"
  ARCH=$arch VERSION=$3 bin/packages/nfpm package -f "$programs/nfpm.yaml" -p "$1" -t "$out" >/dev/null
  echo "$3" >"$out/version"
}

upgrade() { # [FORMAT]
  local format=${1:-deb}
  cp deploy/test/upgrade.sh "$work"
  cp -rT jobs/examples/tour "$work/tour"
  mkdir -p "$work/released"
  git archive $last_release | tar -x -C "$work/released"
  agent_package "$format" older 1.0.0 'exit 1'
  source=$work/released agent_package "$format" old 1.0.1
  agent_package "$format" new 1.0.2
  agent_package "$format" exits 1.0.3 'exit 1'
  agent_package "$format" hangs 1.0.4 'exec sleep infinity'
  agent_package "$format" repaired 1.0.5
  boot "upgrade-$format" "bash /mnt/test/upgrade.sh $format" --private-network
}

upgrade_rpm() { upgrade rpm; }

for part in ${PARTS:-services pilot acceptance upgrade upgrade_rpm}; do
  printf '\n==== %s\n' "$part"
  "$part"
done
