package deploy_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"idlegrid/jobs/testenv"
)

func TestBuildVersionCountsCommits(t *testing.T) {
	for _, tool := range []string{"git", "make", "sh"} {
		if _, err := exec.LookPath(tool); err != nil {
			testenv.Missing(t, "%v", err)
		}
	}
	dir := t.TempDir()
	run := func(script string) string {
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
		cmd.Dir, cmd.Env = dir, []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir}
		cmd.Stdin = bytes.NewReader(read(t, filepath.Join("..", "Makefile")))
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
		return string(out)
	}
	run(`git init -q full
		for n in 1 2 3; do git -C full -c user.name=test -c user.email=test@example.com commit -q --allow-empty -m $n; done
		git clone -q --depth 1 "file://$PWD/full" shallow
		mkdir archive full/archive`)
	for arguments, want := range map[string]string{
		"full":                  "0.0.3",
		"shallow":               "0.0.0",
		"archive":               "0.0.0",
		"full/archive":          "0.0.0", // unpacked inside another repository
		"archive VERSION=0.0.9": "0.0.9",
	} {
		out := run("make -n -f - build GO=true -C " + arguments)
		if !strings.Contains(out, "packageVersion="+want+"'") || strings.Contains(out, "git history") != (want == "0.0.0") {
			t.Errorf("%s: expected version %s, and a warning only for 0.0.0:\n%s", arguments, want, out)
		}
	}
}
