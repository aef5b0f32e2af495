#!/usr/bin/env bash
# Runs gridaccept under wine, with MSIs whose agent is built without the AppContainer. Needs the same tools as msi.sh, and zip.
#
# usage: acceptance-wine.sh [REPORT]     REPORT keeps the report
set -euo pipefail
cd "$(dirname "$0")/../.."
work=$(mktemp -d)
prefix=$work/wine
packages=$prefix/drive_c/packages
trap 'deploy/test/wine.sh stop "$prefix"; rm -rf "$work"' EXIT

build() { # VERSION LINKER_FLAGS PACKAGE...
  deploy/test/wine.sh go build -tags unconfined -o "$work" -ldflags "-s -w -X idlegrid/agent/program.packageVersion=$1 $2" "${@:3}"
}

deploy/test/wine.sh start "$prefix"
mkdir -p "$packages/previous"
build 1.0.2 -H=windowsgui ./agent/cmd/gridagentw
build 1.0.2 '' ./agent/cmd/gridupdater
build 1.0.1 '' ./agent/cmd/gridagent
deploy/packages/msi.sh "$work" 1.0.1 "$packages/previous/gridagent_1.0.1_windows_amd64.msi"
build 1.0.2 '' ./agent/cmd/gridagent ./coordinator/cmd/gridcoordinator ./coordinator/cmd/gridctl ./deploy/gridaccept
deploy/packages/msi.sh "$work" 1.0.2 "$packages/gridagent_1.0.2_windows_amd64.msi"
for name in gridcoordinator gridctl; do zip -qj "$packages/${name}_1.0.2_windows_amd64.zip" "$work/$name.exe"; done

# micromamba cannot make TLS connections under wine, so Linux's gridctl solves the jobs' packages into the Windows user's cache.
micromamba create -q -y -p "$work/micromamba" --platform win-64 --override-channels -c conda-forge --no-deps micromamba
cp "$work/micromamba/Library/bin/micromamba.exe" "$prefix/drive_c/windows"
grep -o 'packages: \[python[^"]*' deploy/gridaccept/jobs.go | while read -r line; do
  printf '%s\n' 'name: solve' 'command: python -V' 'units: 1' 'platforms: win-64' "$line" >"$work/job.yaml"
  XDG_CACHE_HOME=$prefix/drive_c/users/$(id -un)/AppData/Local bin/gridctl validate "$work/job.yaml"
done
# numpy needs the C library from its packages instead of wine's.
deploy/test/wine.sh run "$prefix" reg add 'HKCU\Software\Wine\AppDefaults\python.exe\DllOverrides' /v ucrtbase /d native,builtin

report=$prefix/drive_c/report.txt
fail() { echo "FAIL: $*" >&2 && exit 1; }
accept() { # FLAG...
  local flags=(--packages 'C:\packages' --report 'C:\report.txt' "$@")
  if deploy/test/wine.sh run "$prefix" "$work/gridaccept.exe" "${flags[@]}" </dev/null 2>&1 | cat; then
    fail "gridaccept passed without a sandbox"
  fi
}
steps() { # OUTCOMES [REASON]
  sed -nE "/^== /q; s/^($1) +([^:]+: [^:]+):.*${2:-}.*/\2/p" "$report"
}

accept --previous 'C:\packages\previous'
[ -z "${1:-}" ] || cp "$report" "$1"
# Exactly these steps must fail. Wine has no access lists, firewall, AppContainer or memory limit, and does not notice that a
# service has ended. A job with a wheel needs micromamba.
steps 'FAILED|not run' | diff - <(cat <<'END'
jobs: loopback
jobs: a unit cannot read the agent's key
jobs: the memory limit
jobs: a wheel
office: account and access rights
crash: the service restarts
crash: remove
END
)
steps warning | diff - <(printf '%s\n' 'windows: Defender' 'office: doctor')
[ -z "$(steps '[A-Za-z]+' 'run by gridctl')" ] || fail "the service did not run every job"

# Without a service, gridctl must run the probes and Python. Some warn, depending on the display and the user's name.
echo damaged >"$packages/gridagent_1.0.2_windows_amd64.msi"
accept
steps 'ok|warning' 'run by gridctl' | diff - <(cat <<'END'
jobs: batch files
jobs: the desktop
jobs: path length
jobs: Python
jobs: Python with numpy
jobs: multiprocessing
jobs: asyncio
jobs: subprocess and the null device
jobs: files and real paths
jobs: ssl and ctypes
jobs: path length in Python
END
)
echo PASS
