package serve

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/draft/offer"
	"idlegrid/coordinator/internal/submitter/keyboard"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/jobs"
	"idlegrid/jobs/notice"
)

// folderRequest describes a client's units for the request offer.
type folderRequest struct {
	work
	Own        []string `json:"own"` // paths of the client's main script and logs
	Script     string   `json:"script"`
	Group      string   `json:"group"`
	Local      bool     `json:"local"`
	SendFolder *bool    `json:"send_folder"`
	Default    string   `json:"default"`
	Agreed     string   `json:"agreed"`
	Replies    []string `json:"replies"` // nil unless the client asks the user itself
}

// relay is the offer.Terminal of a client that asks the user itself. It repeats the replies so far, and keeps the next question.
type relay struct {
	replies  []string
	question string
}

func (*relay) IsFree() bool { return true }

func (r *relay) Ask(_ context.Context, text string) (reply string, _ error) {
	if len(r.replies) == 0 {
		r.question = text
		return "", keyboard.ErrNoAnswer
	}
	reply, r.replies = r.replies[0], r.replies[1:]
	return reply, nil
}

// Ask puts the question about the other files of the units that a file describes, if it is due. The answer is stored for the client's
// next request offer, which also reports the lack of one. A server cannot ask, because it has no terminal.
func Ask(ctx context.Context, path string, o offer.Options) error {
	_, err := chooseOtherFiles(ctx, path, o)
	return err
}

func chooseOtherFiles(ctx context.Context, path string, o offer.Options) (offerEvent, error) {
	var r folderRequest
	if err := cmp.Or(readDescription(path, &r), r.checkDir(path)); err != nil {
		return offerEvent{}, err
	}
	o.Send, o.Default, o.Agreed = r.SendFolder, r.Default, r.Agreed
	o.Wording = offer.Wording{Send: "pass send_folder=True", Decline: "pass send_folder=False", Inputs: "inputs=", Unit: "call"}
	client := &relay{replies: r.Replies}
	if r.Replies != nil {
		o.Terminal = client
	}
	choice, err := offer.Choose(ctx, offer.Job{
		Dir: r.Dir, Start: r.Start, Sent: slices.Concat(r.Shared, r.PerUnit), UnitFiles: r.PerUnit, Own: draft.Existing(r.Own...), Script: r.Script, Group: r.Group,
		IsLocal: r.Local,
	}, o)
	e := offerEvent{
		Files: choice.Files, Folders: choice.Folders, Unsent: choice.Unsent, Listed: choice.Listed, Scope: choice.Scope,
		Shares: choice.SharesUnitFiles, Agreed: choice.IsAgreed, Final: choice.IsFinal, Question: client.question,
	}
	if errors.Is(err, offer.ErrUndecided) {
		e.Undecided, err = new(partsOf(notice.Warningf("%v", err).WithHint(jobs.HintOf(err)))), nil
	}
	return e, err
}

func (h *handle) offer(start header) (offerEvent, error) {
	var notices []noticeParts
	collect := func(n notice.Notice) { notices = append(notices, partsOf(n)) }
	e, err := chooseOtherFiles(h.following, h.Path, offer.Options{Answers: h.server.answers, Notify: collect})
	e.header, e.Notices = start, notices
	return e, err
}

// outputPlace is the folder and the provenance.Delivery.Scope of some delivered files.
type outputPlace struct{ dir, scope string }

// rememberOutputs keeps the files that a request collect has delivered. They are recorded once, at exit, because a client may collect
// thousands of times.
func (s *server) rememberOutputs(place outputPlace, contents map[string]provenance.Output) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if known := s.outputs[place]; known == nil {
		s.outputs[place] = contents
	} else if len(known) < provenance.MaxRecordedOutputs {
		maps.Copy(known, contents)
	}
}

// hasDelivered reports whether this server or an earlier command has delivered a file with this content, for the same scope.
func (s *server) hasDelivered(place outputPlace, recorded *provenance.Deliveries, name string, content jobs.Digest) bool {
	last := recorded.Of(name)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.outputs[place][name].Content == content || last.Content == content && last.Scope == place.scope
}

// recordOutputs may be called only when all handles have ended.
func (s *server) recordOutputs() {
	for place, contents := range s.outputs {
		if err := provenance.UserStore().RecordOutputs(place.dir, contents, place.scope); err != nil {
			s.warn(err)
		}
	}
}
