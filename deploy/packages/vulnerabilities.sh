#!/usr/bin/env bash
# Usage: vulnerabilities.sh PLATFORM PROGRAM...
# Checks programs for known vulnerabilities. They need their symbol tables. Details go to standard error, and warnings go to
# standard output unless the programs were found to be clean.
#   VULN_DB             the URL of a copy of Go's vulnerability database
#   VULN_STRICT=1       fail if there are findings, or if the check cannot run
#   ALLOW_VULNERABLE=1  never fail because of findings
set -euo pipefail
platform=$1
shift
exit_code_for_findings=3
database=${VULN_DB:-https://vuln.go.dev}
connect_seconds=20
check_seconds=180

fail_if_strict() {
  if [ "${VULN_STRICT:-0}" != 0 ]; then
    echo "The $platform packages were not built, because VULN_STRICT is set."
    exit 1
  fi
}

not_checked() {
  printf '%s\n' "NOT CHECKED: the $platform programs may have known vulnerabilities." "$1"
  fail_if_strict
}

govulncheck() { # SECONDS ARGUMENT...
  local status=0
  timeout --foreground "$1" bin/tools/govulncheck -db "$database" "${@:2}" || status=$?
  [ $status != 124 ] || echo "govulncheck timed out after $1 seconds" >&2
  return $status
}

# govulncheck takes any folder for an empty database, which has the year 0001.
if ! updated=$(govulncheck $connect_seconds -version | sed -n 's/^DB updated: \(2[0-9-]*\).*/\1/p') || [ -z "$updated" ]; then
  not_checked "No database can be read at $database. Check the network, or set VULN_DB to an unpacked copy."
  exit
fi
version=$("${GO:-go}" env GOVERSION)
if ! [[ $version =~ ^go[0-9.]+($|\ ) ]] || [ -n "$("${GO:-go}" env GOEXPERIMENT)" ]; then
  not_checked "govulncheck may skip the standard library of a customized Go ($version). Unset GOEXPERIMENT, and use an official release."
fi

vulnerable='' reports=''
for program in "$@"; do
  status=0
  report=$(govulncheck $check_seconds -mode binary "$program" 2>&1) || status=$?
  if [ $status = 0 ]; then
    echo "${program##*/}: no known vulnerabilities as of $updated" >&2
  elif [ $status = $exit_code_for_findings ]; then
    printf '%s:\n%s\n' "${program##*/}" "$report" >&2
    vulnerable+=" ${program##*/}"
    reports+=$report$'\n'
  else
    not_checked "govulncheck failed: $report"
    break
  fi
done
if [ -n "$vulnerable" ]; then
  advisories=$(sed -n 's/^Vulnerability #[0-9]*: //p' <<<"$reports" | sort -u | paste -s -d ' ' -)
  echo "KNOWN VULNERABILITIES on $platform, in$vulnerable: $advisories"
  echo "This build uses $version. The reports above name the versions of Go (PACKAGES_GO) or of the modules that have the fixes."
  [ "${ALLOW_VULNERABLE:-}" = 1 ] || fail_if_strict
fi
