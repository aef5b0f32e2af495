package serve

import (
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"testing"

	"idlegrid/coordinator/internal/submitter/results"
)

func TestOfferRequest(t *testing.T) {
	withLocalSession(t, func(s *session, _ *sleepers) {
		dir := folderWith(s.t, "main.py", "lib.py", "data/1.csv", "a.ini")
		ask := func(setting string) event {
			text := fmt.Sprintf(`{"dir": %q, "shared": ["lib.py"], "per_unit": ["data/1.csv"], "own": [%q], "send_folder": %s}`,
				dir, filepath.Join(dir, "main.py"), setting)
			return s.ask(request{Request: requestOffer, Path: filepath.Join(folderWith(s.t, "work="+text), "work")}, "answer")
		}
		if got := ask("null"); got.Files != nil || !slices.Equal(got.Unsent, []string{"a.ini"}) || got.Whole {
			s.t.Errorf("without the setting: %+v", got)
		}
		if got := ask("true"); !slices.Equal(got.Files, []string{"a.ini"}) || !slices.Equal(got.Listed, []string{".", "data"}) ||
			runtime.GOOS == "linux" && !got.Whole {
			s.t.Errorf("with the setting: %+v", got)
		}
	})
}

func TestCollectedFilesCountAsOutputs(t *testing.T) {
	into := folderWith(t, "kept=mine")
	withLocalSession(t, func(s *session, _ *sleepers) {
		s.ask(request{Request: requestCollect, Path: folderWith(s.t, "out/new", "kept=theirs"), Into: into}, "answer")
	})
	outputs := results.UserWritten().Outputs(into)
	if outputs.Of("out/new").Time.IsZero() || !outputs.Of("kept").Time.IsZero() {
		t.Errorf("new: %v, kept: %v", outputs.Of("out/new"), outputs.Of("kept"))
	}
}
