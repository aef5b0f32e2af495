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

func TestBackslashesInFormatStrings(t *testing.T) {
	sent := []string{"notes.txt", "t1/a.csv", "results/b.csv"}
	j := Job{Dir: newFolder(t, "notes.txt t1/a.csv results/b.csv"), Shared: sent, RunsOnLinux: true}
	for code, want := range map[string]string{
		`print(f"\n{x}", f"\t{x}", f"\n{a}.{b}")`:    "",
		`print("\n%s" % x, "\n{}\t{}".format(a, b))`: "",
		`print(f"\r{i}/{n}")`:                        "",
		`os.walk(x + f"\\t{i}")`:                     `\t*`,
		`os.walk(x + rf"\t{i}")`:                     `\t*`,
		`os.listdir(x + "\\t%d" % i)`:                `\t*`,
		`glob($x . '\t*')`:                           `\t*`, // Perl has no escapes in single quotes.
	} {
		j.Scripts = []Script{{"a.py", code}}
		if got := find(j, nil); got != want {
			t.Errorf("%s: found %q, want %q", code, got, want)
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
