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

func TestNotebookCode(t *testing.T) {
	const cells = `{"cells" : [{"cell_type": "markdown", "source": "import prose"}, {"cell_type": "code", "source": ["%time f()\n", "import a"]},
		{"source": "from b import c", "cell_type": "code", "outputs": [{"text": "import printed"}]}`
	for text, want := range map[string]string{
		cells + `]}`: "%time f()\nimport a\nfrom b import c\n", cells + `, {"cell_type": "co`: "%time f()\nimport a\nfrom b import c\n", "": "", `{"cells": 1}`: "",
	} {
		if got := NotebookCode(text); got != want {
			t.Errorf("%s: got %v, want %v", text, got, want)
		}
	}
}
