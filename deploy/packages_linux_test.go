package deploy_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// fakeGo has a proxy that lists the toolchains LISTED and serves SERVED, and a module cache with CACHED. Commas separate them.
const fakeGo = `
has() { case ,$1, in *,$2,*) ;; *) return 1; esac; }
[ "$GOPROXY" != off ] || LISTED= SERVED=
case "$*" in
'env GOVERSION') echo "${INSTALLED:-go1.26.0}" ;;
'env GOEXPERIMENT') echo "$GOEXPERIMENT" ;;
'env GOMODCACHE') [ -z "$CACHED" ] || mkdir -p "golang.org/toolchain@v0.0.1-$CACHED.linux-amd64"; pwd ;;
*'-versions toolchain') [ -n "$LISTED" ] && echo "toolchain,$LISTED" | tr , ' ' ;;
*toolchain@*) [ -n "$CONFIRMS_ALL" ] || has "$SERVED" "${5#*@}" ;;
*version) has "$SERVED,$CACHED" "$GOTOOLCHAIN" ;;
esac`

// fakeTimeout times out at once if the command has the argument HANGS and may use the network.
const fakeTimeout = `shift 2; for word; do [ "$word" != "$HANGS" ] || [ "$GOPROXY" = off ] || exit 124; done; exec "$@"`

// runPackageScript runs a script of deploy/packages in a folder whose bin/tools has a fake govulncheck, go and timeout.
func runPackageScript(t *testing.T, checker, variable, script string, args ...string) (stdout, stderr string, err error) {
	t.Helper()
	dir := t.TempDir()
	tools := filepath.Join(dir, "bin", "tools")
	if err := os.MkdirAll(tools, 0o755); err != nil {
		t.Fatal(err)
	}
	for tool, fake := range map[string]string{
		"go":          fakeGo,
		"timeout":     fakeTimeout,
		"govulncheck": `if [ "$3" = -version ]; then echo "DB updated: ${UPDATED-2026-01-02} 00:00:00"; exit; fi; ` + checker,
	} {
		if err := os.WriteFile(filepath.Join(tools, tool), []byte("#!/bin/sh\n"+fake+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	var out, errOut strings.Builder
	cmd := exec.CommandContext(t.Context(), "bash", append([]string{"-c", string(read(t, filepath.Join("packages", script))), script}, args...)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &out, &errOut
	cmd.Env = append(strings.Fields(variable), "PATH="+tools+":"+os.Getenv("PATH"))
	err = cmd.Run()
	return out.String(), errOut.String(), err
}

func TestPackagesUseTheNewestPatchRelease(t *testing.T) {
	tested := string(regexp.MustCompile(`(?m)^tested=(.*)`).FindSubmatch(read(t, "packages/toolchain.sh"))[1])
	var series, patch int
	if _, err := fmt.Sscanf(tested, "go1.%d.%d", &series, &patch); err != nil {
		t.Fatal(err)
	}
	// In the table, <S.P> is the release that is S series and P patches after the tested one.
	expand := func(text string) string {
		return regexp.MustCompile(`<.*?>`).ReplaceAllStringFunc(text, func(offsets string) string {
			var s, p int
			if _, err := fmt.Sscanf(offsets, "<%d.%d>", &s, &p); err != nil {
				t.Fatal(err)
			}
			return fmt.Sprintf("go1.%d.%d", series+s, patch+p)
		})
	}
	for name, c := range map[string]struct{ variables, want, message string }{
		"a new patch":              {"LISTED=<0.1>,<0.100>,go1.99rc1 SERVED=<0.1>,<0.100>", "<0.100>", "downloading <0.100>"},
		"an untested series":       {"LISTED=<0.1>,<1.0> SERVED=<0.1>,<1.0>", "<0.1>", "downloading"},
		"an unsupported series":    {"LISTED=<0.1>,<1.2>,<2.0> SERVED=<0.1>,<1.2>,<2.0>", "<1.2>", "downloading"},
		"a later installed series": {"INSTALLED=<1.0> LISTED=<0.1>,<1.2> SERVED=<0.1>,<1.2>", "<1.2>", "downloading"},
		"installed is the newest":  {"INSTALLED=<0.1>-X:nodwarf5 LISTED=<0.1> SERVED=<0.1>", "local", ""},
		"installed is unreleased":  {"INSTALLED=go1.99rc1 LISTED=<0.0> CACHED=<0.0>", "<0.0>", ""},
		"no list":                  {"SERVED=<0.0>,<0.1>,<0.2>", "<0.2>", "cannot list"},
		"no list, and behind":      {"INSTALLED=<0.-2> SERVED=<0.-1>", "<0.-1>", "warning: using <0.-1> instead of <0.0>"},
		"any name is confirmed":    {"CONFIRMS_ALL=1 CACHED=<0.0>", "<0.0>", "cannot get <0.20>"},
		"a stale list":             {"LISTED=<0.0> SERVED=<0.0>,<0.1>", "<0.1>", "downloading"},
		"listed but not served":    {"LISTED=<0.1>,<0.2> SERVED=<0.1>", "<0.1>", "cannot get <0.2>"},
		"no download succeeds":     {"LISTED=<0.2>,<0.3>,<0.4> CACHED=<0.1>", "<0.1>", "cannot get <0.2>"},
		"offline with a cache":     {"CACHED=<0.3>", "<0.3>", "cannot list"},
		"offline":                  {"", "local", "warning: using the installed go1.26.0"},
		"the list hangs":           {"HANGS=list LISTED=<0.2> SERVED=<0.2> CACHED=<0.1>", "<0.1>", "timed out"},
		"the download hangs":       {"HANGS=version LISTED=<0.2> SERVED=<0.2> CACHED=<0.1>", "<0.1>", "timed out"},
		"on request":               {"PACKAGES_GO=go1.26.1 LISTED=<0.1> SERVED=<0.1>", "go1.26.1", ""},
	} {
		got, log, err := runPackageScript(t, "", expand(c.variables), "toolchain.sh")
		if err != nil || got != expand(c.want)+"\n" || !strings.Contains(log, expand(c.message)) || c.message == "" && log != "" {
			t.Errorf("%s: got %q, want %s: %v\n%s", name, got, expand(c.want), err, log)
		}
	}
}

func TestPackagesAreCheckedForVulnerabilities(t *testing.T) {
	const findsInSecond = `case "$*" in *second) echo 'Vulnerability #1: GO-1'; exit 3; esac`
	const finding = "KNOWN VULNERABILITIES on linux-amd64, in second: GO-1\n"
	for name, c := range map[string]struct {
		checker, variable, warning, detail string
		passesStrict                       bool
	}{
		"clean":                 {checker: "true", detail: "second: no known vulnerabilities as of 2026-01-02", passesStrict: true},
		"vulnerable":            {checker: findsInSecond, warning: finding, detail: "GO-1"},
		"allowed":               {checker: findsInSecond, variable: "ALLOW_VULNERABLE=1", warning: finding, passesStrict: true},
		"allowed but unchecked": {checker: "exit 1", variable: "ALLOW_VULNERABLE=1", warning: "NOT CHECKED"},
		"no database":           {variable: "UPDATED=", warning: "NOT CHECKED"},
		"an empty database":     {variable: "UPDATED=0001-01-01", warning: "NOT CHECKED"},
		"the database hangs":    {variable: "HANGS=-version", warning: "NOT CHECKED", detail: "timed out"},
		"the check hangs":       {variable: "HANGS=binary", warning: "timed out"},
		"a customized Go":       {variable: "INSTALLED=go1.26.0-X:nodwarf5", warning: "NOT CHECKED"},
		"an experiment":         {variable: "GOEXPERIMENT=nodwarf5", warning: "NOT CHECKED"},
		"an error":              {checker: "exit 1", warning: "NOT CHECKED"},
		"a finding, then error": {checker: `case "$*" in *first) exit 3; esac; exit 1`, warning: "NOT CHECKED", detail: "first:"},
		"a copy":                {checker: `[ "$1 $2" = "-db file:///copy" ]`, variable: "VULN_DB=file:///copy", passesStrict: true},
	} {
		for mode, passes := range map[string]bool{"": true, "VULN_STRICT=1": c.passesStrict} {
			warning, details, err := runPackageScript(t, c.checker, c.variable+" "+mode, "vulnerabilities.sh", "linux-amd64", "a/first", "a/second")
			if (err == nil) != passes || !strings.Contains(warning, c.warning) || c.warning == "" && warning != "" || !strings.Contains(details, c.detail) {
				t.Errorf("%s %s: %v\n%s%s", name, mode, err, warning, details)
			}
		}
	}
}
