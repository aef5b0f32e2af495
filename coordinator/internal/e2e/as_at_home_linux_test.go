package e2e_test

import (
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
	hinted := regexp.MustCompile(`the existing files: (gridctl .*)`).FindStringSubmatch(withheld.stderr)
	if hinted == nil || all("tally") != "20 40\n" {
		t.Fatalf("the tallies are %q after:\n%s", all("tally"), withheld.stderr)
	}
	backupsOf := func(command string) string {
		out := g.runScript(0, command)
		out.says(t, "are kept for a week in ")
		return regexp.MustCompile(`for a week in (.*)`).FindStringSubmatch(out.stderr)[1]
	}
	for _, command := range []string{hinted[1], "gridctl parallel --reuse --replace sh tally.sh ::: " + values} {
		saved := backupsOf(command) + "/tally"
		if got := all("tally") + all(saved); got != "20 1\n20 40\n" {
			t.Fatalf("%s: the tallies and their backups are %q", command, got)
		}
		g.runScript(0, "cp "+saved+"/* tally")
	}
	for _, command := range []string{"--input 'tally/*.n' sh tally.sh ::: " + values, "sh plain.sh ::: a"} {
		if out := g.runScript(0, "gridctl parallel --replace "+command); strings.Contains(out.stderr, "hint: ") {
			t.Errorf("%s:\n%s", command, out.stderr)
		}
	}
	if got := all("tally") + g.read("project/plain/a.txt"); got != "20 41\nnew\n" {
		t.Errorf("got %q", got)
	}
}

func TestOneLineLosesNoFileAndPlantsNoCode(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := nativeGrid(t, 1)
	g.putAll("project", map[string]string{
		"add.sh": `[ "$1" != 7 ] || echo "tuesday,$1" >>all.csv; echo $1`, "all.csv": "monday,40\n",
		"plant.sh": `mkdir -p venv/bin sims/.venv/bin; for f in venv/bin/python sims/.venv/bin/python sims/.Rprofile sims/a.csv; do echo x >$f; done`,
	})
	out := g.runScript(0, `gridctl parallel --replace sh add.sh ::: $(seq 12) >out.txt 2>err.txt && gridctl resume >out.txt &&
		cat all.csv "$(sed -n 's/.*for a week in //p' err.txt)/all.csv" && xargs <out.txt`)
	if out.stdout != "tuesday,7\nmonday,40\n1 2 3 4 5 6 7 8 9 10 11 12\n" {
		t.Errorf("got %q\n%s", out.stdout, out.stderr)
	}
	g.runScript(1, "gridctl parallel sh plant.sh ::: 1").says(t, "3 files not collected")
	if got := g.runScript(0, "test ! -e venv && ls -A sims").stdout; got != "a.csv\n" {
		t.Errorf("sims has %q", got)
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
	g.runScript(1, "gridctl submit job.yaml --wait --table t.csv").says(t, `  unit 0 left background processes that were killed: "sleep"`)
	g.runScript(0, "test ! -e t.csv && gridctl resume --accept-risk lost:processes && test -s t.csv")
}
