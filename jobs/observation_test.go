package jobs

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
)

func TestObservationSurvivesEncoding(t *testing.T) {
	for _, want := range []Observation{{}, {Unwritable: []string{"a/b"}}, {Missing: []string{"a\n\"b"}, Listed: []Listing{{"data", map[string]int{".csv": 2}}}, Partial: true}} {
		if got, ok := DecodeObservation(want.Encode()); !ok || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, %v, want %+v", got, ok, want)
		}
	}
	for _, text := range []string{"", "[", `{"missing": 1}`, `{"missing": ["` + strings.Repeat("a", MaxObservation) + `"]}`} {
		if _, ok := DecodeObservation(text); ok {
			t.Errorf("%.40q was accepted", text)
		}
	}
}

func TestLongObservationKeepsTheFirstPathsOfBothLists(t *testing.T) {
	var o Observation
	for i := range 1000 {
		o.Missing, o.Listed = append(o.Missing, fmt.Sprint(i)), append(o.Listed, Listing{Folder: fmt.Sprint(i)})
	}
	if got, ok := DecodeObservation(o.Encode()); !ok || !got.Partial || got.Missing[20] != "20" || got.Listed[20].Folder != "20" {
		t.Errorf("got %+v, %v", got, ok)
	}
	if got := (Observation{Missing: []string{strings.Repeat("a", MaxObservation)}}).Encode(); got != `{"partial":true}` {
		t.Errorf("got %.40s", got)
	}
}

func TestUnwritableFoldersDoNotCrowdOutMissingPaths(t *testing.T) {
	var o Observation
	for i := range 300 {
		o.Missing, o.Unwritable = append(o.Missing, fmt.Sprint(i)), append(o.Unwritable, fmt.Sprint("folder", i))
	}
	if got, ok := DecodeObservation(o.Encode()); !ok || !got.Partial || len(got.Missing) != 300 || got.Unwritable[20] != "folder20" {
		t.Errorf("got %+v, %v", got, ok)
	}
}

func TestRewrittenFilesAreShortenedFirstAndWithoutPartial(t *testing.T) {
	o := Observation{Missing: []string{"a"}, Unwritable: []string{"b"}}
	for i := range 1000 {
		o.Rewritten = append(o.Rewritten, fmt.Sprint("file", i))
	}
	if got, ok := DecodeObservation(o.Encode()); !ok || got.Partial || len(got.Missing)+len(got.Unwritable) != 2 || got.Rewritten[20] != "file20" {
		t.Errorf("got %+v, %v", got, ok)
	}
}
