package parallel

import (
	"strings"
	"testing"
)

func TestOptionsArrangeTheValues(t *testing.T) {
	inProject(t)
	const table = "site,rate\nnorth,1\nsouth, 2\n"
	named := Options{Colsep: ",", Header: ":"}
	for _, c := range []struct {
		line, stdin    string
		options        Options
		commands, note string
	}{
		{"e {rate} {site}", table, named, "e 1 north; e 2 south", ""},
		{"e {Site} {rate}", table, named, "e {Site} 1; e {Site} 2", `{Site} is passed as it is, because the header's names are "site, rate"`},
		{"e {site}", "site;rate\na;1\n", named, "e {site} 'a;1'", `{site} is passed as it is, because the header's names are "site;rate"`},
		{"awk {print} {site} ${rate_}", table, named, "awk {print} north ${rate_}; awk {print} south ${rate_}", ""},
		{"e {2}", "a,b\n\n", Options{Colsep: ","}, "e b; e ", `line 2 of standard input is passed as it is: ""`},
		{"e {2}", "a,b \n\n", Options{Colsep: ",", SkipEmpty: true}, "e b", ""},
		{"e {1}", "\"a,b\"\n", Options{Colsep: ","}, `e '"a'`, `--colsep ignores quotes, so one value is "a; a job.yaml with units: {table: FILE} reads CSV`},
		{"e", "h\na\n", Options{SkipFirstLine: true}, "e a", ""},
		{"e", "a b\x00c\x00", Options{Delimiter: "\x00"}, "e 'a b'; e c", ""},
		{"e ::: a b c", "", Options{PerUnit: 2}, "e a b; e c", ""},
		{"e {#} ::: a b", "", Options{NoValues: true}, "e 1; e 2", ""},
		{"e ::: a b c :::+ 1 2", "", Options{}, "e a 1; e b 2", ""},
		{"e ::: a b c ::: 1 2", "", Options{Link: true}, "e a 1; e b 2; e c 1", ""},
		{"e @.x ::: a", "", Options{Placeholder: "@"}, "e a.x", ""},
		{"e a;b {} ::: c", "", Options{Quote: true}, "e 'a;b' c", ""},
		{"e ::: x", "", Options{ArgFiles: []string{"list.txt"}}, "e one x; e 'two words' x", ""},
	} {
		j, err := Translate(strings.Fields(c.line), strings.NewReader(c.stdin), c.options)
		if err != nil {
			t.Errorf("%s: %v", c.line, err)
			continue
		}
		var commands []string
		for unit := range j.values.Units() {
			commands = append(commands, j.Commands().Command(unit))
		}
		if got, notes := strings.Join(commands, "; "), strings.Join(j.Warnings, "\n"); got != c.commands || notes != c.note {
			t.Errorf("%s with %+v: got %q and the notes %q", c.line, c.options, got, notes)
		}
	}
}

func TestPipeOptionsBecomeKeysOfSplit(t *testing.T) {
	inProject(t)
	for _, c := range []struct {
		options Options
		want    string
		noted   bool
	}{
		{Options{PipedFile: "in"}, "  split: \"in\"\n  header: 0\n  block: \"1048576B\"\n", false},
		{Options{PipedFile: "in", Block: "1.5k", Header: ":"}, "  split: \"in\"\n  header: 1\n  block: \"1500B\"\n", true},
		{Options{PipePart: true, ArgFiles: []string{"a"}, Block: "2K"}, "  split: \"a\"\n  header: 0\n  block: \"2048B\"\n", true},
		{Options{PipePart: true, ArgFiles: []string{"a"}, PerUnit: 3, Header: "2"}, "  split: \"a\"\n  header: 2\n  records: 3\n", false},
	} {
		j, err := Translate([]string{"e"}, nil, c.options)
		must(t, err)
		if _, units, _ := strings.Cut(yamlOf(t, j), "units:\n"); units != c.want || (len(j.Notes) > 0) != c.noted {
			t.Errorf("%+v: got %q and the notes %q", c.options, units, j.Notes)
		}
	}
}
