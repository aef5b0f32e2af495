package serve

import (
	"cmp"
	"context"
	"io/fs"
	"slices"

	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/offer"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs/notice"
)

// folderRequest describes a client's units for the request offer.
type folderRequest struct {
	work
	Own        []string `json:"own"` // paths of the client's main script and logs
	Script     string   `json:"script"`
	Group      string   `json:"group"`
	Folders    []string `json:"folders"` // that the units get without their files
	SendFolder *bool    `json:"send_folder"`
}

// Ask puts the question about the other files of the units that a file describes, if it is due. The answer is stored for the client's
// next request offer. A server cannot ask, because it has no terminal.
func Ask(ctx context.Context, path string, o offer.Options) error {
	_, _, err := chooseOtherFiles(ctx, path, o)
	return err
}

func chooseOtherFiles(ctx context.Context, path string, o offer.Options) (r folderRequest, _ offer.Choice, err error) {
	if err := cmp.Or(readDescription(path, &r), r.checkDir(path)); err != nil {
		return r, offer.Choice{}, err
	}
	o.Send, o.Wording = r.SendFolder, offer.Wording{SendFolder: "send_folder=True", Inputs: "inputs="}
	job := offer.Job{Dir: r.Dir, Sent: slices.Concat(r.Shared, r.PerUnit), Own: draft.Existing(r.Own...), Script: r.Script, Group: r.Group}
	choice, err := offer.Choose(ctx, job, o)
	return r, choice, err
}

func (h *handle) offer(start header) (offerEvent, error) {
	e := offerEvent{header: start}
	collect := func(n notice.Notice) { e.Notices = append(e.Notices, partsOf(n)) }
	r, choice, err := chooseOtherFiles(h.following, h.Path, offer.Options{Answers: h.server.answers, Notify: collect})
	e.Files, e.Folders, e.Unsent, e.Listed = choice.Files, choice.Folders, choice.Unsent, choice.Listed
	e.Whole, e.NeedsAnswer = choice.IsWhole(slices.Concat(r.Folders, choice.Folders)), choice.NeedsAnswer
	return e, err
}

// rememberOutputs keeps the names of the files that a request collect has delivered. They are recorded once, at exit, because a client may
// collect thousands of times.
func (s *server) rememberOutputs(from fs.FS, into string, withheld []withheldFile) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return fs.WalkDir(from, ".", func(name string, e fs.DirEntry, err error) error {
		if len(s.outputs[into]) >= results.MaxRecordedOutputs {
			return fs.SkipAll
		}
		if err == nil && !e.IsDir() && !slices.ContainsFunc(withheld, func(w withheldFile) bool { return w.Path == name }) {
			s.outputs[into] = append(s.outputs[into], name)
		}
		return err
	})
}

// recordOutputs may be called only when all handles have ended.
func (s *server) recordOutputs() {
	for dir, paths := range s.outputs {
		if err := results.UserWritten().RecordOutputs(dir, paths); err != nil {
			s.warn(err)
		}
	}
}
