package unsent

import "testing"

func TestPathsThatWorkOnlyOnWindows(t *testing.T) {
	j := Job{Dir: newFolder(t, "data/may.csv data/test.csv old/MAY.CSV out/x"), Shared: []string{"data/may.csv", "data/test.csv", "old/MAY.CSV", "out/x"}}
	for code, want := range map[string]string{
		`glob(r"data\*.csv")`:                         `data\*.csv`,
		`open("data\\may.csv")`:                       `data\may.csv`,
		`open(f"out\\{name}.png", "w")`:               `out\*.png`,
		`open("out\\" + name, "w")`:                   `out\`,
		`glob(folder + "\\*.csv")`:                    `\*.csv`,
		`glob(rf"{folder}\*.txt")`:                    `*\*.txt`,
		`glob("old/*.csv")`:                           `old/*.csv`,
		`glob("data/*.csv"); glob("old/*.CSV")`:       "",
		`print("data\n", "out\nTotal", f"{a}\t{b}")`:  "",
		`re.split(r"data\.csv|\d+"); r"data\."; "\\"`: "",
		`r"data\d+"; r".*\.csv"; r"\*"; r"\\host\a"`:  "",
	} {
		j.Scripts, j.IgnoresCase, j.RunsOnLinux = []Script{{"a.py", code}}, true, true
		if got := find(j, nil); got != want {
			t.Errorf("%s: found %q, want %q", code, got, want)
		}
		if j.RunsOnLinux = false; find(j, nil) != "" {
			t.Errorf("%s: found %q in a job for Windows PCs", code, find(j, nil))
		}
	}
}

func TestBackslashesThatResembleEscapes(t *testing.T) {
	j := Job{Dir: newFolder(t, "run1.csv t1/a.csv"), Shared: []string{"run1.csv", "t1/a.csv"}, RunsOnLinux: true}
	for _, script := range []Script{
		{"a.py", `os.walk(x + f"\\t{i}")`},
		{"a.py", `os.walk(x + rf"\t{i}")`},
		{"a.py", `os.listdir(x + r"\t%d" % i)`},
		{"a.pl", `open(F, $x . sprintf('\run%d.csv', $i))`}, // Perl has no escapes in single quotes.
	} {
		j.Scripts = []Script{script}
		if find(j, nil) == "" {
			t.Errorf("%s: found nothing", script.Text)
		}
	}
}

func TestNamesThatAScriptMayAppendToItsArguments(t *testing.T) {
	j := Job{Dir: newFolder(t, "sub/data/a.csv unsent/b.txt"), Shared: []string{"sub/data/a.csv"}, IgnoresCase: true, RunsOnLinux: true, GetsPaths: true}
	for code, want := range map[string]string{
		`x.glob('*.CSV')`:                       "*.CSV",
		`findall('\\d*.csv', x)`:                "",
		`glob(x + '\\s*')`:                      `\s*`, // It matches the folder sub.
		`x + '\\a*.csv'`:                        `\a*.csv`,
		`x / 'A.csv'`:                           "A.csv",
		`x / 'DATA/*'`:                          "DATA/*",
		`x + '\\data\\a.csv'`:                   `\data\a.csv`,
		`glob('data\\[a-c].csv')`:               `data\[a-c].csv`,
		`glob('unsent\\[a-c].txt')`:             `unsent\[a-c].txt unsent/[a-c].txt?`,
		`x.glob('*.csv'); 'data/*.csv'; 'Data'`: "",
		`'data\\d+'; '\\d*'; '.*\\.csv'; '\\alpha'; x.replace('\\', '/')`: "",
	} {
		j.Scripts = []Script{{"f", code}}
		if got := find(j, nil); got != want {
			t.Errorf("%s: found %q, want %q", code, got, want)
		}
	}
}
