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
