package e2e_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/jobs/testenv"
)

// TestManual runs the examples of the submitter's pages on a real grid, and compares their output with the pages.
func TestManual(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	needMicromamba(t)
	g := nativeGridOf(patientGrid(t, 2*patience), 3)
	g.as(operator, func() {
		g.must("gridctl", "login", g.token("--role", "operator"))
		g.must("gridctl", "group", "add", "finance", g.agents[0].addresses().ID, g.agents[1].addresses().ID, "--submitter", alice)
	})
	for _, name := range []string{"guide/first-job.md", "guide/larger-jobs.md", "guide/use-results.md", "submit.md", "job-yaml.md"} {
		g.followPage("deploy/docs/"+name, "data")
	}
}

// TestManualWithLargePackages is TestManual for the remaining pages. To save space, each subtest has a new grid with one agent.
func TestManualWithLargePackages(t *testing.T) {
	testenv.Nightly(t)
	needMicromamba(t)
	t.Run("README", func(t *testing.T) { nativeGrid(t, 1).followPage("README.md", ".") })
	t.Run("programs", func(t *testing.T) {
		g := nativeGrid(t, 1)
		for _, name := range []string{"guide/software.md", "guide/long-units.md", "programs.md"} {
			g.followPage("deploy/docs/"+name, "data")
		}
	})
	t.Run("python", func(t *testing.T) {
		g, python := nativeGrid(t, 1), filepath.Dir(pythonWithWheel(t))
		for _, name := range []string{"guide/python-calls.md", "python.md"} {
			g.followPage("deploy/docs/"+name, "data", python)
		}
	})
}

// followPage runs a page's commands in a new folder, which has the page's files and one folder of the delays example.
func (g *grid) followPage(name, exampleFolder string, extraPath ...string) {
	g.t.Helper()
	text, err := os.ReadFile(filepath.Join("../../..", name))
	if err != nil {
		g.t.Fatal(err)
	}
	page, err := parseManualPage(string(text))
	if err != nil || len(page.commands) == 0 {
		g.t.Fatalf("found no commands in %s: %v", name, err)
	}
	dir := g.path("pages", filepath.Base(name))
	if err := os.CopyFS(filepath.Join(dir, exampleFolder), os.DirFS(filepath.Join(examples, "delays", exampleFolder))); err != nil {
		g.t.Fatal(err)
	}
	for file, content := range page.files {
		g.put(filepath.Join(dir, file), content)
	}
	path := strings.Join(append(extraPath, filepath.Dir(g.program("gridctl")), os.Getenv("PATH")), ":")
	// gridctl would warn that the units lack the developer's own locale, time zone and settings for Python.
	env := slices.DeleteFunc(os.Environ(), regexp.MustCompile(`^(PYTHON|LANG|LC_|GRID_SEND_FOLDER)`).MatchString)
	env = append(env, "GRID_CONFIG="+g.path(g.submitter), "XDG_CACHE_HOME="+g.path("cache"), "PATH="+path, "LANG=C.UTF-8", "TZ=UTC")
	for _, command := range page.commands {
		cmd := exec.CommandContext(g.ctx, "bash", "-o", "pipefail", "-c", command.line)
		cmd.Dir, cmd.Env, cmd.WaitDelay = dir, env, time.Minute
		output, err := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != command.exitCode {
			g.t.Fatalf("%s: $ %s\n%sexpected exit code %d: %v", name, command.line, output, command.exitCode, err)
		}
		if err := command.checkOutput(string(output)); err != nil {
			g.t.Errorf("%s: $ %s\n%s%v", name, command.line, output, err)
		}
	}
}
