#!/usr/bin/env bash
# Prints the folder for the temporary files of tests: TMPDIR if it is set, else /dev/shm if it has 4 GB free and allows
# programs to run. On a disk, the simulations spend most of their time in fsync.
set -euo pipefail
if [ -z "${TMPDIR:-}" ] && [ -w /dev/shm ] && ! grep -qs ' /dev/shm .*noexec' /proc/mounts &&
  [ "$(df -Pk /dev/shm | awk 'NR == 2 { print $4 }')" -gt 4000000 ]; then
  echo /dev/shm
else
  echo "${TMPDIR:-/tmp}"
fi
