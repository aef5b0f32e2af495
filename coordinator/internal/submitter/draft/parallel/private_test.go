package parallel

import (
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/coordinator/internal/submitter/draft/sent"
	"idlegrid/coordinator/internal/submitter/risk"
)

func riskNames(j sent.Job) string { return strings.Join(risk.Names(j.Risks(risk.Accepted{})), " ") }

func TestPrivateDataThatALineDoesNotNameSingly(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, os.CopyFS(".", fstest.MapFS{"site.sh": {Data: []byte("PASSWORD=x")}, "token.json": {}, "a.json": {}, "Q1 sales.txt": {}, "keys/id_rsa": {}}))
	t.Setenv(calls.FunctionVariable("query"), "() { . ./site.sh\n}")
	t.Setenv(calls.FunctionVariable("connect"), "() { PGPASSWORD=x psql\n}")
	t.Setenv(calls.FunctionVariable("report"), "() { connect\n}")
	for _, c := range []struct {
		line string
		o    Options
		want string
	}{
		{"cat token.json¦:::¦1", Options{}, ""},
		{"sh¦site.sh¦token.json¦-o¦a.json¦:::¦1", Options{}, ""},
		{"cat¦a.json¦token.json¦:::¦1", Options{}, "token.json"},
		{"sh¦site.sh¦./token.json¦a.json¦:::¦1", Options{}, "token.json"},
		{"cat¦a.json¦token.json¦:::¦1", Options{Inputs: []string{"token.json"}}, ""},
		{"cat a.json token.json {}¦:::¦1", Options{}, "token.json"},
		{"cat a.json token.json|wc; echo {}¦:::¦1", Options{}, "token.json"},
		{"cat {#} 'token.json' 'a.json'¦:::¦1", Options{}, "token.json"},
		{"for f in a.json token.json; do wc $f; done; echo¦:::¦1", Options{}, "token.json"},
		{"set -e; A=1 timeout 9 sh site.sh token.json {} | sort¦:::¦1", Options{}, ""},
		{"bash -c 'sh site.sh token.json'¦:::¦1", Options{}, ""},
		{". ./site.sh && jq . token.json && wc <token.json >a.json; echo¦:::¦1", Options{}, ""},
		{"cat a.json token.json --sep ''¦:::¦1", Options{}, "token.json"},
		{"cat¦a.json¦token.json¦--sep¦¦:::¦1", Options{Quote: true}, "token.json"},
		{"cat¦Q1 sales.txt¦token.json¦:::¦1", Options{}, "token.json"},
		{"cat¦Q1 sales.txt¦token.json¦:::¦1", Options{Quote: true}, "token.json"},
		{"wc <a.json; wc <token.json; cut -d / token.json; cp token.json ./; echo¦:::¦1", Options{}, ""},
		{"cat a.json\ntoken.json {}¦:::¦1", Options{}, "token.json"},
		{"cat token.json\na.json {}¦:::¦1", Options{}, "token.json"},
		{"cat token.json\nwc a.json {}¦:::¦1", Options{}, ""},
		{"cat *.json¦:::¦1", Options{}, "token.json"},
		{"cat¦:::¦a.json¦token.json", Options{}, "token.json"},
		{"cat¦:::¦token.json", Options{}, "token.json"},
		{"cat¦:::¦token.json¦none.json", Options{}, "token.json"},
		{"cat {}.json¦:::¦a¦token", Options{}, "token.json"},
		{":::¦cat a.json¦cat token.json", Options{}, "token.json"},
		{"cat¦:::¦a.json¦token.json", Options{Inputs: []string{"token.json"}}, ""},
		{"ls keys¦:::¦1", Options{}, "keys/id_rsa"},
		{"true¦:::¦1", Options{Inputs: []string{"keys", "*.json"}}, "keys/id_rsa token.json"},
		{"query¦:::¦1", Options{}, "site.sh"},
		{"query¦:::¦1", Options{Inputs: []string{"site.sh"}}, ""},
		{"query; cat site.sh¦:::¦1", Options{}, ""},
		{"report¦:::¦1", Options{}, "connect"},
		{"report¦:::¦1", Options{Env: []string{"connect"}}, ""},
	} {
		j, err := Translate(strings.Split(c.line, "¦"), nil, c.o)
		must(t, err)
		listed := riskNames(j.Listed())
		d, _ := draftOf(t, j)
		if got := riskNames(d.Contents(nil)); got != c.want {
			t.Errorf("%s with %q has the risks %q, want %q", c.line, c.o.Inputs, got, c.want)
		}
		// Each risk is either found before the job is saved, or again in the saved job.
		if saved := riskNames(draftOfYAML(t, yamlOf(t, j)).Contents(nil)); listed != c.want && saved != c.want {
			t.Errorf("%s with %q lists the risks %q, and its job.yaml has %q", c.line, c.o.Inputs, listed, saved)
		}
	}
}

func TestLabelsSendNoFolder(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, os.CopyFS(".", fstest.MapFS{"hr/pay.csv": {}, "it/pcs.csv": {}, "a.csv": {}}))
	for _, c := range []struct {
		line     string
		o        Options
		want     string
		isWarned bool
	}{
		{"fit¦:::¦hr¦sales", Options{}, "", true},
		{"fit --team={} | sort¦:::¦hr¦it¦sales", Options{}, "", true},
		{"fit¦:::¦hr¦a.csv¦sales", Options{}, "a.csv", true},
		{"fit¦:::¦hr¦sales", Options{PerUnit: 2}, "", true},
		{"fit¦:::¦hr¦it¦sales", Options{PerUnit: 2}, "", true},
		{"fit¦:::¦hr¦sales", Options{Inputs: []string{"hr"}}, "hr/pay.csv", false},
		{"fit ./{}¦:::¦hr¦sales", Options{}, "hr/pay.csv", false},
		{"fit {}/pay.csv¦:::¦hr¦sales", Options{}, "hr/pay.csv", false},
		{"fit¦:::¦hr¦it¦a.csv", Options{}, "a.csv hr/pay.csv it/pcs.csv", false},
		{"fit¦:::¦hr¦it¦", Options{}, "hr/pay.csv it/pcs.csv", false},
		{"fit¦:::¦hr¦it¦:::¦1¦2", Options{}, "hr/pay.csv it/pcs.csv", false},
		{"fit {1} {2}¦:::¦hr¦1¦it¦2", Options{PerUnit: 2}, "hr/pay.csv it/pcs.csv", false},
		{"echo¦:::¦hr¦sales", Options{}, "", false},
	} {
		j, err := Translate(strings.Split(c.line, "¦"), nil, c.o)
		must(t, err)
		d, warnings := draftOf(t, j)
		var files []string
		for _, f := range d.Contents(nil).Files {
			files = append(files, f.Path)
		}
		isWarned := slices.ContainsFunc(warnings, func(w string) bool { return strings.HasPrefix(w, `the value "sales" names no file or folder`) })
		if got := strings.Join(files, " "); got != c.want || isWarned != c.isWarned {
			t.Errorf("%s with %+v sends %q, with the warnings %q", c.line, c.o, got, warnings)
		}
	}
}
