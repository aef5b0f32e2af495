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

# fails COMMAND... succeeds only if the command fails.
fails() { ! "$@"; }

# is_before VERSION LIMIT succeeds if the version is older than the limit.
is_before() { ! printf '%s\n' "$2" "$1" | sort -CV; }

# hide_system_fonts leaves only the fonts of the job's packages, as on a PC without a desktop.
hide_system_fonts() {
  echo '<fontconfig><include>/env/etc/fonts/fonts.conf</include>
    <selectfont><rejectfont><glob>/usr/*</glob></rejectfont></selectfont></fontconfig>' >fonts.conf
  export FONTCONFIG_FILE=$PWD/fonts.conf
}

for program in $PROGRAMS; do
  expect '^/env/' command -v "$program"
done
# Files in a temporary folder are not results, so the cases may use the same names.
folder=$(mktemp -d)
cp -L ./* "$folder"
cd "$folder"
# shellcheck source=/dev/null
source "./$1" >&2
echo passed
