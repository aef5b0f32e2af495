package e2e_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"idlegrid/jobs/testenv"
	"idlegrid/jobs/tools"
)

// toolCases has a script for each entry of the table, named after its package, and the files that the scripts share.
const toolCases = "testdata/tools"

func TestEveryToolHasACase(t *testing.T) {
	for _, tool := range tools.All() {
		if _, err := os.Stat(filepath.Join(toolCases, tool.Package+".sh")); err != nil {
			t.Errorf("%s has no case: %v", tool.Package, err)
		}
	}
}

// TestToolsWorkInTheSandbox runs each tool's script with only that tool's packages. The tools take turns, because some need
// gigabytes of disk.
func TestToolsWorkInTheSandbox(t *testing.T) {
	testenv.Nightly(t)
	t.Parallel()
	needMicromamba(t)
	for _, tool := range tools.All() {
		t.Run(tool.Package, func(t *testing.T) {
			g := emptyGrid(t, 3*patience)
			g.needSandbox()
			if err := os.CopyFS(g.path("project"), os.DirFS(toolCases)); err != nil {
				t.Fatal(err)
			}
			packages := strings.Join(append([]string{tool.Package}, tool.With...), ",")
			out := g.asSubmitter(0, g.program("gridctl"), "parallel", "--local", "--retries", "1", "-p", packages, "--input", "*",
				"--env", "PROGRAMS="+strings.Join(tool.Programs, " "), "bash", "run.sh", ":::", tool.Package+".sh")
			if out.stdout != "passed\n" {
				t.Errorf("the case printed %q\n%s", out.stdout, out.stderr)
			}
			t.Log(out.stderr)
		})
	}
}
