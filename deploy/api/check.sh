#!/usr/bin/env bash
# Fails if the public Go API lacks or has changed anything that the last release has. Run as: make api
set -euo pipefail
cd "$(dirname "$0")/../.."

release=886266820230753a6e06ed1156d1a5bbc2784504
if ! git cat-file -e "$release" 2>/dev/null; then
  echo "NOT CHECKED: the Go API of release ${release:0:8}, because this checkout lacks the commit (a shallow clone needs git fetch --unshallow)"
  exit
fi

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
go build -o "$scratch/api" ./deploy/api
mkdir "$scratch/release"
git archive "$release" | tar -xf - -C "$scratch/release"
(cd "$scratch/release" && "$scratch/api") | sort >"$scratch/released"
"$scratch/api" | sort >"$scratch/current"

missing=$(comm -23 "$scratch/released" "$scratch/current")
if [ -n "$missing" ]; then
  printf 'These parts of the Go API of release %s were removed or changed:\n%s\n' "${release:0:8}" "$missing" >&2
  exit 1
fi
echo "The Go API is compatible with release ${release:0:8}."
