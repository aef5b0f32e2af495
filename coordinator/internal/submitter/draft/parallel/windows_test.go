package parallel

import (
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"golang.org/x/text/encoding/charmap"

	"idlegrid/coordinator/internal/submitter/draft/sent"
)

var cmdExe = Caller{WindowsDir: `C:\My Work`, Shell: "cmd"}

func inWindowsProject(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, os.CopyFS(".", fstest.MapFS{
		"scripts/mean.py": {}, "data/a.csv": {}, "data/B.CSV": {}, "data/.c.csv": {}, "old (2)/März.txt": {}, "out/x": {}, "conf/token.json": {},
		"year=1/a": {}, "lists/a.txt": {Data: []byte("C:\\My Work\\data\\a.csv\r\n*.csv\r\n")},
	}))
}

func commandsOf(j *Job) string {
	var commands []string
	for unit := range j.values.Units() {
		commands = append(commands, j.Commands().Command(unit))
	}
	return strings.Join(commands, " ¦ ")
}

func TestWindowsCommandLines(t *testing.T) {
	inWindowsProject(t)
	t.Setenv("PATH", "") // The user's own programs cause warnings.
	for _, c := range []struct{ line, commands, warning string }{
		{`f¦.\scripts\mean.py¦{}¦:::¦data\*.csv`, `f ./scripts/mean.py data/B.CSV ¦ f ./scripts/mean.py data/a.csv`, ""},
		{`f¦:::¦data/a.*¦data\B.CSV`, `f data/a.csv ¦ f data/B.CSV`, ""},
		{`f¦c:\my work\scripts\mean.py¦:::¦C:\My Work\data\a*`, `f ./scripts/mean.py ./data/a.csv`, "are relative"},
		{`f¦::::¦lists\*.txt`, `f ./data/a.csv ¦ f '*.csv'`, "are relative"},
		{`f¦{}¦--to=out\{/.}.png¦{//}\new.txt¦year=1\a¦:::¦data\a.csv`, `f data/a.csv --to=out/a.png data/new.txt year=1/a`, ""},
		{`f¦old (2)\März.txt¦:::¦1`, `f 'old (2)/März.txt' 1`, ""},
		{`sort data\{} "old (2)\März.txt" | grep data\b > new\{}¦:::¦a.csv`, `sort data/a.csv "old (2)/März.txt" | grep data\\b > new/a.csv`, ""},
		{`:::¦f data\a.csv¦f \d`, `f data/a.csv ¦ f \\d`, ""},
		{`f¦data\*.csv¦:::¦1`, `f data/B.CSV data/a.csv 1`, "pass -q"},
		{`f¦new\{/}¦:::¦data\a.csv`, `f 'new\'a.csv`, "write it with /"},
		{`f¦:::¦data\*.xls`, `f 'data/*.xls'`, "matches no file"},
		{`f¦:::¦D:\data`, `f 'D:\data'`, "outside the current folder"},
		{`f¦data\s{}.csv¦out\t{}¦:::¦1`, `f data/s1.csv out/t1`, ""},
		{`f¦new\{/.}¦:::¦data\a.csv`, `f 'new\'a`, "write it with /"},
		{`cat data\*.csv {} 2>NUL¦:::¦1`, `cat data/*.csv 1 2>/dev/null`, "does not match data/B.CSV"},

		// Text stays text.
		{`f¦(\d+)\s|x¦data\.csv¦CORP\{}¦:::¦name`, `f '(\d+)\s|x' 'data\.csv' 'CORP\'name`, "write it with /"},
		{`f¦:::¦data\d+¦why?¦https://host/a.csv?b`, `f 'data\d+' ¦ f 'why?' ¦ f 'https://host/a.csv?b'`, ""},
		{`grep¦data\a.csv¦:::¦data\a.csv`, `grep 'data\a.csv' data/a.csv`, ""},
		{`grep¦{1}¦{2}¦:::¦d*¦:::¦data\a*`, `grep 'd*' data/a.csv`, ""},
		{`grep¦:::¦d*¦:::¦data\a*`, `grep 'd*' data/a.csv`, ""},
		{`grep¦d*¦:::¦data\a*`, `grep 'd*' data/a.csv`, ""},
		{`printf¦data\tvalue¦:::¦1`, `printf 'data\tvalue' 1`, ""},
		{`f¦:::¦+¦*`, `f + ¦ f '*'`, `write .\*`},
		{`f¦*¦:::¦1`, `f '*' 1`, `write .\*`},
	} {
		j, err := Translate(strings.Split(c.line, "¦"), nil, Options{Caller: cmdExe})
		if err != nil {
			t.Errorf("%s: %v", c.line, err)
			continue
		}
		warnings := strings.Join(j.Warnings, "\n")
		if got := commandsOf(j); got != c.commands || !strings.Contains(warnings, c.warning) || c.warning == "" && warnings != "" {
			t.Errorf("%s\nruns %s, and warns %q\nwant %s, and %q", c.line, got, warnings, c.commands, c.warning)
		}
	}
}

func TestWindowsLineGivesTheJobOfBash(t *testing.T) {
	inWindowsProject(t)
	windows, err := Translate(strings.Fields(`python scripts\mean.py {} out\{/} ::: data\*.csv`), nil, Options{Caller: cmdExe, Inputs: []string{`.\conf\*`}})
	must(t, err)
	bash, err := Translate(strings.Fields(`python scripts/mean.py {} out/{/} ::: data/B.CSV data/a.csv`), nil, Options{Inputs: []string{"conf/*"}})
	must(t, err)
	if yamlOf(t, windows) != yamlOf(t, bash) {
		t.Errorf("from cmd.exe:\n%s\nfrom bash:\n%s", yamlOf(t, windows), yamlOf(t, bash))
	}
}

func TestPOSIXShellsExpandTheirOwnWildcards(t *testing.T) {
	inWindowsProject(t)
	for _, caller := range []Caller{{}, {WindowsDir: cmdExe.WindowsDir, Shell: "bash"}} {
		j, err := Translate(strings.Fields(`expr \* ::: data/*.csv`), nil, Options{Caller: caller})
		if must(t, err); commandsOf(j) != `expr \* 'data/*.csv'` {
			t.Errorf("%+v: runs %s", caller, commandsOf(j))
		}
	}
}

func TestOnlyMatchOfAWildcardIsNotNamed(t *testing.T) {
	inWindowsProject(t)
	files, _ := sentBy(t, `cat ::: conf\*.json`, Options{Caller: cmdExe})
	if want := []sent.File{{Path: "conf/token.json", Reason: `matches conf\*.json`}}; !slices.Equal(files, want) {
		t.Errorf("sends %+v, want %+v", files, want)
	}
}

func TestListInALegacyCodePage(t *testing.T) {
	inWindowsProject(t)
	o := Options{Caller: cmdExe}
	o.CodePages = append(o.CodePages, charmap.Windows1252.NewDecoder().String, charmap.CodePage850.NewDecoder().String)
	j, err := Translate([]string{"f"}, strings.NewReader("C:\\My Work\\old (2)\\M\x84rz.txt\r\n"), o)
	if must(t, err); commandsOf(j) != "f './old (2)/März.txt'" {
		t.Errorf("runs %s", commandsOf(j))
	}
	if _, err := Translate([]string{"f"}, strings.NewReader("M\x84rz\r\n"), o); err == nil {
		t.Error("guessed the code page of a value that names no file")
	}
}

func TestRefusedWindowsLines(t *testing.T) {
	inWindowsProject(t)
	const listing = "\r\n    Directory: C:\\data\r\n\r\nMode       LastWriteTime     Length Name\r\n"
	for line, want := range map[string]string{
		`f ::: D:\data\*.csv`: "cannot be sent", `f ..\*.csv ::: 1`: "cannot be sent", `f ::: data\**\*.csv`: "** is not supported",
		`cd out && f ::: C:\My¦Work\data\*`: "changes its folder", `py a.py ::: 1`: "launcher", `f`: "PowerShell's table",
	} {
		args := strings.Fields(line)
		args[len(args)-1] = strings.ReplaceAll(args[len(args)-1], "¦", " ")
		if _, err := Translate(args, strings.NewReader(listing), Options{Caller: cmdExe}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", line, err, want)
		}
	}
}

func FuzzTokensKeepTheCommand(f *testing.F) {
	f.Add(`sort "a b\c" '' \; > out\{}`, `it's`)
	f.Fuzz(func(t *testing.T, first, second string) {
		var words [2]string
		for _, token := range tokenize([]string{first, second}, false) {
			words[token.word] += token.quote + token.text + token.quote
		}
		if words != [2]string{first, second} {
			t.Errorf("%q and %q became %q", first, second, words)
		}
	})
}

func TestWindowsPathsAboveTheCurrentFolder(t *testing.T) {
	inWindowsProject(t)
	t.Chdir("scripts")
	j, err := Translate(strings.Fields(`f {} ..\out\{/} ::: ..\data\a*`), nil, Options{Caller: cmdExe})
	if must(t, err); commandsOf(j) != "f ../data/a.csv ../out/a.csv" || !slices.Equal(j.Definition.Inputs, []string{"${arg}"}) {
		t.Errorf("runs %s with the inputs %q", commandsOf(j), j.Definition.Inputs)
	}
}
