package parallel

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

// awkwardValue changes if a shell splits it, expands it or removes its quotes.
const awkwardValue = "a  '\"; $(echo b) `echo c` * \\ #\n)"

// GNU parallel inserts a quoted value, which breaks out of the quotes around it.
func TestValueStaysText(t *testing.T) {
	if _, err := exec.LookPath("bash"); err != nil {
		testenv.Missing(t, "%v", err)
	}
	t.Chdir(t.TempDir())
	must(t, os.WriteFile("matches-the-glob", nil, 0o600))
	for line, want := range map[string]string{
		`printf '<%s>' "{}x" 'y{}' ""{}{}`:                         "<@x><y@><@@>",
		`printf '<%s>' $'\'{}\t' '$'{} '${}' '\{}'`:                "<'@\t><$@><$@><\\@>",
		`printf '<%s>' "$(printf '[%s]' {} "{}" '{}')" {}`:         "<[@][@][@]><@>",
		"printf '<%s>' \"`printf '[%s]' {} \\\"{}\\\" '{}'`\" {}":  "<[@][@][@]><@>",
		`printf '<%s>' "$(case a in a) printf '[%s]' {};; esac)"`:  "<[@]>",
		"true |# don't {}\nprintf '<%s>' {} a#'{}'":                "<@><a#@>",
		"cat <<'1'\nit's\n1\nprintf '<%s>' {}":                     "it's\n<@>",
		`cat <<<{}; cat <(printf '<%s>' {})`:                       "@\n<@>",
		`V=v; W={}; printf '<%s>' "$V{}" $V{} "${V#'"'}" "$W"`:     "<v@><v@><v><@>",
		`case x in {}) ;; *) for v in {}; do echo "$v"; done;esac`: "@\n",
	} {
		if got := runUnits(t, planOf(t, line+"¦:::¦"+awkwardValue, Options{})); got != strings.ReplaceAll(want, "@", awkwardValue) {
			t.Errorf("%s: got %q", line, got)
		}
	}
	if got := runUnits(t, planOf(t, `echo $(({} * {#} + 1)) "$(({}))"¦:::¦20`, Options{})); got != "21 20\n" {
		t.Errorf("arithmetic: got %q", got)
	}
}

func TestValueThatWouldNotStayTextIsRefused(t *testing.T) {
	for _, c := range []struct{ line, value, want string }{
		{"cat <<END\n{}\nEND", "a", "here-document"},
		{"cat <<\\1\n{}\n1", "a", "here-document"},
		{"echo >&{}", "a", "after >&"},
		{`echo "${x:-'{}'}"`, "a", "into ${…}"},
		{`echo \{}`, "a", "directly after"},
		{`echo "${1}"`, "a", "directly after"},
		{`echo "{}`, "a", "not valid shell syntax"},
		{`bash -eo pipefail -c "echo {}"`, "a;b", "could become shell syntax"},
		{`echo echo {} | /bin/sh`, "a;b", "could become shell syntax"},
		{`trap "echo {}" EXIT`, "a;b", "could become shell syntax"},
		{`declare -a x={};`, "($(b))", "could become shell syntax"},
		{`x={}; echo ${PWD:x}`, "a[$(b)]", "could become shell syntax"},
	} {
		_, err := parseCommand(c.line, oneValue(c.value), false)
		if jobs.KindOf(err) != jobs.Invalid || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", c.line, err)
		}
	}
	for _, line := range []string{"bash -x run.sh {} > out", "./run.sh -c {} > out"} {
		if _, err := parseCommand(line, oneValue("a b"), false); err != nil {
			t.Errorf("%s: %v", line, err)
		}
	}
}
