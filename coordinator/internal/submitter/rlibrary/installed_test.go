package rlibrary

import (
	"maps"
	"os"
	"os/exec"
	"path"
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

func needR(t *testing.T) {
	t.Helper()
	if _, err := exec.LookPath("Rscript"); err != nil {
		testenv.Missing(t, "no Rscript")
	}
}

func TestInstalledAsksR(t *testing.T) {
	needR(t)
	library := folderWith(t, map[string]string{
		"aa/DESCRIPTION": "Package: aa\r\nVersion: 1.5-3\r\nTitle: a\r\n Version: 9\r\nRepository: CRAN\r\nbiocViews:\r\n",
		"bb/DESCRIPTION": "Package: bb\nVersion: 1.0\nDepends: R (>= 3.5), stats\nImports: aa (>=\n  1.0),\n\tcc, bb\nbiocViews: Genetics\n",
		"cc/DESCRIPTION": "Package: cc\nVersion: 1.0\n",
	})
	t.Setenv("R_LIBS", library)
	got, err := Installed(t.Context(), Project{Dir: t.TempDir()}, []string{"bb", "absent"})
	library = filepath.ToSlash(library)
	want := map[string]Package{"aa": {"1.5_3", "", library}, "bb": {"1.0", "Bioconductor", library}, "cc": {"1.0", LocalBuild, library}}
	if err != nil || got.Version == "" || !maps.Equal(got.Packages, want) {
		t.Errorf("got %v, %v", got, err)
	}
	got, err = Installed(t.Context(), Project{Dir: folderWith(t, map[string]string{LockFile: "<<<<<<< HEAD"})}, []string{"bb"})
	if err == nil || got == nil || !maps.Equal(got.Packages, want) {
		t.Errorf("with a malformed lock file: %v, %v", got, err)
	}
	t.Setenv("R_PROFILE_USER", filepath.Join(folderWith(t, map[string]string{"profile": "stop('broken')\n"}), "profile"))
	if _, err := Installed(t.Context(), Project{Dir: "."}, nil); err == nil || !strings.Contains(err.Error(), "broken") {
		t.Errorf("with a broken R: %v", err)
	}
}

func TestInstalledFindsTheLibraryThatRscriptUses(t *testing.T) {
	needR(t)
	release := func(version string) string { return "Package: aa\nRepository: CRAN\nVersion: " + version }
	t.Setenv("R_LIBS", "relative"+string(filepath.ListSeparator)+folderWith(t, map[string]string{"aa/DESCRIPTION": release("1")}))
	r, err := Project{Dir: "."}.findLibraries(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	const forbidden, renv = "stop('the profile ran')\n", "source(\"renv/activate.R\")\n"
	const userProfile = ".libPaths(c('~/lib', .libPaths()))\n"
	inRenv := "R-" + r.version[:strings.LastIndex(r.version, ".")] + "/" + r.platform + "/aa/DESCRIPTION"
	for name, c := range map[string]struct {
		files          map[string]string
		version, doubt string
	}{
		"only a lock file":        {map[string]string{}, "1", ""},
		"inactive renv":           {map[string]string{".Rprofile": forbidden + "# " + renv, "renv/library/" + inRenv: release("2")}, "1", ""},
		"renv":                    {map[string]string{".Rprofile": forbidden + renv, "renv/library/" + inRenv: release("2")}, "2", ""},
		"renv with a system":      {map[string]string{".Rprofile": "\uFEFF" + renv, "renv/library/linux-debian-bookworm/" + inRenv: release("2")}, "2", ""},
		"renv elsewhere":          {map[string]string{".Rprofile": renv, "renv/library/R-1.0/a/aa/DESCRIPTION": release("2")}, "9", "was not found"},
		".Renviron":               {map[string]string{".Renviron": "R_LIBS=lib\n", "lib/aa/DESCRIPTION": release("3")}, "3", ""},
		"profile's library":       {map[string]string{".Rprofile": forbidden + ".libPaths('lib')\n"}, "1", ".Rprofile chooses"},
		"user's profile":          {map[string]string{".Rprofile": forbidden + "source('~/.Rprofile')", "../home/.Rprofile": userProfile, "../home/lib/aa/DESCRIPTION": release("4")}, "4", ""},
		"replaced profile":        {map[string]string{".Rprofile": forbidden, "../home/.Rprofile": userProfile, "../home/lib/aa/DESCRIPTION": release("4")}, "1", ""},
		"profile for any project": {map[string]string{"../home/.Rprofile": "if (file.exists('a.R')) source('a.R')\n", "a.R": forbidden}, "1", ""},
		"relative library":        {map[string]string{"relative/aa/DESCRIPTION": release("8")}, "8", ""},
		"later relative library":  {map[string]string{".Renviron": "R_LIBS_USER=lib\n", "lib/aa/DESCRIPTION": release("3")}, "1", ""},
		"replaced .Renviron":      {map[string]string{".Renviron": "A=1\n", "../home/.Renviron": "R_LIBS=~/lib\n", "../home/lib/aa/DESCRIPTION": release("4")}, "1", ""},
		"code in .Renviron":       {map[string]string{".Renviron": "R_TESTS=a.R\n", "a.R": forbidden}, "1", ""},
		"--vanilla":               {map[string]string{".Rprofile": renv, "renv/library/" + inRenv: release("2"), ".Renviron": "R_LIBS=lib\n", "lib/aa/DESCRIPTION": release("3")}, "1", ""},
		"renv's profile":          {map[string]string{".Rprofile": renv, "renv/profile": "old\n", "renv/library/" + inRenv: release("2"), "renv/profiles/old/renv/library/" + inRenv: release("5")}, "5", ""},
		"renv's variable":         {map[string]string{".Rprofile": renv, ".Renviron": "RENV_PATHS_LIBRARY=~/r\n", "renv/library/" + inRenv: release("2"), "../home/r/" + inRenv: release("6")}, "6", ""},
		"renv in a package":       {map[string]string{".Rprofile": renv, "../home/R/renv/library/project-0123abcd/" + inRenv: release("7")}, "7", ""},
		"another profile":         {map[string]string{".Renviron": "R_PROFILE=a.R\nR_PROFILE_USER=a.R\n", "a.R": forbidden}, "1", ".Renviron chooses"},
	} {
		c.files[LockFile] = `{"R": {"Version": "3.0.0"}, "Packages": {"aa": {"Version": "9", "Repository": "CRAN"}}}`
		files := map[string]string{}
		for name, text := range c.files {
			files[path.Join("project", name)] = text
		}
		root, isVanilla := folderWith(t, files), name == "--vanilla"
		for _, variable := range []string{"HOME", "R_USER", "R_USER_CACHE_DIR"} {
			t.Setenv(variable, filepath.Join(root, "home"))
		}
		got, err := Installed(t.Context(), Project{filepath.Join(root, "project"), isVanilla, isVanilla}, []string{"aa"})
		if err != nil || got.Version != r.version || got.Packages["aa"].Version != c.version || got.Locked.Packages["aa"].Version != "9" ||
			!strings.Contains(got.Doubt, c.doubt) || (got.Doubt == "") != (c.doubt == "") {
			t.Errorf("%s: got %+v, %v", name, got, err)
		}
	}
}

func TestOrigin(t *testing.T) {
	const cran = "Repository: CRAN\nDate/Publication: 2023-01-25 10:20:08 UTC\n"
	for fields, want := range map[string]string{
		cran + "Packaged: 2023-01-26 01:00:00 UTC; a":  "",
		cran + "Packaged: Tue Jan 24 10:00:00 2023; a": "",
		cran + "RemoteType: standard":                  "",
		cran + "RemoteType: url\nRemoteUrl: https://cran.r-project.org/src/a_1.tar.gz\nPackaged: 2026-01-01": "",
		"Source: Repository\nRepository: P3M":                               "",
		"Priority: recommended":                                             "",
		cran + "Packaged: 2024-05-01 01:00:00 UTC; a":                       "a rebuilt copy of its source",
		cran + "RemoteType: local":                                          "a local folder or file",
		cran + "Source: Cellar":                                             "a local folder or file",
		"Priority: recommended\nRemoteType: local":                          "a local folder or file",
		cran + "RemoteType: url\nRemoteUrl: https://example.org/a_1.tar.gz": "a URL",
		cran + "RemoteType: gitlab":                                         "a Git repository",
		cran + "RemoteType: github":                                         "GitHub",
		"RemoteType: bioc_git2r":                                            "Bioconductor",
		"Repository: office":                                                "a repository other than CRAN",
	} {
		if got := parseDescription(fields).origin(); got != want {
			t.Errorf("%q: got %q, want %q", fields, got, want)
		}
	}
}

func TestInstalledWithoutR(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	if got, err := Installed(t.Context(), Project{Dir: t.TempDir()}, nil); got != nil || err != nil {
		t.Errorf("without a lock: %v, %v", got, err)
	}
	lock := `{"R": {"Version": "4.3.1"}, "Packages": {"aa": {"Version": "1|2", "Source": "Repository", "Repository": "RSPM"}}}`
	got, err := Installed(t.Context(), Project{Dir: folderWith(t, map[string]string{"renv.lock": lock})}, []string{"aa"})
	if err != nil || got.Version != "4.3.1" || !maps.Equal(got.Packages, map[string]Package{"aa": {}}) {
		t.Errorf("with a lock: %v, %v", got, err)
	}
	if _, err := Installed(t.Context(), Project{Dir: folderWith(t, map[string]string{"renv.lock": "{"})}, nil); err == nil {
		t.Error("a malformed lock was accepted")
	}
}

func TestOversizedLockIsRefused(t *testing.T) {
	name := filepath.Join(t.TempDir(), LockFile)
	if err := os.WriteFile(name, []byte("{}"+strings.Repeat(" ", maxProjectFile)), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := readLock(filepath.Dir(name), nil); err == nil || !strings.Contains(err.Error(), "16 MiB") {
		t.Errorf("got %v", err)
	}
}
