#!/usr/bin/env bash
# Installs, upgrades and removes the MSI under wine, against a Linux coordinator on loopback.
# Needs what wine.sh and ../packages/msi.sh need, openssl and osslsigncode, and Xvfb and xdotool for the tray icon.
set -euo pipefail
cd "$(dirname "$0")/../.."
work=$(mktemp -d)
prefix=$work/wine
drive=$prefix/drive_c
programs="$drive/Program Files/idlegrid"
setup_log=$drive/windows/gridagent-setup.log
run_key='HKLM\SOFTWARE\Microsoft\Windows\CurrentVersion\Run'
policy_key='HKLM\SOFTWARE\Policies\idlegrid'
servers=()

cleanup() {
  [ $? = 0 ] || tail -n 30 "$work/output" "$setup_log" "$drive/ProgramData/idlegrid/agent/gridagent.log" >&2 || true
  [ ! -d "$prefix" ] || deploy/test/wine.sh stop "$prefix"
  [ ${#servers[@]} = 0 ] || kill "${servers[@]}"
  wait
  rm -rf "$work"
}
trap cleanup EXIT

fail() { echo "FAIL: $*" >&2 && exit 1; }
wine() { timeout 180 deploy/test/wine.sh run "$prefix" "$@" </dev/null; }
agent() { wine 'C:\Program Files\idlegrid\gridagent.exe' "$@"; }
msiexec() { wine msiexec "$1" "C:\\$2.msi" /qn "${@:3}"; }
prints() { # PATTERN COMMAND...
  "${@:2}" >"$work/output" 2>&1 || true
  grep -Eq -- "$1" "$work/output"
}
expect() { "$@" || fail "$*"; }
refute() { ! "$@" || fail "unexpected success: $*"; }
await() {
  local deadline=$((SECONDS + 90))
  until "$@"; do
    ((SECONDS < deadline)) || fail "timeout: $*"
    sleep 1
  done
}
has_shortcut() { prints 'Start Menu' find "$drive" -name 'Idle grid.lnk'; }
expect_installed() { # VERSION
  expect prints "^gridagent $1" agent --version
  await prints "^version +$1" agent status
  expect prints 'gridagentw.exe.* session-helper' wine reg query "$run_key"
  expect has_shortcut
}
expect_removed() {
  refute prints ImagePath wine reg query 'HKLM\SYSTEM\CurrentControlSet\Services\gridagent'
  refute prints session-helper wine reg query "$run_key"
  refute compgen -G "$programs/*"
  refute has_shortcut
}

echo "== build"
Xvfb -displayfd 3 -nolisten tcp 3>"$work/display" 2>/dev/null &
servers+=($!)
await test -s "$work/display"
DISPLAY=:$(cat "$work/display")
export DISPLAY
deploy/test/wine.sh start "$prefix"
CGO_ENABLED=0 go build -ldflags '-s -w' -o "$work" ./coordinator/cmd/gridcoordinator
deploy/test/wine.sh go build -ldflags '-s -w -H=windowsgui' -o "$work" ./agent/cmd/gridagentw
deploy/test/wine.sh go build -ldflags '-s -w' -o "$work" ./agent/cmd/gridupdater
# The second version is signed, with a throw-away certificate.
echo 'a password' >"$work/password"
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=test -days 2 -addext extendedKeyUsage=codeSigning \
  -keyout "$work/key.pem" -out "$work/certificate.pem" 2>/dev/null
openssl pkcs12 -export -inkey "$work/key.pem" -in "$work/certificate.pem" -passout "file:$work/password" -out "$work/signer.p12"
sign() { SIGN_PKCS12=$work/signer.p12 SIGN_PASSWORD_FILE=${password_file:-$work/password} SIGN_TIMESTAMP_URL='' deploy/packages/sign.sh "$@"; }
is_signed() { osslsigncode verify -CAfile "$work/certificate.pem" -in "$1" >"$work/output" 2>&1; }
for version in 1.0.1 1.0.2; do
  flags="-s -w -X idlegrid/agent/program.packageVersion=$version"
  deploy/test/wine.sh go build -ldflags "$flags" -o "$work/gridagent.exe" ./agent/cmd/gridagent
  [ $version = 1.0.1 ] || sign "$work"/*.exe
  deploy/packages/msi.sh "$work" $version "$drive/$version.msi"
done
password_file=$work/key.pem expect prints '^cannot sign' sign "$drive/1.0.2.msi"
refute is_signed "$drive/1.0.2.msi"
sign "$drive/1.0.2.msi"
expect is_signed "$drive/1.0.2.msi"
"$work/gridcoordinator" init --state "$work/grid" >/dev/null
"$work/gridcoordinator" run --state "$work/grid" --listen 127.0.0.1:0 2>"$work/coordinator.log" &
servers+=($!)
await prints 'running since' "$work/gridcoordinator" status --state "$work/grid"
token=$("$work/gridcoordinator" token --state "$work/grid" --class office)

echo "== a missing or damaged token installs nothing"
refute msiexec /i 1.0.1
expect grep -q 'JOIN_TOKEN is required' "$setup_log"
refute msiexec /i 1.0.1 "JOIN_TOKEN=${token:0:100}"
expect_removed

echo "== a bad property installs nothing, and leaves the token unused"
refute msiexec /i 1.0.1 "JOIN_TOKEN=$token" NATIVE=yes
expect grep -q 'NATIVE="yes": expected 1 or 0' "$setup_log"
refute msiexec /i 1.0.1 "JOIN_TOKEN=$token" FIREWALL_PROFILES=public
expect grep -q 'needs remote subnets' "$setup_log"
refute test -f "$drive/ProgramData/idlegrid/agent/chain.pem"
expect_removed

echo "== a folder that a user prepared is refused, and stays as it is"
data=$drive/ProgramData/idlegrid
mkdir -p "$data/policy"
echo 'native: true' >"$work/prepared.yaml"
ln "$work/prepared.yaml" "$data/policy/policy.yaml"
refute msiexec /i 1.0.1 "JOIN_TOKEN=$token"
expect grep -q 'policy.policy.yaml is a junction, link or mounted volume' "$setup_log"
rm "$work/prepared.yaml"
if [ "$(id -u)" = 0 ]; then # Wine shows the files of other Unix users as those of an anonymous account.
  chown 65534 "$data/policy/policy.yaml"
  refute msiexec /i 1.0.1 "JOIN_TOKEN=$token"
  expect grep -q 'policy.policy.yaml belongs to .*, who is not an administrator' "$setup_log"
  expect prints 'who is not an administrator' wine "$work/gridagent.exe" join "$token"
fi
refute test -f "$data/agent/key.pem"
expect_removed
rm "$data/policy/policy.yaml"

echo "== install"
mkdir -p "$drive/ProgramData/idlegrid/agent"
printf 'listen: 127.0.0.1:0\r\ncores: 1\r\n' >"$drive/ProgramData/idlegrid/agent/flags.yaml"
expect msiexec /i 1.0.1 "JOIN_TOKEN=$token" NATIVE=1 WAKE=1 FIREWALL_PROFILES=domain,public FIREWALL_REMOTE=10.0.0.0/8
expect_installed 1.0.1
expect prints '^address +127.0.0.1:' agent status
identity=$(grep -Eo '^agent +[0-9a-f]+' "$work/output")
has_firewall_rules() { [ "$(grep -c '^firewall rule .* domain,public .* 10.0.0.0/8' "$setup_log")" = "$1" ]; }
expect has_firewall_rules 1
expect grep -q 'ProgramData.idlegrid: users can only read' "$setup_log"
expect prints '^native +true +setup' agent policy show
expect grep -Eq '^wake +true +setup' "$work/output"
expect grep -Eq '^keep_awake +true +setup' "$work/output" # by default
expect grep -q '^to decline: .*--keep-awake=false' "$setup_log"
expect grep -Eq '^max_temperature +no readable' "$work/output"
expect msiexec /i 1.0.1 "JOIN_TOKEN=$token"

echo "== no file or registry value holds the token"
for hive in HKLM HKCU; do expect wine reg export $hive "C:\\$hive.reg" /y >/dev/null; done
find "$drive" -type f -newer "$drive/1.0.2.msi" -exec cat {} + | tr -d '\0' >"$work/written" # also reads UTF-16
expect grep -qF gridagent-session "$work/written"
refute grep -qF -- "${token: -40}" "$work/written"

echo "== registry policy and doctor"
expect prints '^power plan +fault +keep_awake does not work' agent doctor # WAKE=1 implies keep_awake, which wine lacks.
wine reg add "$policy_key" /v idle /d 7m /f >/dev/null
wine reg add "$policy_key" /v keep_awake /t REG_DWORD /d 1 /f >/dev/null
wine reg add "$policy_key" /v native /t REG_DWORD /d 1 /f >/dev/null
wine reg add 'HKLM\SYSTEM\CurrentControlSet\Control\CI\Policy' /v VerifiedAndReputablePolicyState /t REG_DWORD /d 1 /f >/dev/null
wine reg add "$policy_key" /v locked /t REG_MULTI_SZ /d 'idle\0hours' /f >/dev/null
await prints '^idle +7m +machine, HKLM.*idlegrid, locked' agent policy show
await prints '^udp +ok' agent doctor
expect grep -Eq '^sandbox +fault' "$work/output" # Wine has no AppContainer.
expect grep -Eq '^application control +warning +Smart App Control is on' "$work/output"
expect grep -Eq '^firewall +skipped .*CurrentProfileTypes' "$work/output" # Wine has the firewall's object, but not this property.
expect grep -Eq '^idle detection +fault' "$work/output"
expect grep -Eq '^power plan +(fault|warning)' "$work/output" # Wine has no power management.

echo "== settings on a PC that has joined; Group Policy wins"
wine reg add "$policy_key" /v keep_awake /t REG_DWORD /d 0 /f >/dev/null
expect prints '^the service gridagent is running' agent join --keep-awake --start
expect grep -q '^warning: keep_awake stays false, because HKLM' "$work/output"
wine reg delete "$policy_key" /f >/dev/null

echo "== prepare-sandbox"
has_boot_task() { prints idlegrid-sandbox-access find "$drive/windows/system32" -ipath '*/tasks/*'; }
refute has_boot_task
chmod o+w "$programs"
expect prints 'can change .*idlegrid, but is not an administrator' agent prepare-sandbox
refute has_boot_task
chmod o-w "$programs"
expect prints '^done' agent prepare-sandbox
expect has_boot_task
expect prints '^removed the task' agent prepare-sandbox --undo
refute has_boot_task
expect prints '^done' agent prepare-sandbox # The upgrade must keep it, and the removal must undo it.

echo "== tray icon"
start_helper() { wine 'C:\Program Files\idlegrid\gridagentw.exe' session-helper; }
choose() { # KEY...: opens the icon's menu, and selects an item
  xdotool search --onlyvisible --name 'Wine System Tray' mousemove --window %1 10 10 click 3 sleep 1 && xdotool key "$@" Return
}
pauses() { choose Up Up && prints 'Paused by the owner' agent status; }
resumes() { choose Up && prints '"pause": null' agent status -o json; }
start_helper
await pauses
await resumes
await prints '^idle detection +ok' agent doctor

echo "== upgrade without a token, while the helper runs"
# Windows sets UPGRADINGPRODUCTCODE when it removes the old version. Wine does not, so put it into the cached package.
for cached in "$drive"/windows/[Ii]nstaller/*.msi; do
  msibuild "$cached" -q "INSERT INTO Property (Property, Value) VALUES ('UPGRADINGPRODUCTCODE', 'new')"
done
expect msiexec /i 1.0.2
expect grep -q ' stop 1.0.1$' "$setup_log"
refute msiexec /i 1.0.1
expect_installed 1.0.2
expect prints "$identity" agent status
expect is_signed "$programs/gridagent.exe"
expect is_signed "$programs/gridagentw.exe"
expect has_firewall_rules 2
expect has_boot_task
expect prints '^native +true +setup' agent policy show
expect grep -Eq '^keep_awake +true +setup' "$work/output"

echo "== remove"
start_helper
await pauses
expect msiexec /x 1.0.2
refute has_boot_task
expect_removed
expect test -f "$drive/ProgramData/idlegrid/agent/key.pem"
expect test "$(grep -v '^#' "$drive/ProgramData/idlegrid/agent/setup.yaml")" = 'keep_awake: true'
echo PASS
