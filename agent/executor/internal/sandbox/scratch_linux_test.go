package sandbox_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

// onSmallDisk runs a test in a new process, in which dir is an empty file system of 40 MiB.
func onSmallDisk(t *testing.T, test func(t *testing.T, dir string)) {
	const variable = "IDLEGRID_TEST_SMALL_DISK"
	if dir := os.Getenv(variable); dir != "" {
		must(t, unix.Mount("tmpfs", dir, "tmpfs", 0, "size=40m"))
		test(t, dir)
		return
	}
	if err := namespacesWork(); err != nil {
		testenv.Missing(t, "user namespaces: %v", err)
	}
	self, err := os.Executable()
	must(t, err)
	cmd := exec.Command("unshare", "--map-root-user", "--mount", self, "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), variable+"="+t.TempDir())
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

func TestUnitThatFillsTheScratchSpaceIsNamed(t *testing.T) {
	onSmallDisk(t, func(t *testing.T, dir string) {
		p := newPool(t, executor.Options{Scratch: dir})
		amounts := regexp.MustCompile(`it wrote (39|40)\.\d MiB, and 3[89]\.\d MiB were available`)
		for _, script := range []string{
			`head -c 100M /dev/zero >large || true`,
			`exec 3>/tmp/unlinked; rm /tmp/unlinked; head -c 100M /dev/zero >&3 || sleep 600`,
		} {
			_, err := p.Run(t.Context(), program(), shell(script))
			if !errors.Is(err, executor.ErrScratchFull) || jobs.KindOf(err) != jobs.Exhausted || !amounts.MatchString(err.Error()) {
				t.Errorf("%s: error %v", script, err)
			}
			expect(t, p, program(), shell("echo fits"), "fits\n")
		}
	})
}

func TestUnitIsNotBlamedForADiskThatOthersFill(t *testing.T) {
	onSmallDisk(t, func(t *testing.T, dir string) {
		p := newPool(t, executor.Options{Scratch: dir, Environments: t.TempDir()})
		check := func(when string, err error) {
			if errors.Is(err, executor.ErrScratchFull) || jobs.KindOf(err) != jobs.Exhausted {
				t.Errorf("disk filled %s: error %v", when, err)
			}
		}
		_, err := p.Run(t.Context(), packagedProgram(t, "head -c 100M /dev/zero >/tmp/large"), command("tool"))
		check("by the installer", err)

		fill := sync.OnceFunc(func() { must(t, os.WriteFile(filepath.Join(dir, "owner"), make([]byte, 38<<20+512<<10), 0o600)) })
		u := shell(`head -c 1M /dev/zero >small; echo; sleep 600`)
		u.Output = func([]byte, bool) { fill() }
		_, err = p.Run(t.Context(), program(), u)
		check("during the unit", err)

		must(t, os.WriteFile(filepath.Join(dir, "more"), make([]byte, 1<<20), 0o600))
		_, err = p.Run(t.Context(), program(), command("true"))
		check("before the unit", err)
	})
}
