package environment

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/notice"
)

func TestClosest(t *testing.T) {
	for own, want := range map[string]string{
		"numpy=1.26.4 geo":    "[numpy==1.26.4 geo] [] [geo numpy]",
		"numpy=1.26.1":        "[numpy=1.26] [] [numpy]",
		"numpy=1.5_3 geo=9.1": "[numpy=1 geo] [] [geo numpy]",
		"python=3.11.1 a=1":   "[python=3.11] [a] [python]",
		"a vc14_runtime=14":   "[] [a] []",
		"python=3.9.1":        "cannot install python=3.9",
	} {
		t.Run(own, func(t *testing.T) {
			f := newFixture(t)
			f.LockFile = ""
			var preferred []Preferred
			for p := range strings.FieldsSeq(own) {
				name, version, _ := strings.Cut(p, "=")
				preferred = append(preferred, Preferred{Name: name, Version: version})
			}
			for range 2 {
				m, err := Closest(t.Context(), f.Request, preferred, f.Options)
				if got := fmt.Sprint(m.Specs, m.Lacking, m.Set.Requested, err); !strings.Contains(got, want) {
					t.Errorf("got %s, want %s", got, want)
				}
				t.Setenv("PATH", "") // The repetition needs no solver.
			}
		})
	}
}

func TestOrderOfLoosening(t *testing.T) {
	c := parseConflict("├─ r-base ==4.2.2 is requested and can be installed;\n└─ r-a ==2 is not installable")
	var all candidates
	for _, p := range []Preferred{{Name: "r-base", Version: "4.2.2"}, {Name: "r-a", Version: "2"}, {"b", "1", "*mkl", "bioconda"}} {
		all = append(all, &candidate{p.Name, p.specs()})
	}
	for _, want := range []string{"r-base=4.2 r-a==2", "r-base=4 r-a==2", "r-base r-a==2", "r-base r-a=2", "r-base r-a", "r-base"} {
		if !all.loosen(c) || strings.Join(all.current().Specs, " ") != want+" bioconda::b=1=*mkl" {
			t.Fatalf("got %v, want %s", all.current(), want)
		}
	}
	if all.loosen(c) {
		t.Errorf("it also gave up R, or an unrelated package: %v", all.current())
	}
}

func TestCachedFailuresAreRetried(t *testing.T) {
	for name, change := range map[string]func(f *fixture, entry string) error{
		"after a day": func(_ *fixture, entry string) error {
			return os.Chtimes(entry, time.Time{}, time.Now().Add(-25*time.Hour))
		},
		"if damaged":       func(_ *fixture, entry string) error { return os.Truncate(entry, 5) },
		"for a listed one": func(f *fixture, _ string) error { f.CacheAttempts = false; return nil },
	} {
		f := newFixture(t, "nothing")
		f.CacheAttempts = true
		f.fails(t, jobs.Invalid, "nothing")
		f.fails(t, jobs.Invalid, "nothing")
		entries, _ := filepath.Glob(filepath.Join(f.Cache, "solutions", "*"))
		for _, entry := range entries {
			if err := change(f, entry); err != nil {
				t.Fatal(err)
			}
		}
		if f.fails(t, jobs.Invalid, "nothing"); strings.Count(f.log, "solving") != 2 {
			t.Errorf("%s: %s", name, f.log)
		}
	}
}

func TestOtherVersionsOnAnotherPlatform(t *testing.T) {
	var got string
	r := resolver{Options: Options{Notify: notice.AsText(func(message string) { got += message })}}
	r.reportOtherVersions([]Set{
		{Platform: "linux-64", Versions: map[string]string{"a": "1", "b": "1", "c": "1"}},
		{Platform: "win-64", Versions: map[string]string{"a": "1", "b": "2", "c": "2"}, Requested: []string{"a", "b"}},
	})
	if want := "win-64 has other versions than linux-64: b 2"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
