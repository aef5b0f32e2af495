package ctl_test

import (
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/fstest"

	"idlegrid/jobs/testenv"
)

// TestOrdinaryLinesDoNotStop runs model-written lines with standard tools in a desktop's locale and time zone, twice in one folder. Each
// must print what a direct run prints.
func TestOrdinaryLinesDoNotStop(t *testing.T) {
	const maxStopped, desktop = 1, "unset LC_ALL; export LANG=en_US.UTF-8 TZ=America/Chicago; "
	testenv.Nightly(t)
	notShort(t)
	for _, probe := range []string{"locale -a | grep -i en_US.utf", "zip -v", "xz --version", "gridctl parallel --local true ::: 1"} {
		if _, stderr, code := runAsAnalyst(t, t.TempDir(), probe); code != 0 {
			testenv.Missing(t, "%s failed (.ci/run lists Debian's packages): %s", probe, stderr)
		}
	}
	lines, err := os.ReadFile(filepath.Join("testdata", "unsent", "ordinary.txt"))
	if err != nil {
		t.Fatal(err)
	}
	project := &unsentCase{files: fstest.MapFS{}}
	project.add(readUnsentArchive(t, "project")...)
	var stopped atomic.Int32
	t.Run("lines", func(t *testing.T) {
		for line := range strings.Lines(string(lines)) {
			t.Run(strings.Fields(line)[0], func(t *testing.T) {
				t.Parallel()
				direct := strings.NewReplacer("{}", "$f", "{.}", "${f%.*}", "{/}", "${f##*/}").Replace(line)
				want := mustRunAsAnalyst(t, project.newProject(t), desktop+"for f in data/*.csv; do "+direct+"done")
				dir, quoted := project.newProject(t), "'"+strings.ReplaceAll(strings.TrimSpace(line), "'", `'\''`)+"'"
				for range 2 {
					got, stderr, code := runAsAnalyst(t, dir, desktop+"GRID_SEND_FOLDER=false gridctl parallel --local --replace "+quoted+" ::: data/*.csv")
					if strings.Contains(stderr, "the results may be wrong") {
						stopped.Add(1)
						t.Logf("FALSE ALARM: %s%s", line, stderr)
						return
					} else if code != 0 || got != want {
						t.Fatalf("%sexit code %d\ndirect:\n%s\ngridctl:\n%s\n%s", line, code, want, got, stderr)
					}
				}
			})
		}
	})
	if t.Logf("%d lines stopped", stopped.Load()); stopped.Load() > maxStopped {
		t.Errorf("at most %d may stop", maxStopped)
	}
}

func TestAJobWithALocaleReportsItsErrorsInEnglish(t *testing.T) {
	testenv.Slow(t)
	notShort(t)
	if _, stderr, code := runAsAnalyst(t, t.TempDir(), "locale -a | grep -i de_DE.utf; gridctl parallel --local true ::: 1"); code != 0 {
		testenv.Missing(t, "no German locale (.ci/run lists Debian's packages), or no sandbox: %s", stderr)
	}
	const script = `touch k1.dat; gridctl parallel --local --env LC_ALL=de_DE.UTF-8 'n={}; cat k$n.dat | wc -l; printenv LANGUAGE >&2' ::: 1`
	if _, stderr, code := runAsAnalyst(t, t.TempDir(), script); code != 1 || !strings.Contains(stderr, "\nen\n") || !strings.Contains(stderr, "missing:k1.dat") {
		t.Errorf("exit code %d\n%s", code, stderr)
	}
}
