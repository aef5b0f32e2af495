package parallel

import (
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"idlegrid/coordinator/internal/submitter/draft/sent"
)

func inPrivateProject(t *testing.T) {
	t.Chdir(t.TempDir())
	tree := fstest.MapFS{}
	for name := range strings.FieldsSeq(".env .git/config a.txt b.txt n1 n2 my.key hr/pay done/x sort/x data/a.csv data/b.csv app/config app/old/x.key") {
		tree[name] = &fstest.MapFile{}
	}
	must(t, os.CopyFS(".", tree))
}

// sentBy translates "COMMAND ::: VALUES". It returns the job's files, and its warnings with the names of missing files.
func sentBy(t *testing.T, line string, o Options) (files []sent.File, warnings string) {
	t.Helper()
	d, all := draftOf(t, translateRow(t, line, o))
	files, warnings = d.Contents(nil).Files, strings.Join(all, "")
	for _, m := range slices.Concat(d.Missing()) {
		if m.Kind == "file" {
			warnings += "lacks " + m.Name
		}
	}
	return files, warnings
}

func TestOnlyNamedFilesAreSent(t *testing.T) {
	inPrivateProject(t)
	t.Setenv("PATH", "") // The user's own programs cause warnings.
	for _, c := range []struct{ line, files, warning string }{
		{`echo $(( {} * 2 )); (( x = 2 * hr )); let y=2*hr ::: 4`, "", ""},
		{`echo {} "***" | tr -d "*" ::: hr a.txt`, "", ""},
		{`expr {} \* 2 # hr * ::: 4`, "", ""},
		{`case {} in hr|*) [[ a.txt == * || -n {} ]];; esac ::: hr`, "", ""},
		{"wc {#} <<END\n* hr .env\nEND\nwc <<<hr ::: 1", "", ""},
		{`for i in {}; do sort a.txt; done ::: 1`, "a.txt", ""},
		{`grep {} a.txt ::: hr b.txt`, "a.txt", ""},
		{`basename ::: data/a.csv`, "", ""},
		{`grep -r --exclude={.env,*.key} --exclude-dir=hr x {} ::: data`, "data/a.csv data/b.csv", ""},
		{`tar cf t --exclude "*.key" {} ::: a.txt`, "a.txt", ""},
		{`mkdir -p hr; echo {} &>a.txt >|b.txt ::: 1`, "", ""},
		{`wc */config [!a].txt ::: 1`, "app/config b.txt", ""},
		{`wc {}/[!a].csv ::: data`, "data/b.csv", ""},
		{`tool 'data/*.csv' .env ::: 1`, ".env data/a.csv data/b.csv", ""},
		{`tool --in="$PWD"/*.txt if=n1 ::: 1`, "a.txt b.txt n1", ""},
		{`f=a.txt; g=(b.t*); [[ -f {} ]] && echo "$(( $(cat n{1..2}) ))" ::: my.key`, "a.txt b.txt my.key n1 n2", ""},
		{`echo {} | xargs cat ::: a.txt`, "a.txt", ""},
		{`cat $(echo {}) ::: a.txt`, "a.txt", ""},
		{`echo data/* ::: 1`, "data/a.csv data/b.csv", ""},
		{`wc ?? ::: 1`, "hr/pay n1 n2", ""},
		{`tool --exclude n{} | wc ::: 1`, "", "n1 is not sent"},
		{`tool --ignore n1 ::: 1`, "", "lacks n1"},
		{`echo {} | md5sum; echo hr >>log; tool ::: .env`, "", ""},
		{`echo {} >list; tool ::: a.txt`, "a.txt", ""},
		{`mkdir -p $(basename {//}); wc {}; x=$(expr 1 \* 2) ::: data/a.csv`, "data/a.csv", ""},
		{`awk -v d={} 'BEGIN{getline < (d "/pay")}' ::: hr`, "hr/pay", ""},
		{`echo {} | awk '{system("cat " $0)}'; echo n2 | wc --files0-from=- ::: n1`, "n1 n2", ""},
		{`./seq {} | wc; sed --expr=p n2 ::: n1`, "n1 n2", ""},
		{`printf -v f %s {}; g() { echo n2; }; cat $f $(g) ::: n1`, "n1 n2", ""},
		{"jq -n --arg f {} . | xargs cat; xargs cat <<END\nn2\nEND ::: n1", "n1 n2", ""},
		{`gmx mdrun -deffnm {.} ::: data/a.csv b.txt`, "b.txt data/a.csv", ""},
		{`f={1.}; cat "$f.txt" ::: a.txt`, "a.txt", ""},
		{`tool -o {.}.png out/{.} x_{.} {.}.{#} {.}{#}; touch {.}_done ::: a.txt`, "", ""},
		{`perl -e 'open(F, "{.}.txt")' ::: a.txt`, "a.txt", ""},
		{`tool --prefix={.} ::: hr`, "hr/pay", ""},
		{`echo {.} >{.}.log; grep {.} n1; mkdir {.} ::: a.txt`, "n1", ""},
		{`nice sh -c 'wc n1 {}; echo n2 >log' ::: a.txt`, "a.txt n1", ""},
		{`tool "*.*" ::: 1`, "", `"*.*" is taken for text`},
		{`tool '[a-z]*' ::: 1`, "", "is taken for text"},
		{`echo {} * 2 ::: 1`, "", "lacks *"},
		{`grep -r --exclude=.env ::: x`, "", "lacks ."},
		{`tool --exclude a.txt ::: 1`, "", "lacks a.txt"},
		{`tar cf t --exclude '*.key' ::: app`, "app/config app/old/x.key", "includes app/old/x.key, which the command excludes"},
		{`grep -r --exclude-dir=old x ::: app`, "app/config app/old/x.key", "includes app/old/x.key, which the command excludes"},
	} {
		files, warnings := sentBy(t, c.line, Options{})
		var got []string
		for _, f := range files {
			got = append(got, f.Path)
		}
		if strings.Join(got, " ") != c.files || !strings.Contains(warnings, c.warning) || (warnings == "") != (c.warning == "") {
			t.Errorf("%s: sends %q, and warns %q", c.line, got, warnings)
		}
	}
}

func TestFilesNamedByExportedFunctionsAreSent(t *testing.T) {
	inPrivateProject(t)
	t.Setenv("PATH", "") // The user's own programs cause warnings.
	t.Setenv("BASH_FUNC_inner%%", "() {  wc n2\n}")
	t.Setenv("BASH_FUNC_uncalled%%", "() {  wc my.key\n}")
	for body, want := range map[string]string{
		`./n1 "${1}" < a.txt`:                        "a.txt n1",
		`inner; wc data/a.csv`:                       "data/a.csv n2",
		`wc data/*.csv data .env ./my.key "$PWD"/..`: "",
		`echo hr .env; echo done > b.txt`:            "",
		`grep hr "$1"; expr 1 \* 2 # uncalled`:       "",
	} {
		t.Setenv("BASH_FUNC_outer%%", "() {  "+body+"\n}")
		for _, line := range []string{"outer ::: 1", " ::: outer"} {
			files, warnings := sentBy(t, line, Options{})
			var got []string
			for _, f := range files {
				got = append(got, f.Path)
			}
			if strings.Join(got, " ") != want || (warnings != "") != strings.Contains(body, ".key") {
				t.Errorf("%s with the body %s: sends %q, and warns %q", line, body, got, warnings)
			}
		}
	}
}

func TestReasonsComeFromTheCommandLine(t *testing.T) {
	inPrivateProject(t)
	files, _ := sentBy(t, "wc .env *.key app ::: a.txt b.txt", Options{Inputs: []string{"app/old/x.key"}})
	var got string
	for _, f := range files {
		got += f.Path + map[bool]string{true: "! ", false: " "}[f.Named] + f.Reason + "\n"
	}
	if got != `.env! named in the command
a.txt named by a value
app/config in the folder app
app/old/x.key! named by --input
b.txt named by a value
my.key matches *.key
` {
		t.Error(got)
	}
}

func TestOneJobSlotGetsAWarning(t *testing.T) {
	inPrivateProject(t)
	for slots, want := range map[string]bool{"1": true, "01": true, "": false, "4": false, "+1": false, "-1": false, "100%": false} {
		if _, warnings := sentBy(t, "echo ::: 1 2", Options{Jobs: slots}); strings.Contains(warnings, "units are independent") != want {
			t.Errorf("-j %s: %q", slots, warnings)
		}
	}
}

func TestUnitGetsOnlyItsOwnFileForANameWithoutExtension(t *testing.T) {
	inPrivateProject(t)
	spec := draftOfRow(t, "gmx mdrun -deffnm {.} ::: a.txt b.txt", false).Spec
	if len(spec.Inputs) > 0 || len(spec.UnitInputs) != 2 {
		t.Errorf("all units get %q, and some get %q", spec.Inputs, spec.UnitInputs)
	}
}
