package calls

import (
	"slices"
	"strings"
	"testing"
)

func TestArgumentsThatMayBeRead(t *testing.T) {
	for line, want := range map[string]string{
		"python fit.py --config=a.ini hr": "fit.py a.ini hr",
		"grep hr a b":                     "a b",
		"/usr/bin/grep -A 3 -iw hr a":     "a",
		"grep a -rne hr b":                "a b",
		"grep -ehr a":                     "a",
		"grep -vfwords a":                 "words a",
		"grep --file words a":             "words a",
		"grep -- -e a":                    "a",
		"grep -r --exclude=.env --exclude-dir private x a":          "a",
		"grep --exclude-from list --ignore-case x a":                "list a",
		"grep -r --include *.csv x a":                               "a",
		"grep -r --include *.csv x .":                               "*.csv .",
		"sed -i.before hr a":                                        "a",
		"sed -nf script a":                                          "script a",
		"awk -F * -v t=table hr a":                                  "t=table a",
		"jq -r --arg a hr --slurpfile b table .env a":               "table a",
		"jq -rf filter a":                                           "filter a",
		"tar czf t --exclude *.key --exclude=b.csv --exclude-vcs a": "czf t a",
		"zip -r z a -x b c -i d":                                    "z a d",
		"find a -name *.key -type f -exec grep hr b ;":              "a grep b ;",
		"find . -name *.csv":                                        ". *.csv",
		"find . -name *.key -prune":                                 ".",
		"env A=1 timeout -s KILL 5 grep hr a":                       "A=1 timeout KILL 5 grep a",
		"nice tool echo a":                                          "tool echo a",
		"test a = hr -o -f b":                                       "b",
		"cut -d * -f 1 a":                                           "a",
		"tr -d *":                                                   "",
		"echo -n hr":                                                "",
		"mkdir -p out":                                              "",
		"tool --exclude .env --exclude private --ignore=*.key":      ".env? private?",
		"tool --ignore --config=a.ini":                              "a.ini",
		"tool --exclude outliers.txt":                               "outliers.txt?",
	} {
		var got []string
		for _, a := range Classify(strings.Fields(line))[1:] {
			if a.Role == Ambiguous {
				a.Value += "?"
			}
			if a.Role.MayBeRead() && !strings.HasPrefix(a.Value, "-") {
				got = append(got, a.Value)
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

func TestSearchesCurrentFolder(t *testing.T) {
	for line, want := range map[string]bool{
		"grep -ri x": true, "nice grep -r x ./": true, "find -name x": true,
		"grep x": false, "grep -r . data": false, "xargs grep -r x": false, "find data -name x": false,
	} {
		if got := slices.ContainsFunc(Read(line, 0).Commands, func(c Command) bool { return c.SearchesCurrentFolder }); got != want {
			t.Errorf("%s: got %t", line, got)
		}
	}
}

func TestUnquote(t *testing.T) {
	for source, want := range map[string]struct {
		text   string
		isGlob bool
	}{`a\ b\*`: {"a b*", false}, `"a\b\"*"'?'`: {`a\b"*?`, false}, `"$d"/[ab]`: {Unknown + "/[ab]", true}} {
		if a := Read("x "+source, 0).Commands[0].Arguments[1]; a.Word != want.text || a.IsGlob != want.isGlob {
			t.Errorf("%s: got %+v", source, a)
		}
	}
}

func FuzzClassify(f *testing.F) {
	for _, line := range []string{"env jq --arg a", "find -exec zip -x", "[ a =", "grep -rne"} {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, line string) {
		words := strings.Split(line, " ")
		arguments := Classify(words)
		if len(arguments) != len(words) {
			t.Fatalf("%d arguments for %d words", len(arguments), len(words))
		}
		for i, a := range arguments {
			if !strings.HasSuffix(words[i], a.Value) || a.Role == selection {
				t.Errorf("%q became %+v", words[i], a)
			}
		}
	})
}
