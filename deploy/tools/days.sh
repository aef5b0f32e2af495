#!/usr/bin/env bash
# Simulates days of an office, one for each seed, and prints a line for each; the whole log of one that fails. Each has a
# process and a processor of its own, which takes a sixth less of them than threads that wait for each other.
# usage: days.sh FIRST COUNT
set -euo pipefail
tmp=$(mktemp -d -p "$("$(dirname "$0")/scratch.sh")")
cd "$(dirname "$0")/../../coordinator/internal/gridtest"
trap 'rm -rf "$tmp"' EXIT
go test -c -o "$tmp/simulate" .

day() {
  dir=$(mktemp -d -p "$1") begun=$SECONDS
  if TMPDIR=$dir TEST_SUITE=nightly GOMAXPROCS=1 CHAOS_HOURS=24 CHAOS_SEED=$2 CHAOS_SEEDS=1 \
    "$1/simulate" -test.timeout 60m -test.v -test.run '^TestChaos$' >"$dir/log" 2>&1 && grep -q '^--- PASS' "$dir/log"; then
    echo "day $2: $(grep -o 'executed [^;]*' "$dir/log"), in $((SECONDS - begun)) s"
  else
    cat "$dir/log"
    echo "day $2: FAILED"
    failed=1
  fi
  rm -rf "$dir"
  return "${failed:-0}"
}
export -f day
seq "$1" $(($1 + $2 - 1)) | xargs -P "$(getconf _NPROCESSORS_ONLN)" -I SEED bash -c 'day "$0" SEED' "$tmp"
echo "$2 days passed"
