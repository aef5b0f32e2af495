#!/usr/bin/env bash
# Runs go test. Prints the output of failed tests, the totals, and the tests that were
# skipped for a reason other than their suite. The full log, with timings, goes to bin/test-logs/NAME.json, and the
# tests that need root are listed in NAME.SUITE.root for test-root.sh. After a failure, NAME.failed lists the failed tests.
# usage: test.sh NAME [arguments of go test]
set -euo pipefail
cd "$(dirname "$0")/../.."
log=bin/test-logs/$1.json
root_tests=bin/test-logs/$1.${TEST_SUITE:-fast}.root
failed_tests=bin/test-logs/$1.failed
shift
mkdir -p bin/test-logs
: >"$failed_tests"
TMPDIR=$(deploy/tools/scratch.sh)
export TMPDIR

# The properties take their seed by the rule of testenv.Seed. With 0, rapid draws one and prints it after a failure.
if [ "${TEST_SUITE:-}" = nightly ]; then export RAPID_SEED=${TEST_SEED:-0}; else export RAPID_SEED=${TEST_SEED:-1}; fi

# go test caches results regardless of the user and rapid's seed, but -skip is part of the cache key. This pattern matches no test.
flags=(-vet off -timeout 30m -skip "^user-$(id -u)-seed-$RAPID_SEED\$")
# The nightly suite repeats unchanged tests, because it draws new seeds.
[ "${TEST_SUITE:-}" != nightly ] || flags+=(-count 1)
status=0
bin/tools/gotestsum --format none --hide-summary skipped --jsonfile "$log" -- "${flags[@]}" "$@" || status=$?

# The reason for a skip is the last message that the test logged.
: >"$root_tests"
awk -v root_tests="$root_tests" -v failed_tests="$failed_tests" '
  /"Output":"ok .*\(cached\)/ { cached++ }
  match($0, /"Package":"[^"]*","Test":"[^"]*"/) { split(substr($0, RSTART, RLENGTH), field, "\""); test = field[4] " " field[8] }
  !RSTART { next }
  sub(/.*"Output":" +[a-z0-9_]+\.go:[0-9]+: /, "") { sub(/\\n".*/, ""); reason[test] = $0; next }
  /"Action":"fail"/ { print test >failed_tests }
  !/"Action":"skip"/ { next }
  reason[test] == "needs root: make test-root" { print test >root_tests; need_root++; next }
  reason[test] !~ /TEST_SUITE=|-short/ { print "skipped " test ": " reason[test] }
  END {
    if (cached) print cached " unchanged packages had cached results"
    if (need_root) print "skipped " need_root " tests that need root: make test-root runs them"
  }
' "$log"
[ "$status" != 0 ] || rm "$failed_tests"
exit "$status"
