#!/usr/bin/env bash
# Usage: wheel.sh VERSION FOLDER [PYTHON]
# Builds the Python package into FOLDER/idlegrid-VERSION-py3-none-any.whl. It writes nothing into the checkout.
set -euo pipefail
version=$1 out=$2 python=${3:-python3}
source=$(dirname "$0")/../../coordinator/client/python

fail() {
  echo "cannot build the Python wheel: $*" >&2
  exit 1
}

# Before version 70.1, setuptools needs the package wheel.
has_build_tools() {
  "$1" -c 'import setuptools.config.pyprojecttoml, tomllib, pip
setuptools.Distribution().get_command_class("bdist_wheel")' 2>/dev/null
}

# By default, prefer a Python that needs no package index.
if [ -z "${3:-}" ] && ! has_build_tools python3 && has_build_tools /usr/bin/python3; then python=/usr/bin/python3; fi
command -v "$python" >/dev/null || fail "$python was not found; install Python 3.11 or later, or set PYTHON"
"$python" -c 'import sys; sys.exit(sys.version_info < (3, 11))' || fail "$python is older than 3.11; set PYTHON to a newer one"
"$python" -m pip --version >/dev/null 2>&1 || fail "$python has no pip (Debian: apt install python3-pip)"

copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT
mkdir "$copy/idlegrid"
cp -- "$source/pyproject.toml" "$copy"
cp -- "$source"/idlegrid/{*.py,py.typed} "$copy/idlegrid"
rm -f "$copy/idlegrid/_version.py"
echo "__version__ = \"$version\"" >"$copy/idlegrid/_version.py"

# With isolation, pip downloads setuptools.
isolation=
if has_build_tools "$python"; then isolation=--no-build-isolation; fi
"$python" -m pip wheel --quiet --disable-pip-version-check --no-deps $isolation --wheel-dir "$out" "$copy" ||
  fail "pip failed; it needs setuptools 70.1 or later, or a package index, and a version such as 1.2.3"
