#!/usr/bin/env bash
# Prints the GOTOOLCHAIN for the packages: PACKAGES_GO if it is set, and otherwise the newest patch release that this machine has
# or can download. It belongs to the latest of three series: the tested one, the installed one, and the oldest that Go supports.
set -euo pipefail
# The search starts here, so a new patch release needs no change. After a change of series, run make nightly.
tested=go1.27.5
query_seconds=20
download_seconds=600
max_downloads=3
max_probes=20

if [ -n "${PACKAGES_GO:-}" ]; then
  echo "$PACKAGES_GO"
  exit
fi
export GOTOOLCHAIN=local
go=${GO:-go}

# try_go SECONDS ARGUMENT... runs go and stores its output in $reply. After one timeout, only the module cache is used.
try_go() {
  local status=0
  reply=$(timeout --foreground "$1" "$go" -C / "${@:2}" 2>&1) || status=$? # In a module, go would load its dependencies.
  if [ $status = 124 ]; then
    reply="timed out after $1 seconds"
    echo "the Go module proxy is too slow: continuing without it" >&2
    export GOPROXY=off
  fi
  return $status
}

# releases TEXT... prints the stable releases among the words, newest first.
releases() { tr ' ' '\n' <<<"$*" | awk '/^go1\.[0-9]+\.[0-9]+$/' | sort --version-sort --reverse --unique; }
newest() { releases "$@" | sed -n 1p; }
series_of() { newest "$@" | cut -d . -f 2; }
# eligible is releases without those of later series.
eligible() { releases "$@" | awk -F . -v series="$series" '$2 <= series'; }

installed=$("$go" env GOVERSION)
installed=${installed%%[ -]*} # Distributions append their own suffixes.
cached=$(printf '%s\n' "$("$go" env GOMODCACHE)"/golang.org/toolchain@* | sed -n 's/.*@v0\.0\.1-\(go[0-9.]*\)\..*/\1/p')
known="$tested $installed $cached"
if try_go $query_seconds list -m -versions toolchain; then
  known+=" $reply"
else
  echo "cannot list the releases of Go: $reply" >&2
fi

oldest_supported=go1.$(($(series_of "$known") - 1)).0 # Go supports its last two series.
series=$(series_of $tested "$installed" $oldest_supported)

# Some proxies list no versions, or only those that they have served, so ask for further patch releases by name.
wanted=$(newest "$(eligible "$known")")
for ((probe = 0; probe < max_probes; probe++)); do
  next=${wanted%.*}.$((${wanted##*.} + 1))
  try_go $query_seconds list -m "toolchain@$next" || break
  wanted=$next
  known+=" $next"
done

# Such a proxy may also be behind, so the patch releases just before that one are candidates too.
candidates=$(eligible "$known" | sed -n "1,${max_downloads}p")
for ((back = 1; back < max_downloads; back++)); do candidates+=" ${wanted%.*}.$((${wanted##*.} - back))"; done

for version in $(eligible "$candidates" "$cached" "$installed"); do
  [ "$version" != "$installed" ] || break
  grep -qxF "$version" <<<"$cached" || [ "${GOPROXY:-}" = off ] || echo "downloading $version" >&2
  if GOTOOLCHAIN=$version try_go $download_seconds version; then
    [ "$version" = "$wanted" ] || echo "warning: using $version instead of $wanted, so the packages may lack security fixes" >&2
    echo "$version"
    exit
  fi
  echo "cannot get $version: $reply" >&2
done
[ "$wanted" = "$installed" ] || echo "warning: using the installed $installed, which may lack security fixes" >&2
echo local
