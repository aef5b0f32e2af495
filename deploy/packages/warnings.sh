#!/usr/bin/env bash
# Usage: warnings.sh PLATFORM...
# Shows the warnings that build.sh has saved for the platforms, if there are any. A repeated line appears once, in its last place.
set -euo pipefail
rule='!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!'
cd bin/packages
warnings=$(cat "${@/%//warnings.txt}" | tac | awk '!seen[$0]++' | tac)
if [ -n "$warnings" ]; then printf '%s\n' "$rule" "$warnings" "$rule" >&2; fi
