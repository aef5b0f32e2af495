package risk

import (
	"fmt"
	"strings"
	"testing"

	"idlegrid/jobs"
	"idlegrid/jobs/notice"
)

func TestCovers(t *testing.T) {
	for _, c := range []struct {
		accepted, name string
		want           bool
	}{
		{"config.py", "config.py", true},
		{"./conf//db.py", "conf/db.py", true},
		{"DB_PASSWORD", "DB_PASSWORD", true},
		{"secret[1].txt", "secret[1].txt", true},
		{"private_schools_*.csv", "private_schools_ohio.csv", true},
		{"private_schools_*.csv", "data/2020/private_schools_1.csv", true},
		{"private/**/*.csv", "private/a/b.csv", true},
		{"config.py", "lib/config.py", false},
		{"keys", "keys/id_rsa", false},
		{"private_schools_*.csv", "passwords.csv", false},
		{"data/*.csv", "data/private/a.csv", false},
		{"**", "id_rsa", false},
		{"missing:.env", "missing:.env", true},
		{"missing:./logs/", "missing:logs/*.log", true},
		{"missing:logs/*.log", "missing:logs/a.log", true},
		{"missing:*", "missing:data/*.csv", true},
		{"missing:*", "missing:.", true},
		{"missing:out/${n}.txt", "missing:out/${n}.txt", true},
		{"missing:log", "missing:logs/a.log", false},
		{"missing:.", "missing:.env", false},
		{"missing:*", "unset:RATE", false},
		{"missing:.env", ".env", false},
		{"missing:*", ".env", false},
		{".env", "missing:.env", false},
		{"*.env", "missing:a.env", false},
	} {
		if got := (Accepted{Names: []string{c.accepted}}).Covers(c.name); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

func TestNoNameAcceptsEverything(t *testing.T) {
	for _, name := range []string{"", ".", "*", "**", "**/*", "*.*", ".*", "?*", "*e*", "data/*", "data/**", "[a-z]*", "[!0]*", "{*,a}", "{**,a/b}", "{{a},*}", "*/a/.."} {
		if err := (Accepted{Names: []string{"a.csv", name}}).Check(); jobs.KindOf(err) != jobs.Invalid {
			t.Errorf("%q: %v", name, err)
		}
	}
	if err := (Accepted{Names: strings.Fields(".env DB_PASSWORD *.csv id_* données* a/**/{x,y}.pem secret[1].txt")}).Check(); err != nil {
		t.Error(err)
	}
}

func risksNamed(names ...string) (risks []notice.Notice) {
	for _, name := range names {
		risks = append(risks, notice.Riskf(name, "why"))
	}
	return risks
}

func TestRemedy(t *testing.T) {
	few, many := risksNamed("my keys/a.pem", "TOKEN", "TOKEN"), []notice.Notice{}
	for i := range 500 {
		many = append(many, risksNamed(fmt.Sprintf("private_%d.csv", i))...)
	}
	for _, c := range []struct {
		option string
		risks  []notice.Notice
		want   string
	}{
		{"", few, `pass --accept-risk TOKEN --accept-risk "my keys/a.pem"`},
		{"accept_risks", few, `set accept_risks to ["old", "TOKEN", "my keys/a.pem"]`},
		{"", many, `pass --accept-risk private_0.csv, and likewise the others; a name may be a glob, such as "private_schools_*.csv"`},
	} {
		if got := (Accepted{Names: []string{"old"}, Option: c.option}).Remedy(c.risks); got != c.want {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}

func TestTheOverrideOfAnErrorAcceptsAllItsRisks(t *testing.T) {
	for _, count := range []int{1, maxRemedyNames, 500} {
		risks := []notice.Notice{notice.LostFiles.Newf("a link\x1b[2J").WithHint("copy\x1bit"), notice.RepeatedFile.About("a\nb").Newf("")}
		for i := range count {
			risks = append(risks, notice.MissingFile.About(fmt.Sprintf("d/[%d] *.csv", i)).Newf("file %d", i).WithHint("send them"))
		}
		err, names := (&Error{Consequence: "it stops", Risks: risks}).WithOverride("accept them"), Overrides(risks)
		if open := (Accepted{Names: names}).Open(risks); len(open) > 0 || len(names) > maxRemedyNames || strings.Contains(fmt.Sprint(names), "\n") {
			t.Errorf("%d risks: %q leaves %d open", count, names, len(open))
		}
		if text := err.Error(); strings.Count(text, "\n") > maxRemedyNames+1 || strings.Contains(text, "\x1b") || jobs.HintOf(err) != "copy?it\nsend them\naccept them" {
			t.Errorf("%d risks: %s\n%s", count, text, jobs.HintOf(err))
		}
	}
}
