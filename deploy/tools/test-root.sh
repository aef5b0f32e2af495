#!/usr/bin/env bash
# Runs the tests that test.sh skipped because they need root, and fails unless each of them passes. It names the parts
# that have not run in this suite, and fails if none has.
# usage: test-root.sh NAME...     the names that were given to test.sh; use the same TEST_SUITE
set -euo pipefail
cd "$(dirname "$0")/../.."
[ "$(id -u)" = 0 ] || { echo "test-root.sh: run this as root" >&2; exit 1; }

suite=${TEST_SUITE:-fast}
status=0
unlisted=()
for name in "$@"; do
  list=bin/test-logs/$name.$suite.root # each line is a package and a test
  [ -f "$list" ] || unlisted+=("$name")
  [ -s "$list" ] || continue
  echo "testing as root: $name"
  mapfile -t packages < <(cut -d ' ' -f 1 "$list" | sort -u)
  # TestA/b becomes ^TestA$/^b$.
  pattern=$(cut -d ' ' -f 2 "$list" | sed 's/[][\\.*+?(){}|^$]/\\&/g; s|/|$/^|g; s/.*/^&$/' | paste -sd '|')
  deploy/tools/test.sh "$name-root" -count 1 -run "$pattern" "${packages[@]}" || status=1
  while read -r package test; do
    if ! grep -qF "\"Action\":\"pass\",\"Package\":\"$package\",\"Test\":\"$test\"" "bin/test-logs/$name-root.json"; then
      echo "did not pass as root: $package $test"
      status=1
    fi
  done <"$list"
done
if [ ${#unlisted[@]} != 0 ]; then
  echo "NOT CHECKED as root: ${unlisted[*]}. First run the $suite suite of these parts as an ordinary user, which lists their tests."
  [ ${#unlisted[@]} != $# ] || status=1
fi
exit "$status"
