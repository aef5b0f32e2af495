# shellcheck shell=bash
# The processes of a demo grid. FOLDER/grid/pids lists them, and each has a path below FOLDER among its arguments.

# running_processes FOLDER prints the listed processes that still run. It skips a pid that another program has reused.
running_processes() {
  local pid
  [ -e "$1/grid/pids" ] || return 0
  while read -r pid; do
    if grep -qsF -- "$1/" "/proc/$pid/cmdline"; then echo "$pid"; fi
  done <"$1/grid/pids"
}

# signal_processes FOLDER SIGNAL sends a signal, and fails unless the processes end within ten seconds.
signal_processes() {
  local pid
  for pid in $(running_processes "$1"); do kill "-$2" "$pid" 2>/dev/null || true; done # It may have just ended.
  for _ in $(seq 100); do
    [ "$(running_processes "$1")" ] || return 0
    sleep 0.1
  done
  return 1
}

# stop_processes FOLDER ends the grid's processes, and makes their read-only folders removable.
stop_processes() {
  signal_processes "$1" TERM || signal_processes "$1" KILL
  chmod -R u+rwX "$1"
}
