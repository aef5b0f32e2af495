package pypi

import (
	"strings"
	"testing"
)

func mustParse(t *testing.T, text string) Requirement {
	t.Helper()
	r, err := Parse(text)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return r
}

func TestCondaSpec(t *testing.T) {
	for text, want := range map[string]string{
		"NumPy":                           "numpy",
		"numpy == 1.26":                   "numpy ==1.26",
		"numpy==1.26.*":                   "numpy 1.26.*",
		"numpy===v1.26.4":                 "numpy ==1.26.4",
		"numpy (>=1.2, !=1.5.*, <2,)":     "numpy >=1.2,!=1.5.*,<2",
		"numpy~=1.26":                     "numpy >=1.26,1.*",
		"numpy~=1.26.4.post1":             "numpy >=1.26.4.post1,1.26.*",
		"numpy>=2.0.0-RC1":                "numpy >=2.0.0rc1",
		"dask[array, x]>1; os_name=='nt'": "dask >1",
		"torch==2.3.1+cpu":                "pytorch ==2.3.1",
		"opencv_python==4.10.0.84":        "opencv ==4.10.0",
	} {
		r := mustParse(t, text)
		if got := r.CondaSpec(r.CondaNames()[0]); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
	if got := strings.Join(mustParse(t, "Zope_Event").CondaNames(), " "); got != "zope_event zope-event zope.event" {
		t.Errorf("the spellings are %s", got)
	}
}

func TestAllows(t *testing.T) {
	r := mustParse(t, "tool~=1.4,!=1.6")
	for version, want := range map[string]bool{"1.4": true, "1.10.2": true, "1.6.0": false, "2.0": false, "": false, "9e": false} {
		if r.Allows(version) != want {
			t.Errorf("%q: want %v", version, want)
		}
	}
	if unlimited := mustParse(t, "tool"); !unlimited.Allows("9e") || unlimited.Allows("") {
		t.Error("a requirement without limits must allow every version that is present")
	}
}

func TestMarkers(t *testing.T) {
	linux, windows := Target{"linux-64", "3.9.18"}, Target{"win-64", "3.12.4"}
	for marker, want := range map[string][2]bool{
		`python_version < "3.10"`:                                       {true, false},
		`'3.10' <= python_version`:                                      {false, true},
		`python_full_version == '3.12.*'`:                               {false, true},
		`python_version~="3.9"`:                                         {true, true},
		`sys.platform == "win32"`:                                       {false, true},
		`"linux" not in sys_platform`:                                   {false, true},
		`platform_machine in "AMD64 arm64"`:                             {false, true},
		`platform_system != "Windows" and platform_machine == "x86_64"`: {true, false},
		`os_name == "nt" or os_name == "posix" and extra == "a"`:        {false, true},
		`(os_name == "nt" or os_name == "posix") and extra == "a"`:      {false, false},
	} {
		r := mustParse(t, "tool;"+marker)
		if got := [2]bool{r.AppliesTo(linux), r.AppliesTo(windows)}; got != want {
			t.Errorf("%s: got %v, want %v", marker, got, want)
		}
	}
}

func TestParseErrors(t *testing.T) {
	for text, want := range map[string]string{
		"numpy 1.26":                     "one project name",
		"numpy[":                         "one project name",
		"numpy==latest":                  "not followed by a version",
		"numpy>=1 <2":                    "commas separate",
		"numpy~=1":                       "not a valid version limit",
		"numpy>=1.*":                     "not a valid version limit",
		"a; python_version < 3.9":        "quoted value",
		"a; python_version":              "lacks an operator",
		"a; (os_name == 'nt'":            "closing parenthesis",
		"a; os_name == 'nt' && 'a'=='a'": `"and" or "or"`,
		"a;" + strings.Repeat("(", 1e4):  "longer than",
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40s: got %v, want %q", text, err, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(`Tool[a,b] (~=1.2rc1, !=1.5.*); python_version >= "3.9" and ('x' not in os_name or python_full_version == "3.12.*")`, "1!1.2.post3")
	f.Add("opencv-python==4.1.0.2+cpu,>1.dev0", "4.1")
	f.Fuzz(func(t *testing.T, text, version string) {
		r, err := Parse(text)
		if err != nil {
			return
		}
		r.Allows(version)
		r.AppliesTo(Target{"linux-64", version})
		// The spec becomes an argument of micromamba, so it must never look like an option, a path or a channel.
		if spec := r.CondaSpec(r.CondaNames()[0]); spec[0] == '-' || strings.ContainsAny(spec, "/\\:[\n") {
			t.Fatalf("the spec is %q", spec)
		}
	})
}
