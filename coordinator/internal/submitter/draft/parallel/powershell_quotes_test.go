package parallel

import (
	"regexp"
	"strings"
	"testing"

	"idlegrid/jobs"
)

// In quoteCases, ¦ separates words.
var quoteCases = []struct{ line, received, want string }{
	{`"grep "New York" {}" ::: "a b.txt"`, `grep New¦York {}¦:::¦a b.txt`, `grep "New York" {}¦:::¦a b.txt`},
	{`"grep -e "a  b c" -e "d e"" "x y"`, `grep -e a¦b¦c -e d¦e¦x y`, `grep -e "a  b c" -e "d e"¦x y`},
	{`"grep -E "a|b" {}"`, `grep -E a|b {}`, `grep -E "a|b" {}`},
	{`""my tool" {}"`, `my¦tool {}`, `"my tool" {}`},
	{`"echo "a: " {}"`, `echo a:¦ {}`, `echo "a: " {}`},
	{`"awk '$1 == "a"' {}"`, `awk '$1 == a' {}`, `awk '$1 == "a"' {}`},
	{`"python -c "print('a', 1)" {}"`, `python -c print('a',¦1) {}`, `python -c "print('a', 1)" {}`},
	{`fit --title="New York" {}`, `fit¦--title=New York¦{}`, `fit¦--title="New York"¦{}`},
	{`"fit -v" ::: {"a":1} "{"a": "b c"}" "say "hi""`, `fit -v¦:::¦{a:1}¦{a: b¦c}¦say hi`, `fit -v¦:::¦{"a":1}¦{"a": "b c"}¦say "hi"`},
	{`-q python -c print("a")`, `-q¦python¦-c¦print(a)`, `python¦-c¦print("a")`},
	{`"python fit.py "data\{}" "x""`, `python fit.py data\{} x`, wantReceived},
	{`"grep 'New York' {}" "| wc -l" ::: "a " " b" data\`, `grep 'New York' {}¦| wc -l¦:::¦a ¦ b¦data\`, wantReceived},
	{`"grep \"New York\" {}"`, `grep "New York" {}`, wantReceived},
	{`"grep """New York""" {}"`, `grep "New York" {}`, wantReceived},
	{`-q fit --title="New York"`, `-q¦fit¦--title=New York`, wantReceived},
	{`wc ::: "my data"\*.csv "a b"`, `wc¦:::¦my data\*.csv¦a b`, wantReceived},
	{`"cut -d" " -f1 {}"`, `cut -d¦ -f1 {}`, wantRefusal},
	{`"awk '{print $1" "$2}' {}"`, `awk '{print $1¦$2}' {}`, wantRefusal},
	{`-q awk "{print $1" "$2}"`, `-q¦awk¦{print $1¦$2}`, wantRefusal},
	{`::: "cut -d" " -f1 a"`, `:::¦cut -d¦ -f1 a`, wantRefusal},
	{`"tr " " _"`, `tr ¦ _`, wantRefusal},
	{`"grep " a" {}"`, `grep ¦a {}`, wantRefusal},
	{`"grep " a " {}"`, `grep ¦a¦ {}`, wantRefusal},
	{`"grep -c "" {}" ::: a`, `grep -c "¦{} ::: a`, wantRefusal},
	{`"echo "a \"b\" c" d"`, `echo a¦"b"¦c d`, wantRefusal},
	{`"echo 5" disk"`, `echo 5¦disk`, wantRefusal},
	{`ls ::: "my data\" a`, `ls¦:::¦my data" a`, wantRefusal},
}

const (
	wantReceived = "(unchanged)"
	wantRefusal  = "(refused)"
)

func restoreQuotes(shell, line, received string) string {
	o := Options{Caller: Caller{Shell: shell, CommandLine: `"C:\my tools\gridctl.exe" parallel --input="my data" ` + line}}
	received, o.Quote = strings.CutPrefix(received, "-q¦")
	words, err := o.RestoreQuotes(strings.Split(received, "¦"))
	switch got := strings.Join(words, "¦"); {
	case jobs.HintOf(err) != "":
		return wantRefusal
	case got == received:
		return wantReceived
	default:
		return got
	}
}

func TestRestoreQuotes(t *testing.T) {
	for _, c := range quoteCases {
		if got := restoreQuotes("powershell", c.line, c.received); got != c.want {
			t.Errorf("%s\ngives %s\nwant  %s", c.line, got, c.want)
		}
		if got := restoreQuotes("cmd", c.line, c.received); got != wantReceived {
			t.Errorf("%s from cmd.exe gives %s", c.line, got)
		}
	}
}

// FuzzEscapedQuotes checks that the lines of PowerShell 7.3 and later keep their meaning.
func FuzzEscapedQuotes(f *testing.F) {
	f.Add(`grep "New York" {}¦ a¦¦my data\¦\"`)
	beforeQuote := regexp.MustCompile(`(\\*)("|$)`)
	f.Fuzz(func(t *testing.T, typed string) {
		restoreQuotes("powershell", typed, "a¦b") // No line may cause a panic.
		line := ""
		for word := range strings.SplitSeq(typed, "¦") {
			if word == "" || strings.ContainsAny(word, " \t\"") {
				word = `"` + strings.ReplaceAll(beforeQuote.ReplaceAllString(word, "$1$1$2"), `"`, `\"`) + `"`
			}
			line += " " + word
		}
		if got := restoreQuotes("pwsh", line, typed); got != wantReceived {
			t.Errorf("%s gives %s", line, got)
		}
	})
}
