package region

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"idlegrid/jobs"
)

func TestNeeds(t *testing.T) {
	for variables, want := range map[string]string{
		"TZ=Etc/UTC LANG=C.utf8 LC_CTYPE=POSIX LC_TERMINAL=iTerm2": "",
		"TZ=Asia/Tokyo LC_ALL=C.UTF-8 LC_COLLATE=de_DE.UTF-8":      "the time zone Asia/Tokyo",
		"TZ=UTC0 LC_COLLATE=de_DE.UTF-8 LC_NUMERIC=de_DE.UTF-8":    "the locale de_DE.UTF-8",
		"TZ=UTC+3 LOCPATH=locales LC_ALL=de_DE.UTF-8":              "the time zone UTC+3",
	} {
		env := map[string]string{}
		for variable := range strings.FieldsSeq(variables) {
			name, value, _ := strings.Cut(variable, "=")
			env[name] = value
		}
		if got, _ := NeedsOf(env).Describe(); got != want {
			t.Errorf("%s: got %q, want %q", variables, got, want)
		}
	}
}

func TestCheckNamesOnlyWhatIsMissing(t *testing.T) {
	own, err := Zone()
	if err != nil {
		t.Fatal(err)
	}
	needs := NeedsOf(map[string]string{"TZ": own})
	if err := needs.Check(); err != nil {
		t.Errorf("this computer lacks its own zone: %v", err)
	}
	needs.Locales = []string{"xx_XX.UTF-8"}
	if err := needs.Check(); !errors.Is(err, ErrMissing) || !strings.HasSuffix(jobs.HintOf(err), "pass --env LC_ALL=C.UTF-8") {
		t.Errorf("an unknown locale: %v, %q", err, jobs.HintOf(err))
	}
	for _, zone := range []string{"Nowhere/Town", "Europe", ":/etc/localtime", "../../../etc/passwd"} {
		if err := (Needs{Zone: zone}).Check(); !errors.Is(err, ErrMissing) || !strings.HasSuffix(jobs.HintOf(err), "pass --env TZ=UTC") {
			t.Errorf("%s: %v, %q", zone, err, jobs.HintOf(err))
		}
	}
}

func TestSameOffsets(t *testing.T) {
	for zone, want := range map[string]bool{
		":Europe/Paris": true, "CET-1CEST,M3.5.0,M10.5.0/3": true, "CET-1": false, "Africa/Lagos": false, "Europe/London": false, "Nowhere": false,
	} {
		if got := haveSameOffsets(zone, "Europe/Berlin", 2025); got != want {
			t.Errorf("%s: got %t", zone, got)
		}
	}
}

func TestZoneInFile(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no files of zones")
	}
	dir := t.TempDir()
	folder, known := filepath.Join(dir, "zoneinfo"), []byte("TZif2 known\nJST-9\n")
	if err := errors.Join(
		os.MkdirAll(folder+"/Asia", 0o700), os.WriteFile(folder+"/Asia/Tokyo", known, 0o600), os.Symlink("zoneinfo/Asia/Tokyo", dir+"/link"),
		os.WriteFile(dir+"/copy", known, 0o600), os.WriteFile(dir+"/outdated", []byte("TZif2 other\nKST-9\n"), 0o600), os.WriteFile(dir+"/empty", nil, 0o600),
	); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"link": "Asia/Tokyo", "copy": "Asia/Tokyo", "outdated": "KST-9", "absent": "UTC", "empty": ""} {
		if got, err := zoneInFile(filepath.Join(dir, name), folder); got != want || (err != nil) != (want == "") {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}

func TestUnitZone(t *testing.T) {
	want := map[string]string{"Etc/UTC": "Etc/UTC", "Asia/Tokyo": "Asia/Tokyo"}
	if runtime.GOOS == "windows" {
		want = map[string]string{"Etc/UTC": "UTC", "<+0123>-1:23": "<+0123>-1:23"}
		if own, err := systemZone(); err != nil {
			t.Fatal(err)
		} else if !IsUTC(own) {
			want[own] = ""
		}
	}
	for zone, want := range want {
		if got := UnitZone(zone); got != want {
			t.Errorf("%s in %s: got %q, want %q", zone, time.Local, got, want)
		}
	}
}
