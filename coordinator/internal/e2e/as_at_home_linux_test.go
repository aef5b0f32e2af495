package e2e_test

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"idlegrid/jobs/testenv"
)

// runScript runs a bash script in the submitter's project folder.
func (g *grid) runScript(code int, script string) output {
	g.t.Helper()
	return g.asSubmitter(code, "bash", "-c", script)
}

func TestReplaceLosesNoFileThatUnitsLookFor(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := nativeGrid(t, 1)
	const values = "a b c d e f g h i j k l m n o p q r s t"
	files := map[string]string{
		"tally.sh": `n=0; f=tally/$1.n; if [ -e $f ]; then n=$(cat $f); fi; echo $((n + 1)) >$f`,
		"plain.sh": `echo new >plain/$1.txt`, "plain/a.txt": "old",
	}
	for value := range strings.FieldsSeq(values) {
		files["tally/"+value+".n"] = "40\n"
	}
	g.putAll("project", files)
	all := func(folder string) string { return g.runScript(0, "cat "+folder+"/*.n | uniq -c | xargs").stdout }

	withheld := g.runScript(1, "gridctl parallel --reuse sh tally.sh ::: "+values)
	withheld.says(t, "a unit looked for", "pass --input \"tally/*.n\"", "if your script only writes them")
	hinted := regexp.MustCompile(`writes them: (gridctl .*)`).FindStringSubmatch(withheld.stderr)
	if hinted == nil || all("tally") != "20 40\n" {
		t.Fatalf("the tallies are %q after:\n%s", all("tally"), withheld.stderr)
	}
	for _, command := range []string{hinted[1], "gridctl parallel --reuse --replace sh tally.sh ::: " + values} {
		g.runScript(0, command).says(t, "(saved in "+filepath.Join(".idlegrid", "_replaced"))
		if got := all("tally") + all(".idlegrid/_replaced/*/tally"); got != "20 1\n20 40\n" {
			t.Fatalf("%s: the tallies and their backups are %q", command, got)
		}
		g.runScript(0, "cp .idlegrid/_replaced/*/tally/* tally && rm -r .idlegrid")
	}
	g.runScript(0, "gridctl parallel --replace --input tally/a.n sh tally.sh ::: a b").says(t, `"tally/`, "(saved in ")
	g.runScript(0, "cp .idlegrid/_replaced/*/tally/b.n tally && cp tally/b.n tally/a.n && rm -r .idlegrid")
	for _, command := range []string{"--input 'tally/*.n' sh tally.sh ::: " + values, "sh plain.sh ::: a"} {
		if out := g.runScript(0, "gridctl parallel --replace "+command+" && test ! -e .idlegrid"); strings.Contains(out.stderr, "hint: ") {
			t.Errorf("%s:\n%s", command, out.stderr)
		}
	}
	if got := all("tally") + g.read("project/plain/a.txt"); got != "20 41\nnew\n" {
		t.Errorf("got %q", got)
	}
}

func TestBackgroundProcessesFinishOrGiveAWarning(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := nativeGrid(t, 1)
	g.putAll("project", map[string]string{
		"may.txt": "2\n1\n", "report.sh": `exec > >(sleep 2; sort -n >"${1%.txt}.report"); cat "$1"`,
		"job.yaml": "name: server\ncommand: [sh, -c, 'sleep 600 & echo ${unit}']\nunits: 1\n",
	})
	out := g.runScript(0, "gridctl parallel bash report.sh ::: may.txt && cat may.report")
	if out.stdout != "1\n2\n" || strings.Contains(out.stderr, "warning: ") {
		t.Errorf("got %q\n%s", out.stdout, out.stderr)
	}
	g.runScript(0, "gridctl submit job.yaml --wait --table t.csv").says(t, `warning: unit 0 left background processes that were killed`, `"sleep"`)
}
