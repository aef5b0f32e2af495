package e2e_test

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"idlegrid/agent/executor"
)

// binVariable names the folder of the programs that all tests of a run share.
const binVariable = "E2E_TEST_BIN"

// parallel is how many tests run at once, unless -parallel is given: most of their time they wait for a timer of the grid's.
const parallel = "8"

func TestMain(m *testing.M) {
	executor.Main()
	if err := flag.Set("test.parallel", parallel); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	flag.Parse()
	os.Exit(run(m))
}

func run(m *testing.M) int {
	dir, err := os.MkdirTemp("", "e2e-test-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	if err := build(dir); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	os.Setenv(binVariable, dir)
	os.Setenv("GRID_SEND_FOLDER", "false") // The tests of that decision, and those of the manual, remove it.
	return m.Run()
}

// build makes the three programs and the example's in dir.
func build(dir string) error {
	wasip1 := []string{"GOOS=wasip1", "GOARCH=wasm"}
	return errors.Join(
		goBuild(nil, "-ldflags=-w", "-o", dir+string(filepath.Separator),
			"./agent/cmd/gridagent", "./coordinator/cmd/gridcoordinator", "./coordinator/cmd/gridctl"),
		goBuild(wasip1, "-buildmode=c-shared", "-ldflags=-s -w", "-o", filepath.Join(dir, "tour.wasm"), "./jobs/examples/tour"),
		goBuild(wasip1, "-ldflags=-s -w", "-o", filepath.Join(dir, "guest.wasm"), "./agent/executor/testdata/guest"),
	)
}

// buildEnvironment returns the variables with which make builds programs. They also hold if the tests use the race detector.
func buildEnvironment() []string { return append(os.Environ(), "CGO_ENABLED=0", "GOGC=400") }

// goBuild runs go build in the module's folder.
func goBuild(env []string, args ...string) error {
	return runBuildTool(env, "go", append([]string{"build"}, args...)...)
}

// runBuildTool runs a program in the module's folder. It keeps the user's configuration, which git needs in another user's checkout.
func runBuildTool(env []string, name string, args ...string) error {
	c := exec.Command(name, args...)
	c.Dir = filepath.FromSlash("../../..")
	c.Env = append(buildEnvironment(), env...)
	if out, err := c.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w\n%s", c.Args, err, out)
	}
	return nil
}

// program returns the path of one of the programs.
func program(name string) string {
	if runtime.GOOS == "windows" {
		name += ".exe"
	}
	return filepath.Join(os.Getenv(binVariable), name)
}
