#!/usr/bin/env bash
# Stops and deletes the grids that demo.sh left running. Each line of bin/demo.grids is the folder of one grid.
set -euo pipefail
cd "$(dirname "$0")/../.."
source deploy/demo/processes.sh

if [ ! -e bin/demo.grids ]; then
  echo "No demo grid is running."
  exit 0
fi
while IFS= read -r dir; do
  if [[ $dir != */idlegrid-demo.* || ! -O $dir ]]; then
    echo "Skipped $dir: the folder is gone, or is not a demo grid of yours."
    continue
  fi
  stop_processes "$dir"
  rm -rf "$dir"
  echo "Stopped and deleted the demo grid in $dir."
  [[ ${GRID_CONFIG:-} != "$dir"/* ]] || echo "Before you log in to another grid in this terminal, run: unset GRID_CONFIG"
done <bin/demo.grids
rm -f bin/demo.grids bin/demo.env
