# shellcheck shell=bash
# Runs the case in $1, after checking that the job's packages provide all of $PROGRAMS.
set -eu

# expect REGEXP COMMAND... fails unless the command succeeds and its output matches.
expect() {
  local output
  if ! output=$("${@:2}" 2>&1) || ! [[ $output =~ $1 ]]; then
    printf '%s\n%s: want success and the output %s\n' "$output" "${*:2}" "$1" >&2
    exit 1
  fi
}

for program in $PROGRAMS; do
  expect '^/env/' command -v "$program"
done
# shellcheck source=/dev/null
source "./$1" >&2
echo passed
