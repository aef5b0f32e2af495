package e2e_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"idlegrid/jobs/environment"
	"idlegrid/jobs/testenv"
	"idlegrid/jobs/tools"
)

// toolCases has a script for each entry of the table, named after its package, and the files that the scripts share.
const toolCases = "testdata/tools"

// differenceSuffix ends the name of the script that checks an entry's Difference. The script fails once the sentence is untrue.
const differenceSuffix = ".difference.sh"

// debianVersions has the version that Debian 12's build reports, for each tool with a Difference.
var debianVersions = map[string]string{
	"ffmpeg": "5.1.6", "gdal": "3.6.2", "ghostscript": "10.00.0", "imagemagick": "6.9.11_60", "lame": "3.100", "poppler": "22.12.0",
	"r-base": "4.2.2",
}

func TestEveryToolHasACase(t *testing.T) {
	for _, tool := range tools.All() {
		if _, err := os.Stat(filepath.Join(toolCases, tool.Package+".sh")); err != nil {
			t.Errorf("%s has no case: %v", tool.Package, err)
		}
	}
}

func TestEveryToolDifferenceHasACheck(t *testing.T) {
	var want []string
	for _, tool := range tools.All() {
		if tool.Difference != "" {
			want = append(want, filepath.Join(toolCases, tool.Package+differenceSuffix))
		}
		if (tool.Difference == "") != (debianVersions[tool.Package] == "") {
			t.Errorf("%s must have both a Difference and an entry in debianVersions, or neither", tool.Package)
		}
	}
	slices.Sort(want)
	if got, err := filepath.Glob(filepath.Join(toolCases, "*"+differenceSuffix)); err != nil || !slices.Equal(got, want) {
		t.Errorf("the checks are %q (%v), but the table needs %q", got, err, want)
	}
}

// TestToolsWorkInTheSandbox runs each tool's script with only that tool's packages. It checks a Difference in the newest version
// and in the one that a user of Debian 12 gets. The tools take turns, because some need gigabytes of disk.
func TestToolsWorkInTheSandbox(t *testing.T) {
	testenv.Nightly(t)
	t.Parallel()
	needMicromamba(t)
	for _, tool := range tools.All() {
		t.Run(tool.Package, func(t *testing.T) {
			g := emptyGrid(t, 6*patience)
			g.needSandbox()
			if err := os.CopyFS(g.path("project"), os.DirFS(toolCases)); err != nil {
				t.Fatal(err)
			}
			newest := append([]string{tool.Package}, tool.With...)
			if tool.Difference == "" {
				g.runToolScripts(tool, newest, tool.Package+".sh")
				return
			}
			g.runToolScripts(tool, newest, tool.Package+".sh", tool.Package+differenceSuffix)
			g.runToolScripts(tool, g.closestToDebian(tool), tool.Package+differenceSuffix)
		})
	}
}

// closestToDebian returns the packages that gridctl chooses for a user who has Debian 12's build of a tool.
func (g *grid) closestToDebian(tool tools.Tool) []string {
	g.t.Helper()
	preferred := []environment.Preferred{{Name: tool.Package, Version: debianVersions[tool.Package]}}
	for _, name := range tool.With {
		preferred = append(preferred, environment.Preferred{Name: name})
	}
	options := environment.Options{Cache: filepath.Join(g.path("cache"), "idlegrid", "packages")}
	match, err := environment.Closest(g.ctx, environment.Request{}, preferred, options)
	if err != nil || len(match.Lacking) > 0 {
		g.t.Fatalf("solve %v: error %v, lacking %q", preferred, err, match.Lacking)
	}
	return match.Specs
}

// runToolScripts runs each script as a unit of a job with these packages.
func (g *grid) runToolScripts(tool tools.Tool, packages []string, scripts ...string) {
	g.t.Helper()
	args := []string{
		"parallel", "--local", "--retries", "1", "-p", strings.Join(packages, ","), "--input", "*",
		"--env", "PROGRAMS=" + strings.Join(tool.Programs, " "), "bash", "run.sh", ":::",
	}
	out := g.asSubmitter(0, g.program("gridctl"), append(args, scripts...)...)
	if out.stdout != strings.Repeat("passed\n", len(scripts)) {
		g.t.Errorf("%q with %q printed %q", scripts, packages, out.stdout)
	}
	g.t.Log(out.stderr)
}
