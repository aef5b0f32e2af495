#!/usr/bin/env bash
# Runs tests with the race detector. Arguments are those of go test.
set -euo pipefail
cd "$(dirname "$0")/../.."
# All timers in virtual time share one context of the detector, which crashes if two threads use it at once (golang/go#78156).
# -cpu 1 prevents that. Races are still found, because the detector checks synchronisation and not timing.
CGO_ENABLED=1 GOGC=400 exec deploy/tools/test.sh race -race -cpu 1 "$@"
