#!/usr/bin/env bash
# Follows the README's section "Try it" in a copy of this checkout, and checks that the demo leaves no grid behind.
# Run as: make demo-test
set -euo pipefail
cd "$(dirname "$0")/../.."

fail() {
  echo "demo-test: $*" >&2
  exit 1
}

work=$(mktemp -d)
checkout="$work/my clone"
mkdir "$checkout" "$work/tmp" "$work/tools"
git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -x -C "$checkout"
cd "$checkout"
trap 'deploy/demo/stop.sh >/dev/null; rm -rf "$work"' EXIT

# A newcomer has only Go and the system's programs. The copy has no history to take its version from.
ln -s "$(command -v go)" "$work/tools"
GOCACHE=$(go env GOCACHE)
export GOCACHE PATH=$work/tools:/usr/bin:/bin TMPDIR=$work/tmp XDG_CACHE_HOME=$work/cache VERSION=0.0.1 DEMO_TIMEOUT=5m

# grid_processes prints a line for each process that has a folder of this test's grids among its arguments.
grid_processes() { grep -lsF -f /dev/stdin /proc/[0-9]*/cmdline <<<"$TMPDIR/idlegrid-demo" || true; }

assert_no_grid() {
  [ -z "$(grid_processes)" ] || fail "$1 left processes: $(grid_processes)"
  ! compgen -G "$TMPDIR/idlegrid-demo.*/grid" || fail "$1 left the grid's folder"
}

block=$(sed -n '/^```sh$/,/^```$/{/^```/!p}' README.md)
promised=$(sed -n '/^    unit,arg/,/^$/s/^    //p' README.md)
[[ $block && $promised ]] || fail "found no block with its output in README.md"
# The block arrives on standard input, as a paste does, so a command that consumed the later lines would fail this test.
timeout --foreground 20m bash <<<"$block" 2>&1 | tee "$work/output"
[[ $(<"$work/output") == *"$promised" ]] || fail "the block's output does not end as the README says"
for file in jobs/examples/delays/data/*.csv; do
  echo "$file,accepted,,$(python3 mean.py "$file")"
done | diff - <(tail -n +2 means.csv | cut -d , -f 2-) || fail "the table differs from a direct run"

# The README invites the reader to change the script and to repeat the last line.
echo 'print("changed")' >mean.py
timeout --foreground 5m bash -ec "source bin/demo.env; $(tail -n 1 <<<"$block")"
[ "$(grep -c ',changed$' means.csv)" = 12 ] || fail "the table lacks the changed script's results"

# After a restart, a recorded pid may belong to another program. This script stands in for it.
echo $$ >>"$(<bin/demo.grids)/grid/pids"
[ "$(grid_processes)" ] || fail "the kept grid has no processes"
make -s demo-stop
assert_no_grid "make demo-stop"

deploy/demo/demo.sh jobs/examples/tour/small.yaml
compgen -G "$TMPDIR/idlegrid-demo.*/results/combined/out/*.png" || fail "the demo left no picture"
assert_no_grid "the demo"

if KEEP=1 deploy/demo/demo.sh missing.yaml >"$work/output" 2>&1; then fail "the demo succeeded without its job"; fi
assert_no_grid "a failed demo"

# A closing terminal sends several signals.
KEEP=1 env --default-signal=HUP deploy/demo/demo.sh >"$work/output" 2>&1 &
demo=$!
until grep -q '^submitted ' "$work/output"; do
  kill -0 $demo || fail "the demo ended before it submitted its job: $(<"$work/output")"
  sleep 0.1
done
while kill -HUP $demo 2>/dev/null; do sleep 0.001; done
assert_no_grid "a closed terminal"

# Without user namespaces, the block stops with the reason instead of submitting a job that cannot start. The limit applies only
# inside the new namespace.
without_user_namespaces() {
  unshare --map-root-user sh -ec 'echo 0 >/proc/sys/user/max_user_namespaces; exec timeout --foreground 5m "$@"' sh "$@"
}
cp jobs/examples/tour/{small,demo}.yaml
if without_user_namespaces bash <<<"$block" >"$work/output" 2>&1; then fail "the block succeeded without a sandbox"; fi
[[ $(<"$work/output") == *'runs only WebAssembly jobs.' ]] || fail "the block did not stop without a sandbox: $(<"$work/output")"
if without_user_namespaces bin/gridctl parallel --local echo ::: 1 >"$work/output" 2>&1; then fail "--local ran without a sandbox"; fi
grep -q '^hint: .*user namespaces' "$work/output" || fail "--local does not explain the missing sandbox: $(<"$work/output")"
make -s demo-stop
assert_no_grid "a demo without a sandbox"

# The reader may be logged in to a real grid, so the block must not submit anything after a failure.
printf '#!/bin/sh\ntouch submitted\n' >"$work/tools/gridctl"
chmod +x "$work/tools/gridctl"
ln -s /bin/false "$work/tools/make"
if bash <<<"$block" || [ -e submitted ]; then fail "the block continued after make had failed"; fi
echo "demo-test: passed"
