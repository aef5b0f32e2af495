package parallel

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestSummaryRestoresTheTypedCommand(t *testing.T) {
	inProject(t)
	for _, line := range []string{
		"sh convert.sh {} {.}.out ::: a",
		"sort {} >sorted/{/.} ::: a",
		`echo "{1} in {2//}" ${HOME} | tee {2/} ::: a ::: b`,
		"echo {#} {} ::: a",
		"echo {#} {} >log ::: a",
	} {
		j, err := Translate(strings.Fields(line), nil, Options{})
		if err != nil {
			t.Fatal(err)
		}
		c, err := parseCommand(j.line, j.values, false)
		if err != nil {
			t.Fatal(err)
		}
		want := strings.NewReplacer("{#}", "${unit}").Replace(j.line) // A job.yaml has that placeholder too.
		if got := Summary(c.argv); got != want {
			t.Errorf("%q gives %q, expected %q", c.argv, got, want)
		}
	}
}

func TestUnitsSurviveJSON(t *testing.T) {
	inProject(t)
	j, err := Translate(strings.Fields("e ::: a b c"), nil, Options{PerUnit: 2, Tag: true})
	if err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(j.Commands())
	if err != nil {
		t.Fatal(err)
	}
	var u Units
	if err := json.Unmarshal(text, &u); err != nil || u.Tag(0)+u.Command(1) != "a b\te c" {
		t.Errorf("%s gives %+v, %v", text, u, err)
	}
}
