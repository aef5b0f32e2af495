package calls

import "testing"

func TestNotebooksThatRun(t *testing.T) {
	for command, want := range map[string]string{
		"papermill a.ipynb b.ipynb -p n 1":                     "a.ipynb",
		"cd sub; nice python -m papermill a.ipynb b.ipynb":     "sub/a.ipynb",
		"jupyter nbconvert --output b.ipynb --execute a.ipynb": "a.ipynb",
		"jupyter execute a.ipynb b.ipynb --output=c.ipynb":     "a.ipynbb.ipynb",
		"jupyter nbconvert --to html a.ipynb":                  "",
		"black a.ipynb":                                        "",
	} {
		var got string
		for _, c := range Follow(Job{Words: []string{"sh", "-c", command}, Units: 1, Values: func(uint64) []string { return nil }, IsFile: IsNotebook}).Calls {
			got += c.Script
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", command, got, want)
		}
	}
}
