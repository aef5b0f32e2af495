#!/usr/bin/env bash
# A throw-away grid on this machine: a coordinator and three agents on loopback, each a process with a state
# folder of its own, joined by one-time tokens over mutual TLS; the web UI and metrics; a real job and its results.
# The script stops all of it, also on Ctrl-C and on failure, unless KEEP=1 leaves the grid running for stop.sh.
#
# usage: demo.sh [job.yaml]     with bin/ and the job's program built (see make demo)
set -euo pipefail
cd "$(dirname "$0")/../.."
source deploy/demo/processes.sh
job=${1:-jobs/examples/tour/demo.yaml}
agents=3

dir=$(mktemp -d "${TMPDIR:-/tmp}/idlegrid-demo.XXXXXX")
grid=$dir/grid
mkdir "$grid"
touch "$grid/pids"
keep=

stop() {
  trap '' HUP INT TERM # A closing terminal sends two signals, and the second must not end the cleanup.
  if [ "$keep" ]; then return; fi
  stop_processes "$dir"
  rm -rf "$grid"
  rmdir "$dir" 2>/dev/null || true # stays where it holds results
}
trap stop EXIT
trap 'exit 129' HUP
trap 'exit 130' INT
trap 'exit 143' TERM

# start NAME FOLDER COMMAND...: runs a daemon in the background until it says where it listens. It gets a
# session of its own, so that a later Ctrl-C in this terminal does not end a grid that was to be kept.
start() {
  local name=$1 folder=$2 log=$grid/$1.log
  shift 2
  setsid "$@" --state "$folder" --listen 127.0.0.1:0 >"$log" 2>&1 &
  local pid=$!
  echo "$pid" >>"$grid/pids"
  for _ in $(seq 300); do
    [ -f "$folder/addresses.json" ] && return
    if ! kill -0 "$pid" 2>/dev/null; then break; fi
    sleep 0.1
  done
  echo "demo: $name does not start:" >&2
  tail -n 20 "$log" >&2
  return 1
}

# field KEY: prints the value of a key of the JSON on standard input, or fails.
field() { grep -o "\"$1\": *\"\?[^\",}]*" | sed -n '1s/^[^:]*: *"\?//p'; }

export GRID_CONFIG=$grid/gridctl

echo "== a grid in $grid"
bin/gridcoordinator init --state "$grid/coordinator"
coordinator() { start coordinator "$grid/coordinator" bin/gridcoordinator run --page 127.0.0.1:0 --metrics "127.0.0.1:$1"; }
# A grid that is kept prefers the port that deploy/prometheus/prometheus.yml scrapes.
if [ "${KEEP:-}" != 1 ] || ! coordinator 9745 2>/dev/null; then coordinator 0; fi
for i in $(seq $agents); do
  bin/gridagent join --state "$grid/agent$i" \
    "$(bin/gridcoordinator token --state "$grid/coordinator" --class always-on)"
  start "agent$i" "$grid/agent$i" bin/gridagent run --cores 1 --native
done
bin/gridctl login "$(bin/gridcoordinator token --state "$grid/coordinator" --role submitter --owner "${USER:-you}")"

link=$(bin/gridctl open --print)
metrics=$(field metrics <"$grid/coordinator/addresses.json")
printf '\n== watch the job\nweb UI:  %s\nmetrics: http://%s/metrics\n' "$link" "$metrics"

echo
echo "== gridctl submit $job --wait"
# In the background, so that a signal to this script is acted on at once.
bin/gridctl submit "$job" --wait -d "$dir/results" ${DEMO_TIMEOUT:+--timeout "$DEMO_TIMEOUT"} &
echo $! >>"$grid/pids"
wait $!
pictures=$(find "$dir/results/combined/out" -name '*.png' 2>/dev/null || true)
[ -z "$pictures" ] || printf '\n== the picture\n%s\n' "$pictures"
harvested=$(bin/gridctl status -o json | field useful_cpu_seconds)

LC_ALL=C printf '\n== harvested %.1f seconds of CPU time on %d agents\n' "$harvested" "$agents"

if sandbox_failure=$(grep -m 1 'sandbox self-test failed' "$grid/agent1.log"); then
  cat <<END

== Python and other native jobs cannot run in this demo
Their sandbox needs Linux 5.14 or later with user namespaces. If this system restricts those, an administrator can
install an agent: see "Enabling native programs" in deploy/docs/install.md.

The agent logged: ${sandbox_failure%%; it needs *}
END
fi

if [ "${KEEP:-}" = 1 ]; then
  echo "$dir" >>bin/demo.grids
  printf 'export GRID_CONFIG=%q\nexport PATH=%q:"$PATH"\n' "$GRID_CONFIG" "$PWD/bin" >bin/demo.env
  # Without a sandbox, the README's Python job would never start. Sourcing the file then fails, which skips that job.
  [ -z "$sandbox_failure" ] || echo 'echo "This demo grid has no sandbox, so it runs only WebAssembly jobs." >&2; false' >>bin/demo.env
  keep=1
  cat <<END

== the grid is still running
To use it in a terminal:  source bin/demo.env
To see its web UI then:   gridctl open
To stop and delete it:    make demo-stop
END
  [ "$(wc -l <bin/demo.grids)" = 1 ] || echo "Earlier demo grids were left running too. make demo-stop stops all of them."
else
  printf '\n== the grid and its web UI stop now; make demo KEEP=1 leaves them running for your own jobs\n'
fi
