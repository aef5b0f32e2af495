package imports

import (
	"reflect"
	"testing"
)

func TestNotebookReferences(t *testing.T) {
	const cells = `{"cells" : [{"cell_type": "markdown", "source": "import prose"}, {"cell_type": "code", "source": ["%time f()\n", "import a"]},
		{"source": "from b import c", "cell_type": "code", "outputs": [{"text": "import printed"}]}`
	for text, code := range map[string]string{
		cells + `]}`: "import a\nfrom b import c", cells + `, {"cell_type": "co`: "import a\nfrom b import c", "": "", `{"cells": 1}`: "",
	} {
		if got, want := notebookReferences(text), pythonReferences(code); !reflect.DeepEqual(got.imports, want.imports) {
			t.Errorf("%s: got %v, want %v", text, got, want)
		}
	}
}
