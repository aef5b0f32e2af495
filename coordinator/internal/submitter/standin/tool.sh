#!/bin/sh
# Stands in for uv, pixi, conda, mamba or micromamba. The job's packages are already active.
tool=${0##*/}

refuse() {
	echo "$tool $1 is not available on the grid" >&2
	exit 127
}

case "$tool $* " in
"uv sync "* | "pixi install "*) exit 0 ;;
uv* | pixi*) ;;
"$tool info --base "*) exec echo "$CONDA_PREFIX" ;;
"$tool activate "* | "$tool deactivate "* | "$tool init "* | "$tool shell"*" hook "*) exit 0 ;;
esac

subcommand='' python=''
while [ $# -gt 0 ]; do
	case "$tool $1" in
	"uv -m" | "uv --module") python='python -m' ;;
	"uv -s" | "uv --script") python=python ;;
	"uv -") break ;;
	*" -"[emnp] | *" --environment" | *" --extra" | *" --group" | *" --manifest-path" | *" --name" | *" --package" | *" --prefix" | \
		*" --project" | *" --python") shift ;;
	*" --extra="* | *" --group="* | *" --package="* | *" --project="* | *" --python="* | *" --environment="* | *" --manifest-path="* | \
		*" --name="* | *" --prefix="* | *" -"[enp]?* | "pixi -m"?*) ;;
	*" --" | *" -"[qs] | *" --quiet" | *" --frozen" | *" --locked" | *" --no-progress" | *" --active" | *" --all-extras" | *" --all-groups" | \
		*" --all-packages" | *" --no-dev" | *" --no-sync" | *" --offline" | *" --as-is" | *" --no-install" | *" --no-capture-output" | \
		*" --live-stream") ;;
	"$tool -"*) refuse "$1" ;;
	*)
		[ -n "$subcommand" ] && break
		subcommand=$1
		[ "$subcommand" = run ] || refuse "$1"
		;;
	esac
	shift
done
[ $# -gt 0 ] || refuse "without a command"

case "$tool $1" in
"uv "*.py | "uv -") python=${python:-python} ;;
esac
# shellcheck disable=SC2086 # It has up to two words.
exec $python "$@"
