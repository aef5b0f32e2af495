#!/usr/bin/env bash
# Runs go test. Prints the output of failed tests, the totals, and the tests that were
# skipped for a reason other than their suite. The full log, with timings, goes to bin/test-logs/NAME.json.
# usage: test.sh NAME [arguments of go test]
set -euo pipefail
cd "$(dirname "$0")/../.."
log=bin/test-logs/$1.json
shift
mkdir -p bin/test-logs
TMPDIR=$(deploy/tools/scratch.sh)
export TMPDIR

# No cached results: go test does not know the sources of the programs that tests build.
status=0
bin/tools/gotestsum --format none --hide-summary skipped --jsonfile "$log" -- -count 1 -vet off -timeout 30m "$@" || status=$?

# The reason for a skip is the last message that the test logged.
awk '
  match($0, /"Package":"[^"]*","Test":"[^"]*"/) { split(substr($0, RSTART, RLENGTH), field, "\""); test = field[4] " " field[8] }
  !RSTART { next }
  sub(/.*"Output":" +[a-z0-9_]+\.go:[0-9]+: /, "") { sub(/\\n".*/, ""); reason[test] = $0; next }
  /"Action":"skip"/ && reason[test] !~ /TEST_SUITE=|-short/ { print "skipped " test ": " reason[test] }
' "$log"
exit "$status"
