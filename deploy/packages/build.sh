#!/usr/bin/env bash
# Usage: build.sh linux|windows|darwin ARCH VERSION
# Builds one system's packages into bin/packages. "make packages" runs it from the top of the repository.
# toolchain.sh selects the Go version, and vulnerabilities.sh checks the programs.
# sign.sh describes the variables that sign the Windows packages. These sign the rpm packages:
#   SIGN_RPM_KEY            a file with an OpenPGP secret key; without it, they are unsigned
#   SIGN_RPM_PASSWORD_FILE  a file with the key's passphrase, if it has one
set -euo pipefail
system=$1
export ARCH=$2 VERSION=$3
out=$PWD/bin/packages
built=bin/packages/$system-$ARCH
max_agent_bytes=20000000
with_symbols=$built/with-symbols

go_build() { GOOS=$system GOARCH=$ARCH CGO_ENABLED=0 "${GO:-go}" build -trimpath "$@"; }

# compile also links each program with its symbol table. Without it, govulncheck reports functions that the program does not contain.
compile() { # LINKER_FLAGS PACKAGE...
  go_build -o "$built/" -ldflags "-s -w -X idlegrid/agent/program.packageVersion=$VERSION $1" "${@:2}"
  go_build -o "$with_symbols/" -ldflags -w "${@:2}"
}

archive() { # PROGRAM FILE...
  local name=$out/$1_${VERSION}_${system}_$ARCH
  if [ "$system" = windows ]; then
    rm -f "$name.zip"
    (cd "$built" && zip -qr "$name.zip" "${@:2}")
  else
    tar -czf "$name.tar.gz" --owner=0 --group=0 --mode=755 -C "$built" "${@:2}"
  fi
}

service_scripts() { # PROGRAM ROLE USER
  for script in preinst postinst prerm postrm; do
    sed "s/@NAME@/$1/g; s/@ROLE@/$2/g; s/@USER@/$3/g" "deploy/packages/$script.sh" >"$built/$1.$script"
  done
}

read_rpm_passphrase() {
  local name
  if [ -z "${SIGN_RPM_KEY:-}" ] && [ -n "${SIGN_RPM_PASSWORD_FILE:-}" ]; then
    echo "cannot sign: SIGN_RPM_KEY is not set; it names the file with the OpenPGP secret key" >&2
    return 1
  fi
  for name in SIGN_RPM_KEY SIGN_RPM_PASSWORD_FILE; do
    if [ -n "${!name:-}" ] && [ ! -r "${!name}" ]; then
      echo "cannot sign: $name: cannot read ${!name}" >&2
      return 1
    fi
  done
  head -n 1 "${SIGN_RPM_PASSWORD_FILE:-/dev/null}" | tr -d '\r\n'
}

linux() {
  service_scripts gridagent agent idlegrid
  service_scripts gridcoordinator coordinator idlegrid-coordinator
  for name in gridagent gridcoordinator gridctl; do
    sed "s|@BUILT@|$built|" "deploy/packages/$name.yaml" >"$built/$name.yaml"
    # shellcheck disable=SC2016 # nfpm expands the variable, and does not sign if it is empty.
    echo 'rpm: {signature: {key_file: "${SIGN_RPM_KEY}"}}' >>"$built/$name.yaml"
    for format in deb rpm; do
      NFPM_RPM_PASSPHRASE=$rpm_passphrase "$out/nfpm" package -f "$built/$name.yaml" -p $format -t "$out"
    done
  done
  archive gridctl gridctl
  archive gridaccept gridaccept
}

windows() {
  local msi=gridagent_${VERSION}_windows_$ARCH.msi
  deploy/packages/sign.sh "$built"/*.exe
  deploy/packages/msi.sh "$built" "$VERSION" "$built/$msi"
  deploy/packages/sign.sh "$built/$msi"
  mv "$built/$msi" "$out" # only now, so that a failure leaves no unsigned package
  archive gridcoordinator gridcoordinator.exe
  archive gridctl gridctl.exe
  archive gridaccept gridaccept.exe
  cp -r deploy/packages/admx "$out"
}

darwin() {
  for name in gridagent gridcoordinator gridctl gridaccept; do
    archive $name $name
  done
}

if [ "$system" = windows ] && ! hash wixl msibuild zip; then
  echo "the Windows packages need these tools (Debian: apt install wixl msitools zip)" >&2
  exit 1
fi
if [ "$system" = windows ]; then
  deploy/packages/sign.sh
  rm -f "$built"/*.exe # go build would keep a program that is up to date, with its old signature
fi
if [ "$system" = linux ]; then
  rpm_passphrase=$(read_rpm_passphrase)
fi
mkdir -p "$built"
GOTOOLCHAIN=$(deploy/packages/toolchain.sh)
export GOTOOLCHAIN
if ! "${GO:-go}" version; then
  echo "cannot get $GOTOOLCHAIN: check GOPROXY, or install a patched Go and add PACKAGES_GO=local" >&2
  exit 1
fi
compile '' ./agent/cmd/gridagent ./coordinator/cmd/gridcoordinator ./coordinator/cmd/gridctl ./deploy/gridaccept
if [ "$system" != darwin ]; then compile "-X main.version=$VERSION" ./agent/cmd/gridupdater; fi
if [ "$system" = windows ]; then compile -H=windowsgui ./agent/cmd/gridagentw; fi
trap 'deploy/packages/warnings.sh "$system-$ARCH"' EXIT # last, so that they stay on the screen
deploy/packages/vulnerabilities.sh "$system-$ARCH" "$with_symbols"/* >"$built/warnings.txt"
"$system"
if find "$out" -maxdepth 1 -name "gridagent[-_]${VERSION}[-_]*" -size +${max_agent_bytes}c | grep .; then
  echo "an agent package is larger than $max_agent_bytes bytes" >&2
  exit 1
fi
