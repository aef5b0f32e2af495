package unsent

import (
	"path/filepath"
	"testing"
)

func TestBackslashesThatArePathsOnWindows(t *testing.T) {
	j := Job{Dir: filepath.Join(newFolder(t, "rates.csv job/data/a.csv job/b.csv"), "job"), Shared: []string{"data/a.csv", "b.csv"}, RunsOnLinux: true}
	for _, code := range []string{
		`open("..\\" + "rates.csv")`, `open(f"..\\{x}")`, `glob(r"..\*")`, `os.listdir("..\\")`,
		`glob(x + r"\*")`, `glob(x + r"\*.*")`, `glob(os.getcwd() + "\\*")`, `glob(x + r"\d*")`, `folder = x + "\\data"`,
		`glob(x + "\\" + "*.csv")`, `x.split("\\")[-1]`, `open(x + f"\\{name}")`,
	} {
		j.Scripts = []Script{{"a.py", code}}
		if find(j, nil) == "" {
			t.Errorf("%s: found nothing", code)
		}
	}
}
