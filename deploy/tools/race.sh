#!/usr/bin/env bash
# Runs tests with the race detector. Arguments are those of go test.
set -euo pipefail
cd "$(dirname "$0")/../.."
export CGO_ENABLED=1 GOGC=400
log=bin/test-logs/race.json
if deploy/tools/test.sh race -race "$@"; then exit; fi

# The detector's own runtime sometimes crashes in virtual time (golang/go#78156). Such a run has no result, so it is repeated.
# A run with a failed test, a panic or a data race is never repeated.
grep -qE '"Output":"SIGSEGV|ThreadSanitizer: CHECK failed' "$log" || exit 1
if grep -qE 'DATA RACE|--- FAIL|"Output":"panic: ' "$log"; then exit 1; fi
echo "the race detector crashed; starting it again"
deploy/tools/test.sh race -race "$@"
