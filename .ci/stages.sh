# shellcheck shell=bash
# Runs the stages of .ci/run, and reports their times and failures. The stage NAME is the function stage_NAME. A stage ends at
# its first failed command, and the run continues with the next stage.
#
# A stage has one of these modes:
#   always        runs in the foreground, also if other stages were named
#   foreground    runs in the foreground
#   background:N  starts in the background, with niceness N
#   alone         waits for the background stages first
#   named         runs only if it was named, because it is a part of another stage

script=$0
stage_names=()
declare -A stage_modes stage_descriptions
declare -A background_sessions=()

# define_stage NAME MODE DESCRIPTION adds a stage. Stages start in the order of their definitions.
define_stage() {
  stage_names+=("$1")
  stage_modes[$1]=$2
  stage_descriptions[$1]=$3
}

# note prints a line, and repeats it in the summary.
note() { echo "$*" | tee -a "$scratch/notes"; }

# report_not_run TEXT records that this machine cannot run the current stage. That does not fail the run.
report_not_run() {
  note "NOT RUN: $*"
  touch "$scratch/$current_stage.not-run"
}

# suggest_stage NAME makes the summary advise NAME instead of the current stage, if that fails. It can be called repeatedly.
suggest_stage() { echo "$1" >>"$scratch/$current_stage.parts"; }

# cache_folder prints the folder in which CI and the tests keep files between runs and checkouts.
cache_folder() { echo "${XDG_CACHE_HOME:-$HOME/.cache}/idlegrid-test"; }

# print_files PATHSPEC... prints the names, contents and execute bits of files that git does not ignore, and of CI's own files.
print_files() {
  git ls-files -z --cached --others --exclude-standard -- .ci Makefile "$@" | LC_ALL=C sort -zu |
    tar --create --null --files-from - --ignore-failed-read --mtime @0 --owner 0 --group 0 --numeric-owner --mode go=
}

# digest_inputs FUNCTION COMMAND... prints a digest of a command and of the function's output.
digest_inputs() (
  set -o pipefail
  { echo "${*:2}" && "$1"; } | sha256sum | cut -d ' ' -f 1
)

# run_unless_passed_before SUBJECT FUNCTION COMMAND... runs a command, unless it has passed before with the same inputs.
# The function prints all of those inputs: the files and the tools' versions. A stage that was named always runs the command.
run_unless_passed_before() {
  local subject=$1 passed digest
  shift
  passed=$(cache_folder)/passed
  digest=$(digest_inputs "$@") || return
  if [[ -e $scratch/all-stages && -e $passed/$digest ]]; then
    note "SKIPPED: $subject, because the same inputs have passed before. To run it: bash $script $current_stage"
    touch "$scratch/$current_stage.skipped"
    return
  fi
  rm -f "$passed/$digest" # A failure must not be skipped because of an earlier pass.
  "${@:2}" || return
  # A file that was edited meanwhile may not have been checked.
  if [ "$(digest_inputs "$@")" = "$digest" ]; then mkdir -p "$passed" && touch "$passed/$digest"; fi
}

print_usage() {
  local name
  printf 'usage: bash %s [STAGE...]\n\nWithout arguments, every check runs. The stages are:\n' "$script"
  for name in "${stage_names[@]}"; do printf '  %-17s %s\n' "$name" "${stage_descriptions[$name]}"; done
}

# run_timed NAME runs a stage, and records its times and whether it passed. The subshell keeps out the CPU time of background
# stages. Do not call it in a condition or before ||, because bash would then ignore set -e inside the stage.
run_timed() (
  set +e
  current_stage=$1
  TIMEFORMAT='%0R %0U %0S'
  { time { (set -euo pipefail; "stage_$1") 2>&3 3>&-; }; } 3>&2 2>"$scratch/$1.times"
  if [ $? = 0 ]; then touch "$scratch/$1.passed"; else echo "FAILED: $1"; fi
)

has_passed() { [ -e "$scratch/$1.passed" ]; }

print_heading() { printf '\n== %s: %s (%ss)\n' "$1" "${stage_descriptions[$1]}" "$SECONDS"; }

# Between sessions it is the autogroup's niceness that counts, where the kernel has those. Ordinary users may set one only
# every 0.1 s.
set_session_niceness() {
  [[ $1 != 0 && -w /proc/self/autogroup ]] || return 0
  for _ in {1..20}; do
    echo "$1" 2>/dev/null >/proc/self/autogroup && return
    sleep 0.1
  done
  note "A background stage could not lower its priority, so it competed with the tests."
}

# start_in_background NAME NICENESS starts a stage in a session of its own, so that all of it can be ended.
start_in_background() {
  scratch=$scratch script=$script setsid nice -n "$2" bash -c "$(declare -f)"'
    set_session_niceness "$2"
    run_timed "$1"' bash "$@" >"$scratch/$1.log" 2>&1 &
  background_sessions[$1]=$!
}

await_background() {
  local name
  for name in "${selected_stages[@]}"; do
    [ "${background_sessions[$name]:-}" ] || continue
    print_heading "$name"
    wait "${background_sessions[$name]}" || echo "FAILED: $name ended with status $?"
    unset "background_sessions[$name]"
    if has_passed "$name"; then tail -n 2 "$scratch/$name.log"; else cat "$scratch/$name.log"; fi
  done
}

# print_summary fails unless every selected stage has passed.
print_summary() {
  local name result wall user system total_user=0 total_system=0 to_repeat=() row='%7s %7s %7s  %-17s %s\n'
  printf "\n== summary, with times in seconds\n$row" wall user system stage result
  for name in "${selected_stages[@]}"; do
    wall=0 user=0 system=0 result=UNFINISHED
    if [ -s "$scratch/$name.times" ]; then
      read -r wall user system < <(tail -n 1 "$scratch/$name.times") # a message about a signal may precede the times
      result=FAILED
    fi
    if has_passed "$name"; then
      result=passed
      [ ! -e "$scratch/$name.skipped" ] || result='passed, see SKIPPED'
      [ ! -e "$scratch/$name.not-run" ] || result='NOT RUN'
    elif [ -s "$scratch/$name.parts" ]; then
      mapfile -t -O ${#to_repeat[@]} to_repeat <"$scratch/$name.parts"
    else
      to_repeat+=("$name")
    fi
    printf "$row" "$wall" "$user" "$system" "$name" "$result"
    total_user=$((total_user + user)) total_system=$((total_system + system))
  done
  printf "$row" "$SECONDS" "$total_user" "$total_system" total ''
  cat "$scratch/notes"
  if [ ${#to_repeat[@]} != 0 ]; then
    echo "NOT PASSED. To check a fix, run: bash $script $(printf '%s\n' "${to_repeat[@]}" | sort -u | paste -sd ' ')"
    return 1
  fi
  echo "$success_message"
}

finish_run() {
  local status=$? session
  trap '' HUP INT TERM # A second signal must not end the cleanup.
  for session in "${background_sessions[@]}"; do kill -- "-$session" 2>/dev/null || true; done # it may have ended
  print_summary || [ $status != 0 ] || status=1
  rm -rf "$scratch"
  exit $status
}

select_stages() {
  local name
  for name in "$@"; do
    if [[ $name == -h || $name == --help ]]; then
      print_usage
      exit 0
    elif [[ -z $name || -z ${stage_modes[$name]:-} ]]; then
      { echo "There is no stage \"$name\"." && print_usage; } >&2
      exit 2
    fi
  done
  selected_stages=()
  for name in "${stage_names[@]}"; do
    if [[ ${stage_modes[$name]} == always || " $* " == *" $name "* || ($# == 0 && ${stage_modes[$name]} != named) ]]; then
      selected_stages+=("$name")
    fi
  done
  success_message=passed
  [ $# = 0 ] || success_message='The named stages passed. The others did not run.'
}

# run_stages [NAME...] runs the named stages, or all of them, and exits.
run_stages() {
  local name mode
  select_stages "$@"
  scratch=$(mktemp -d)
  touch "$scratch/notes"
  [ $# != 0 ] || touch "$scratch/all-stages"
  trap finish_run EXIT
  trap 'exit 129' HUP
  trap 'exit 130' INT
  trap 'exit 143' TERM
  for name in "${selected_stages[@]}"; do
    mode=${stage_modes[$name]}
    if [[ $mode == background:* ]]; then
      start_in_background "$name" "${mode#*:}"
      continue
    fi
    [ "$mode" != alone ] || await_background
    print_heading "$name"
    run_timed "$name"
  done
  await_background
  exit 0
}
