#!/usr/bin/env bash
# Lets root run a command, such as make test, in this checkout as the user nobody. Linux only.
#
# The checkout and Go's folders may be in root's home, so they are mounted below /var/cache/idlegrid-ci, in a mount namespace
# that only the command sees. The user keeps its home and caches there. In the checkout it can write only to bin/test-logs.
#
# usage: unprivileged.sh COMMAND...
set -euo pipefail
[ "$(id -u)" = 0 ] || { echo "unprivileged.sh: run this as root" >&2; exit 1; }
[ "${1:-}" = --in-namespace ] || exec unshare --mount "$0" --in-namespace "$@"
shift
cd "$(dirname "$0")/../.."
umask 022
user=nobody
group=$(id -g $user)
base=/var/cache/idlegrid-ci
home=$base/home
cache=$home/.cache/go-build

# share_build_cache gives the user the packages that root has compiled. Their files (*-d) never change, so they are linked
# and stay root's. The small index files (*-a) are copied, because Go rewrites them.
share_build_cache() (
  cd "$(go env GOCACHE)"
  link=--link
  [ "$(stat -c %d .)" = "$(stat -c %d $cache)" ] || link=
  copy=(xargs -0r cp --parents --update --force --preserve=timestamps --target-directory "$cache")
  find . -maxdepth 2 -type f -name '*-a' -print0 | "${copy[@]}"
  find . -maxdepth 2 -type f -name '*-d' -perm -o=r -print0 | "${copy[@]}" $link
  find $cache ! -name '*-d' ! -user $user -exec chown --no-dereference "$user:$group" {} +
)

# Build what the tests would otherwise write into the checkout.
make -s bin/tools/gotestsum
if command -v clang >/dev/null; then make -s examples-c; fi
go mod download

mkdir -p $base/{checkout,go,modules} bin/test-logs
install -d -o $user -g "$group" $home $home/.cache $cache
share_build_cache
chmod o+rx .
chown -R "$user:$group" bin/test-logs

# The user downloads modules from root's module cache, and from the network only if they are not there.
environment=(
  -u TMPDIR -u GOTMPDIR -u GOENV -u GOROOT -u GOPATH -u GOMODCACHE -u MAMBA_ROOT_PREFIX
  -u XDG_CACHE_HOME -u XDG_CONFIG_HOME -u XDG_DATA_HOME -u XDG_RUNTIME_DIR
  HOME="$home" USER="$user" LOGNAME="$user" PATH="$base/go/bin:$PATH"
  GOCACHE="$cache" GOFLAGS="$(go env GOFLAGS)" GOPROXY="file://$base/modules,$(go env GOPROXY)"
)
as_user=(setpriv --reuid "$user" --regid "$group" --clear-groups env "${environment[@]}")

mount --bind . $base/checkout
mount --bind "$(go env GOROOT)" $base/go
mount --bind "$(go env GOMODCACHE)/cache/download" $base/modules
cd $base/checkout
"${as_user[@]}" git config --global safe.directory '*'
"${as_user[@]}" git cat-file -e HEAD # the tests of upgrades would be skipped without the history
exec "${as_user[@]}" "$@"
