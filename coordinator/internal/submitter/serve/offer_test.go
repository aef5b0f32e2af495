package serve

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/results/provenance"
)

func TestOfferRequest(t *testing.T) {
	withLocalSession(t, func(s *session, _ *sleepers) {
		dir := folderWith(s.t, "main.py", "lib.py", "data/1.csv", "a.ini")
		ask := func(keys string) event {
			text := fmt.Sprintf(`{"dir": %q, "shared": ["lib.py"], "per_unit": ["data/1.csv"], "own": [%q], "script": "main.py", %s}`,
				dir, filepath.Join(dir, "main.py"), keys)
			return s.ask(request{Request: requestOffer, Path: filepath.Join(folderWith(s.t, "work="+text), "work")}, "answer")
		}
		for keys, want := range map[string]string{
			`"send_folder": null`:  "undecided",
			`"replies": []`:        "undecided, asks",
			`"replies": ["list"]`:  "undecided, asks",
			`"replies": ["", "y"]`: "a.ini, shares, agreed",
			`"agreed": "another"`:  "undecided",
			fmt.Sprintf(`"agreed": %q`, ask(`"default": ""`).Scope): "a.ini, shares, agreed",
			`"send_folder": true`:  "a.ini, shares",
			`"default": "true"`:    "a.ini, shares",
			`"send_folder": false`: "final",
			`"default": "false"`:   "final",
		} {
			e := ask(keys)
			got := e.Files
			for i, isSet := range []bool{e.Undecided != nil, e.Question != "", e.Shares, e.Agreed, e.Final} {
				if isSet {
					got = append(got, []string{"undecided", "asks", "shares", "agreed", "final"}[i])
				}
			}
			if strings.Join(got, ", ") != want || !slices.Equal(e.Listed, []string{".", "data"}) || len(e.Files)+len(e.Unsent) != 1 {
				s.t.Errorf("%s: %+v", keys, e)
			}
		}
	})
}

func TestCollectedFilesCountAsOutputs(t *testing.T) {
	into := folderWith(t, "kept=mine")
	withLocalSession(t, func(s *session, _ *sleepers) {
		s.ask(request{Request: requestCollect, Path: folderWith(s.t, "out/new", "kept=theirs"), Into: into, Scope: "s"}, "answer")
	})
	outputs := provenance.UserStore().Outputs(into)
	if outputs.Of("out/new").Scope != "s" || outputs.Of("out/new").Content.IsZero() || !outputs.Of("kept").Time.IsZero() {
		t.Errorf("new: %v, kept: %v", outputs.Of("out/new"), outputs.Of("kept"))
	}
}
