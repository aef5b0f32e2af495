package yamlfile

import (
	"strings"
	"testing"
)

func TestValuesAreReadAsWritten(t *testing.T) {
	for text, want := range map[string]string{
		"- a\tb\n- 1\t2":                        "a\tb|1\t2",
		"[\"a\tb\",\t\"\t\", 'c \t d',\te]\t#":  "a\tb|\t|c \t d|e",
		"-\ta\t\tb  c\td\t# x\n-\te\t":          "a\t\tb  c\td|e",
		"- |\r\n  a\tb\r\n  \tc\r\n":            "a\tb\n\tc\n",
		"- \"a\r\n  b\"\r\n":                    "a b",
		`[data\units, 'a\x', "b\\users"] # "\u`: `data\units|a\x|b\users`,
		`["\x41\u00e9\U0001F600"]`:              "Aé😀",
	} {
		body, problem := Parse([]byte(text), "a test")
		if problem != nil {
			t.Errorf("%q: %v", text, problem)
			continue
		}
		var r Reader
		var got []string
		items, _ := r.List(Field{Node: body})
		for _, item := range items {
			value, _ := r.Text(item)
			got = append(got, value)
		}
		if strings.Join(got, "|") != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestInvalidEscapesAreRefused(t *testing.T) {
	for _, value := range []string{`data\units.csv`, `C:\Users\ana\x.csv`, `a\xy`, `a\x`, `\UFFFFFFFF`, `a\data`, `a\\\units`} {
		if _, problem := Parse([]byte("# comment\r\nargs: [\""+value+"\"]"), "a test"); problem == nil || problem.Line != 2 || problem.Hint != backslashHint {
			t.Errorf("%s: got %+v", value, problem)
		}
	}
}

func TestNoBreakSpaceIsNamed(t *testing.T) {
	var r Reader
	body, _ := Parse([]byte("cores:\u00a02"), "a test")
	if r.Entries(Field{Node: body}); !strings.Contains(r.Problems.Error(), "no-break space") {
		t.Errorf("got %v", r.Problems)
	}
}
