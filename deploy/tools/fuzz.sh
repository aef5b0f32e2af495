#!/usr/bin/env bash
# Runs every fuzz target of the module for the given time. go test fuzzes one target at a time.
# usage: fuzz.sh 10s
set -euo pipefail
cd "$(dirname "$0")/../.."
log=$(mktemp)
trap 'rm -f "$log"' EXIT

# go test sometimes reports the end of -fuzztime itself as a failure, with this message and no other.
only_time_was_up() { [ "$(sed -n '/^--- FAIL/,/^FAIL/p' "$log" | sed 1d)" = $'    context deadline exceeded\nFAIL' ]; }

n=0
failed=()
while read -r file target; do
  echo "== $target in ./$(dirname "$file")"
  go test -run '^$' -fuzz "^$target\$" -fuzztime "${1:-10s}" "./$(dirname "$file")" 2>&1 | tee "$log" ||
    only_time_was_up || failed+=("$file:$target")
  n=$((n + 1))
done < <(git grep -oE "^func Fuzz[A-Za-z0-9_]+" -- "*_test.go" | sed -E "s/^(.*):func (.*)$/\1 \2/")
[ "$n" -gt 0 ] || { echo "no fuzz target found" >&2; exit 1; }
[ "${#failed[@]}" -eq 0 ] || { echo "${#failed[@]} of $n fuzz targets failed: ${failed[*]}" >&2; exit 1; }
echo "$n fuzz targets passed"
