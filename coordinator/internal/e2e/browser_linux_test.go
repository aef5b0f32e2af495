package e2e_test

import (
	"bufio"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"idlegrid/jobs/testenv"
)

// browserPackages are what the tests in a browser need from npm.
var browserPackages = []string{"playwright-core@1.66.1", "axe-core@4.14.2"}

// browser runs the scripts of testdata/browser in Chromium.
type browser struct {
	t        *testing.T
	dir      string // has the scripts and their packages
	chromium string
}

// browserActions are what a script may ask its test to do, by name. The script waits for the result.
type browserActions map[string]func() string

// newBrowser installs what the scripts need. It skips the test unless `make page-test` runs it, which sets PAGE_TEST=1.
// Without node, npm or Chromium the test is skipped too, or fails in CI.
func newBrowser(t *testing.T) *browser {
	t.Helper()
	if os.Getenv("PAGE_TEST") == "" {
		t.Skip("PAGE TEST SKIPPED: it downloads what it needs; make page-test")
	}
	chromium, err := exec.LookPath("chromium")
	for _, name := range []string{"node", "npm"} {
		if _, e := exec.LookPath(name); err == nil {
			err = e
		}
	}
	if err != nil {
		testenv.Missing(t, "%v (install Chromium, and Node.js 26 with npm)", err)
	}
	b := &browser{t: t, dir: t.TempDir(), chromium: chromium}
	if err := os.CopyFS(b.dir, os.DirFS(filepath.Join("testdata", "browser"))); err != nil {
		t.Fatal(err)
	}
	args := append([]string{"install", "--no-save", "--no-audit", "--no-fund", "--ignore-scripts", "--prefer-offline"}, browserPackages...)
	npm := exec.CommandContext(t.Context(), "npm", args...)
	npm.Dir = b.dir
	if out, err := npm.CombinedOutput(); err != nil {
		testenv.Missing(t, "npm: %v\n%s", err, out)
	}
	return b
}

// run runs a script to its end, and reports its problems as errors. PAGE_PICTURES names a folder for its screenshots.
func (b *browser) run(g *grid, script string, settings map[string]string, actions browserActions) {
	b.t.Helper()
	settings["chromium"], settings["pictures"] = b.chromium, os.Getenv("PAGE_PICTURES")
	text, err := json.Marshal(settings)
	if err != nil {
		b.t.Fatal(err)
	}
	file := filepath.Join(b.dir, "settings.json")
	g.put(file, string(text))
	cmd := exec.CommandContext(g.ctx, "node", script, file)
	cmd.Dir = b.dir
	var stderr strings.Builder
	cmd.Stderr = &stderr
	requests, err := cmd.StdoutPipe()
	if err != nil {
		b.t.Fatal(err)
	}
	replies, err := cmd.StdinPipe()
	if err != nil {
		b.t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		b.t.Fatal(err)
	}
	for lines := bufio.NewScanner(requests); lines.Scan(); {
		name, isAction := strings.CutPrefix(lines.Text(), "ACTION ")
		if !isAction {
			b.t.Error(lines.Text())
		} else if actions[name] == nil {
			b.t.Fatalf("%s asks for the unknown action %q", script, name)
		} else if err := json.NewEncoder(replies).Encode(actions[name]()); err != nil {
			b.t.Error(err)
		}
	}
	if err := cmd.Wait(); err != nil {
		b.t.Errorf("%s: %v\n%s", script, err, stderr.String())
	}
}
