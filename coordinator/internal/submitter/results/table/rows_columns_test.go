package table

import (
	"slices"
	"strings"
	"testing"

	"idlegrid/jobs"
)

func TestParseColumns(t *testing.T) {
	if got, err := ParseColumns("a, b c"); !slices.Equal(got, []string{"a", "b c"}) || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
	for _, text := range []string{"", "a,", "a, ,b", "a,b, a"} {
		if _, err := ParseColumns(text); err == nil || jobs.KindOf(err) != jobs.Invalid {
			t.Errorf("%q: got %v", text, err)
		}
	}
}

func TestNamedColumns(t *testing.T) {
	for output, want := range map[string]string{
		"north,0\nsouth,20\n":  "0,0,north,0\n0,0,south,20\n",
		" \n1\t2\r\n \n3\t4":   "0,0,1,2\n0,0,3,4\n",
		"a, B\n1, 2\na, b\n":   "0,0,1,2\n0,0,a,b\n",
		"1,5;2,5\n":            "0,0,\"1,5\",\"2,5\"\n",
		"1,2,\n3,\n":           "0,0,1,2\n0,0,3,\n",
		"north,x;y\nsouth,z\n": "0,0,north,x;y\n0,0,south,z\n",
		"Doe, J;1\nRoe;2\n":    "0,0,\"Doe, J\",1\n0,0,Roe,2\n",
		"[x],1\n":              "0,0,[x],1\n",
		"":                     "",
	} {
		got, changes, err := joinWith(t, "t.csv", []string{"a", "b"}, output)
		if got != "unit,k,a,b\n"+want || changes.DoubtfulHeader != "" || err != nil {
			t.Errorf("%q: got %q, %+v, %v", output, got, changes, err)
		}
	}
}

func TestOutputsMustAgreeOnTheSeparator(t *testing.T) {
	if _, _, err := joinWith(t, "t.csv", []string{"id", "codes"}, "1,20;30\n", "2,40\n"); err == nil || !strings.Contains(err.Error(), "an earlier one by ';'") {
		t.Errorf("got %v", err)
	}
}

func TestOutputsThatDoNotFitNamedColumns(t *testing.T) {
	for output, want := range map[string]string{
		"1,2\n\n3,4,5\n":      `unit 0 has 3 cells in line 3, "3,4,5", but --columns names 2`,
		"loading\n1,2\n":      "has 1 cell in line 1",
		`{"a": NaN, "b": 2}`:  "is JSON",
		"[\n {\"a\": 1}\n]\n": "is JSON",
		"[1,2]\n":             "is JSON",
		"b,a\n1,2\n":          "in another order",
		"north,x;y\n":         "by commas or by semicolons",
	} {
		if _, _, err := joinWith(t, "t.csv", []string{"a", "b"}, output); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", output, err, want)
		}
	}
}

func TestHeadersThatLookLikeData(t *testing.T) {
	got, changes, err := joinWith(t, "t.csv", nil, "r,2023,2024\nx,1,2\n", "r,2024,2025\ny,3,4\n")
	if got != "unit,k,r,2023,2024,2025\n0,0,x,1,2,\n1,10,y,,3,4\n" || changes.DoubtfulHeader != "r,2023,2024" || err != nil {
		t.Errorf("got %q, %+v, %v", got, changes, err)
	}
	for cell, doubtful := range map[string]bool{
		"0": true, "-1,5": true, "2024-01-31T10:00:00Z": true, "31.01.2024": true, "Jan 31, 2024": true, "12 %": true, "$5": true,
		"3 kg": true, "TRUE": true, "p95": false, "2nd": false, "may": false, "x_1": false,
	} {
		_, changes, err := joinWith(t, "t.csv", nil, "north;"+cell+"\nsouth;20\n")
		if (changes.DoubtfulHeader == "north,"+cell) != doubtful || err != nil {
			t.Errorf("%s: got %+v, %v", cell, changes, err)
		}
	}
}
