#!/usr/bin/env bash
# Simulates two offices for each seed, and prints a line for each: one that the seed draws (TestDrawnDay), and a fixed one with every
# kind of fault (TestChaos). DAY_TESTS selects among them. A failed simulation keeps its log, with those of all machines, in bin/test-logs.
# Each simulation has its own process with one thread, which takes a sixth less CPU time than threads that wait for each other.
# usage: days.sh FIRST COUNT
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
tmp=$(mktemp -d -p "$("$root/deploy/tools/scratch.sh")")
trap 'rm -rf "$tmp"' EXIT
logs=$root/bin/test-logs
mkdir -p "$logs"
cd "$root/coordinator/internal/gridtest"
go test -c -o "$tmp/simulate" .

simulate() {
  local test=$1 seed=$2 begun=$SECONDS status=0 dir log
  dir=$(mktemp -d -p "$tmp") || return
  log=$logs/day-$seed-$test-$(date +%Y%m%dT%H%M%S).log # A seed does not repeat exactly, so a second run must not replace the log.
  if TMPDIR=$dir TEST_SUITE=nightly TEST_SEED=$seed GOMAXPROCS=1 GRID_LOG=1 CHAOS_HOURS=24 CHAOS_SEED=$seed CHAOS_SEEDS=1 \
    "$tmp/simulate" -test.timeout 60m -test.v -test.run "^$test\$" >"$log" 2>&1 && grep -q '^--- PASS' "$log"; then
    echo "day $seed, $test: $(sed -n 's/.*_test\.go:[0-9]*: summary: //p' "$log"), in $((SECONDS - begun)) s"
    rm "$log"
  else
    grep -v '^ *time=' "$log"
    echo "day $seed, $test: FAILED; see $log, and repeat it with make days FIRST=$seed DAYS=1 DAY_TESTS=$test"
    status=1
  fi
  rm -rf "$dir"
  return "$status"
}
export -f simulate
export tmp logs
for seed in $(seq "$1" $(($1 + $2 - 1))); do
  for test in ${DAY_TESTS:-TestChaos TestDrawnDay}; do echo "$test $seed"; done
done | xargs -P "$(getconf _NPROCESSORS_ONLN)" -n 2 bash -c 'simulate "$0" "$1"'
echo "$2 days passed"
