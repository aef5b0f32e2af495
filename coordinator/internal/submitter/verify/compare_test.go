package verify_test

import (
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/verify"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

func agree(t *testing.T, tolerance float64, a, b record.Outcome) bool {
	t.Helper()
	c := verify.Comparer{Tolerance: tolerance, Dir: t.TempDir()}
	first, errA := c.Answer(7, a.Stream())
	second, errB := c.Answer(7, b.Stream())
	if errA != nil || errB != nil {
		t.Fatal(errA, errB)
	}
	return first == second
}

func printed(text string) record.Outcome { return record.Outcome{Stdout: []byte(text)} }

func wrote(path, text string) record.Outcome {
	return record.Outcome{Files: []record.File{{Path: path, Data: []byte(text)}}}
}

func TestComparer(t *testing.T) {
	long := strings.Repeat("1.5,", 50_000)
	for name, test := range map[string]struct {
		a, b           record.Outcome
		exact, inexact bool
	}{
		"standard error":   {record.Outcome{Stderr: []byte("3 s")}, record.Outcome{Stderr: []byte("4 s")}, true, true},
		"exit code":        {record.Outcome{ExitCode: 1}, record.Outcome{}, false, false},
		"file name":        {wrote("a", "x"), wrote("b", "x"), false, false},
		"empty file":       {wrote("a", ""), record.Outcome{}, false, false},
		"file or output":   {wrote("a", "x"), printed("x"), false, false},
		"last digits":      {printed("x=1.00000001,-2e5\n"), printed("x=1,-199999.9999\n"), false, true},
		"digits in a file": {wrote("a", long+"0.30000000004"), wrote("a", long+"0.3"), false, true},
		"large difference": {printed(long + "1.00001"), printed(long + "1"), false, false},
		"sign":             {printed("1e-30"), printed("-1e-30"), false, false},
		"text":             {printed("a 1"), printed("b 1"), false, false},
		"one more number":  {printed("1 1"), printed("1 1 1"), false, false},
		"digits in a name": {printed("id100000001"), printed("id100000002"), false, false},
		"not a number":     {printed("NaN"), printed("1"), false, false},
		"overflow":         {printed("1e999"), printed("1"), false, false},
	} {
		if exact, inexact := agree(t, 0, test.a, test.b), agree(t, 1e-6, test.a, test.b); exact != test.exact || inexact != test.inexact {
			t.Errorf("%s: equal exactly: %t, within the tolerance: %t", name, exact, inexact)
		}
	}
}

func FuzzComparer(f *testing.F) {
	for _, text := range []string{"", "1.5e", "-.5 +1e308 \x00\xff", strings.Repeat("9", 1000)} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if !agree(t, 0.5, printed(text), printed(text)) || agree(t, 0.5, printed(text), printed(text+" 0")) {
			t.Errorf("%q must equal itself, and differ from a longer text", text)
		}
	})
}

func TestAResultThatEqualsItsInputIsLeftOut(t *testing.T) {
	c := &verify.Comparer{InputAt: func(path string) (jobs.Blob, error) {
		return map[string]jobs.Blob{"in": {Digest: jobs.DigestOf([]byte("a")), Size: 1}}[path], nil
	}}
	answer := func(files ...record.File) jobs.Digest {
		got, err := c.Answer(0, (&record.Outcome{Files: files}).Stream())
		if err != nil {
			t.Fatal(err)
		}
		return got
	}
	none := answer()
	if answer(record.File{Path: "in", Data: []byte("a")}) != none || answer(record.File{Path: "in", Data: []byte("b")}) == none ||
		answer(record.File{Path: "other", Data: []byte("a")}) == none {
		t.Error("only the unchanged input may be left out")
	}
}
