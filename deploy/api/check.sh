#!/usr/bin/env bash
# Fails if the exported Go API is incompatible with that of a release. Run as: make api
set -euo pipefail
cd "$(dirname "$0")/../.."

# The upgrade tests in coordinator/internal/e2e/released_test.go have the same list.
releases=(
  e708f600b77732442b37ab70b4b9138df77efa3f
  cd536ab336b297fc59e481c82ff5afe95ebc2971
  83480f6fe5ba9f91578605f8a3ee72268cd7b420
  b00025338ce2f844d1988a52c4125fe4546c4bcc
  432b12d1ca1d109d30cbe1e85558dff5adc17ece
  41abe6e3b1fd46e7e490947c1ca7b7e7b7c16f60
  80b4939b6967e9f2dfe613203e7f1ce17e7f820b
)
# As in those tests, only the nightly suite checks the releases between the oldest and the newest.
[ "${TEST_SUITE:-}" = nightly ] || releases=("${releases[0]}" "${releases[@]: -1}")

# Regular expressions for the lines of apidiff that are accepted.
accepted=(
  # The revision counts the additions to the protocol, so its value is meant to change.
  '- \./agent/peer\.Revision: value changed from [0-9]+ to [0-9]+'
  # A new RPC adds a method to its service's generated client interface. Callers use such interfaces and do not implement them.
  '- \./proto/grid/v1\.[A-Za-z]+Client\.[A-Za-z]+: added'
  # These packages are not part of the API. No internal folder is visible to both jobs/ and coordinator/.
  '- \./jobs/calls\..*'
  '- \./jobs/folders\..*'
  '- \./jobs/notice\..*'
  # Nor are these, which agent/ and coordinator/ share.
  '- \./jobs/backoff\..*'
  '- \./jobs/boltheader\..*'
  '- \./jobs/eviction\..*'
  '- \./jobs/manualtest\..*'
  '- \./jobs/tools\..*'
)

apidiff=$PWD/bin/api/apidiff
# An export depends on the release, the toolchain and apidiff's version.
exporter=$({ go env GOVERSION GOOS GOARCH CGO_ENABLED && cat deploy/api/go.{mod,sum}; } | git hash-object --stdin)
cache=${XDG_CACHE_HOME:-$HOME/.cache}/idlegrid-test/api-${exporter:0:12}
mkdir -p "$cache"
scratch=$(mktemp -d)
trap 'rm -rf "$scratch" "$cache"/*.$$' EXIT

# export_release COMMIT FILE writes a release's API to a file. An interrupted run leaves no partial file under that name.
export_release() {
  mkdir "$scratch/$1"
  git archive "$1" | tar -xf - -C "$scratch/$1"
  (cd "$scratch/$1" && "$apidiff" -m -w "$2.$$" idlegrid)
  mv "$2.$$" "$2"
}

# incompatible_changes FILE prints the changes since the API in that file, except the accepted ones.
incompatible_changes() {
  # apidiff succeeds whatever it finds, and names every internal package on standard error.
  if ! "$apidiff" -m -incompatible "$1" "$scratch/current" >"$scratch/changes" 2>"$scratch/log"; then
    cat "$scratch/log" >&2
    return 1
  fi
  grep -vxE -f <(printf '%s\n' "${accepted[@]}") "$scratch/changes" || [ $? = 1 ]
}

"$apidiff" -m -w "$scratch/current" idlegrid
status=0
for commit in "${releases[@]}"; do
  release=${commit:0:8}
  if ! git cat-file -e "$commit" 2>/dev/null; then
    echo "NOT CHECKED: the Go API of release $release, because this checkout lacks the commit (a shallow clone needs git fetch --unshallow)"
    continue
  fi
  released=$cache/$commit
  [ -f "$released" ] || export_release "$commit" "$released"
  changes=$(incompatible_changes "$released")
  if [ -n "$changes" ]; then
    printf 'The Go API is incompatible with release %s:\n%s\n' "$release" "$changes" >&2
    status=1
  else
    echo "The Go API is compatible with release $release."
  fi
done
exit $status
