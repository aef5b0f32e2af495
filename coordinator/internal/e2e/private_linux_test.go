package e2e_test

import (
	"archive/zip"
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"idlegrid/jobs/testenv"
)

// putWheel writes a wheel of the module "secret", and returns its file name.
func (g *grid) putWheel(version string) string {
	info := "secret-" + version + ".dist-info/"
	var wheel bytes.Buffer
	archive := zip.NewWriter(&wheel)
	err := archive.AddFS(fstest.MapFS{
		"secret.py":       {Data: []byte("print(42)\n")},
		info + "METADATA": {Data: []byte("Metadata-Version: 2.1\nName: secret\nVersion: " + version + "\n")},
		info + "WHEEL":    {Data: []byte("Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")},
		info + "RECORD":   {},
	})
	if err := errors.Join(err, archive.Close()); err != nil {
		g.t.Fatal(err)
	}
	name := "secret-" + version + "-py3-none-any.whl"
	g.put(g.path(name), wheel.String())
	return name
}

// TestInstalledWheelsAreDeleted ends jobs while their agent is off. The last release has installed the first job's packages.
func TestInstalledWheelsAreDeleted(t *testing.T) {
	testenv.Nightly(t)
	t.Parallel()
	needMicromamba(t)
	g := nativeGridOf(releasedGrid(t, 0), 1)
	pc := g.agents[0]
	count := func(pattern string) int {
		found, err := filepath.Glob(filepath.Join(pc.state, "environments", "env-*", pattern))
		if err != nil {
			t.Fatal(err)
		}
		return len(found)
	}
	const python, module = "packages: [python=3.12]", "files/lib/python3.12/site-packages/secret.py"
	run := func(name, command string, keys ...string) {
		g.submit(g.nativeJob(name, command, 1, keys...))
		g.must("gridctl", "results", name, "--wait", "--seal=false")
	}
	awaitDeletion := func() {
		if count(module) != 1 {
			t.Fatal("the wheel is not installed")
		}
		pc.start()
		g.until("only the public environment is left", func() bool { return count("files") == 1 && count(module) == 0 })
	}
	run("public", "python -V", python)
	run("old", "python -m secret", python, "wheels: "+g.putWheel("1"))
	g.upgrade(g.coordinator)
	pc.stop()
	g.must("gridctl", "cancel", "old")
	awaitDeletion()

	run("new", "python -m secret", python, "wheels: "+g.putWheel("2"))
	pc.stop()
	g.must("gridctl", "cancel", "new")
	awaitDeletion()

	for _, command := range []string{"status", "doctor"} {
		if out := g.run("gridagent", command, "--state", pc.state).stdout; strings.Contains(out, "runs native jobs as root") != (os.Geteuid() == 0) {
			t.Errorf("gridagent %s for user %d:\n%s", command, os.Geteuid(), out)
		}
	}
}
