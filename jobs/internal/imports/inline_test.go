package imports

import (
	"slices"
	"testing"
)

func getenv(name string) string { return map[string]string{"MODULE": "a"}[name] }

func TestInlineOfShell(t *testing.T) {
	for script, want := range map[string][]Inline{
		"python -m a -c b | sort":            {{Module: "a"}},
		"python3 -um a; x=$(python -mb)":     {{Module: "a"}, {Module: "b"}},
		"timeout 5 python -W ignore -m a":    {{Module: "a"}},
		`python -m "models.$MODULE"`:         {{Module: "models.a"}},
		"python -m a$i":                      {{Module: "a?"}},
		`python -c "print(\"x\")" > out`:     {{Code: `print("x")`}},
		"python -c 'import a'\nif ( fi":      {{Code: "import a"}},
		"python -m a; cd sub && python -m b": {{Module: "a"}},
		"taskset 1 python -m a -C":           {{Module: "a"}},
		"env -C sub python -m a":             nil,
		"python tool -m a":                   nil,
		"grep python -c 'import a'":          nil,
		"python fit.py -m a":                 nil,
		"echo python -m a # ; python -m b":   nil,
		"grep -c 'import a' copy; x=python":  nil,
	} {
		if got := InlineOfShell(script, getenv); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", script, got, want)
		}
	}
}

func FuzzInlineOfShell(f *testing.F) {
	f.Add(`for i in 1 2; do python -c "import ${MODULE}; f($i)" | python -ma; done`)
	f.Fuzz(func(t *testing.T, script string) {
		got := InlineOfShell("python -m first\ntrue\n"+script, getenv)
		if len(got) == 0 || got[0].Module != "first" {
			t.Errorf("later text hides the first command: %q", got)
		}
	})
}
