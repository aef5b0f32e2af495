package rlibrary

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"idlegrid/jobs/testenv"
)

func folderWith(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		name = filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestInstalledAsksR(t *testing.T) {
	if _, err := exec.LookPath("Rscript"); err != nil {
		testenv.Missing(t, "no Rscript")
	}
	t.Setenv("R_LIBS", folderWith(t, map[string]string{
		"aa/DESCRIPTION": "Package: aa\r\nVersion: 1.5-3\r\nTitle: a\r\n Version: 9\r\nRepository: CRAN\r\nbiocViews:\r\n",
		"bb/DESCRIPTION": "Package: bb\nVersion: 1.0\nbiocViews: Genetics\n",
		"cc/DESCRIPTION": "Package: cc\nVersion: 1.0\n",
		"dd/DESCRIPTION": "Package: dd\nVersion: 1.0\n",
	}))
	t.Chdir(folderWith(t, map[string]string{
		".Rprofile": "stop('the profile ran')\n", ".Renviron": "R_LIBS=none\n",
		"renv.lock": `{"Packages": {"dd": {"Version": "2.0", "Source": "GitHub", "Requirements": []}}}`,
	}))
	got, err := Installed(t.Context(), ".", []string{"aa", "bb", "cc", "dd", "absent"})
	want := map[string]Package{"aa": {"1.5_3", ""}, "bb": {"1.0", "Bioconductor"}, "cc": {"1.0", "a local build"}, "dd": {"2.0", "GitHub"}}
	if err != nil || got.Version == "" || !maps.Equal(got.Packages, want) {
		t.Errorf("got %v, %v", got, err)
	}
	t.Setenv("R_PROFILE_USER", filepath.Join(folderWith(t, map[string]string{"profile": "stop('broken')\n"}), "profile"))
	if _, err := Installed(t.Context(), ".", nil); err == nil || !strings.Contains(err.Error(), "broken") {
		t.Errorf("with a broken R: %v", err)
	}
}

func TestInstalledWithoutR(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	if got, err := Installed(t.Context(), t.TempDir(), nil); got != nil || err != nil {
		t.Errorf("without a lock: %v, %v", got, err)
	}
	lock := `{"R": {"Version": "4.3.1"}, "Packages": {"aa": {"Version": "1|2", "Source": "Repository", "Repository": "RSPM"}}}`
	got, err := Installed(t.Context(), folderWith(t, map[string]string{"renv.lock": lock}), []string{"aa"})
	if err != nil || got.Version != "4.3.1" || !maps.Equal(got.Packages, map[string]Package{"aa": {}}) {
		t.Errorf("with a lock: %v, %v", got, err)
	}
	if _, err := Installed(t.Context(), folderWith(t, map[string]string{"renv.lock": "{"}), nil); err == nil {
		t.Error("a malformed lock was accepted")
	}
}

func TestOversizedLockIsRefused(t *testing.T) {
	name := filepath.Join(t.TempDir(), "renv.lock")
	if err := os.WriteFile(name, []byte("{}"+strings.Repeat(" ", maxLockBytes)), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := readLock(name); err == nil || !strings.Contains(err.Error(), "16 MiB") {
		t.Errorf("got %v", err)
	}
}
