package serve

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/draft/sent"
	"idlegrid/coordinator/internal/submitter/draft/unsent"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/risk"
	"idlegrid/coordinator/internal/timing"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/textfile"
)

const (
	protocolVersion = 1
	// protocolRevision grows with each addition that a client must be able to rely on.
	protocolRevision = 2
	// maxLine bounds a request in bytes, without its line ending.
	maxLine = 1 << 20
)

// The first three requests open a handle for a job, and the next three close one. The others open a handle with one answer.
const (
	requestCheck  = "check"
	requestSubmit = "submit"
	requestAttach = "attach"
	requestAck    = "ack"
	requestCancel = "cancel"
	requestDetach = "detach"

	requestCompanions = "companions"
	requestUnsent     = "unsent"
	requestReview     = "review"
	requestCollect    = "collect"
	requestDescribe   = "describe"
	requestFolders    = "folders"
	requestOffer      = "offer"
	requestFlush      = "flush"
	requestJudge      = "judge"
)

type request struct {
	Request      string   `json:"request"`
	ID           string   `json:"id"`
	Path         string   `json:"path"`
	Allow        []string `json:"allow"`
	AbsolutePath string   `json:"absolute_path"`
	AcceptRisks  []string `json:"accept_risks"`
	CancelOnExit bool     `json:"cancel_on_exit"`
	Python       bool     `json:"python"`
	Job          string   `json:"job"`
	Into         string   `json:"into"`
	Start        string   `json:"start"`
	Replace      bool     `json:"replace"`
	Trusted      bool     `json:"trusted"`
	Now          bool     `json:"now"`
	Scope        string   `json:"scope"`
	Had          []string `json:"had"`
}

// fileRequests returns the requests about the user's files. The last release's Python package sends only those that hello lists.
func fileRequests() []string {
	return []string{
		requestCompanions, requestUnsent, requestCollect, requestDescribe, requestReview, requestFolders, requestOffer, requestFlush, requestJudge,
	}
}

func (r *request) opens() bool {
	return r.Request == requestCheck || r.Request == requestSubmit || r.Request == requestAttach || slices.Contains(fileRequests(), r.Request)
}

// readLine returns the next line, cut after more than maxLine bytes. The last line may come with io.EOF.
func readLine(in *bufio.Reader) (line []byte, err error) {
	for {
		part, err := in.ReadSlice('\n')
		if len(line) <= maxLine+len("\r\n") {
			line = append(line, part...)
		}
		if !errors.Is(err, bufio.ErrBufferFull) {
			return bytes.TrimSuffix(bytes.TrimSuffix(line, []byte("\n")), []byte("\r")), err
		}
	}
}

// readRequests passes each request to handle, or the reason why a line is not one. It returns nil at the end of input.
func readRequests(in io.Reader, handle func(request, error)) error {
	for lines := bufio.NewReader(in); ; {
		line, err := readLine(lines)
		if text := textfile.Decode(line); len(line) > maxLine {
			handle(request{}, jobs.Errorf(jobs.Invalid, "a request is longer than %d bytes", maxLine))
		} else if len(bytes.TrimSpace(text)) > 0 {
			handle(parseRequest(text))
		}
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

// parseRequest returns the request's id even with an error, if it has one.
func parseRequest(line []byte) (r request, err error) {
	if !utf8.Valid(line) {
		return r, jobs.Errorf(jobs.Invalid, "a request is not valid UTF-8")
	}
	if err := json.Unmarshal(line, &r); err != nil {
		if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && wrong.Field != "" {
			return r, jobs.Errorf(jobs.Invalid, "the field %q of a request has the wrong type: %s", wrong.Field, wrong.Value)
		}
		return r, jobs.WithHint(jobs.Errorf(jobs.Invalid, "a request is not a JSON object: %.80q", line), "send one JSON object on each line")
	}
	known := append([]string{requestCheck, requestSubmit, requestAttach, requestAck, requestCancel, requestDetach}, fileRequests()...)
	var missing string
	switch {
	case !slices.Contains(known, r.Request):
		return r, jobs.Errorf(jobs.Invalid, "unknown request %.40q: expected %s", r.Request, wording.Either(known))
	case r.ID == "":
		missing = "id"
	case r.Request == requestAttach && r.Job == "":
		missing = "job"
	case r.Request != requestAttach && r.opens() && r.Path == "":
		missing = "path"
	case (r.Request == requestCollect || r.Request == requestFlush) && r.Into == "":
		missing = "into"
	default:
		return r, nil
	}
	return r, jobs.Errorf(jobs.Invalid, "the request %s needs the field %q", r.Request, missing)
}

// header starts every event.
type header struct {
	Event string `json:"event"`
	ID    string `json:"id,omitempty"`
}

type helloEvent struct {
	header
	Protocol    int               `json:"protocol"`
	Revision    int               `json:"revision"`
	Version     string            `json:"version"`
	Cores       int               `json:"cores"`
	Scratch     string            `json:"scratch"`
	SecretNames sent.NamePatterns `json:"secret_names"`
	Cache       string            `json:"cache"`
	Requests    []string          `json:"requests"`
}

type poolEvent struct {
	header
	Cores int `json:"cores"`
}

type checkedEvent struct {
	header
	TimeoutSeconds   float64 `json:"timeout_seconds"`
	TimeoutIsDefault bool    `json:"timeout_is_default,omitempty"`
	Cores            int     `json:"cores"`
}

type submittedEvent struct {
	header
	Job   string `json:"job"`
	Name  string `json:"name"`
	Units uint64 `json:"units"`
	State string `json:"state"`
}

// messageEvent is a waiting event, or the start of a notice.
type messageEvent struct {
	header
	Message string `json:"message"`
}

// noticeEvent has a notice both as a formatted message and in parts.
type noticeEvent struct {
	messageEvent
	noticeParts
}

type noticeParts struct {
	Level notice.Kind `json:"level"`
	Text  string      `json:"text"`
	Hint  string      `json:"hint,omitempty"`
	Name  string      `json:"name,omitempty"`
}

// partsOf gives risks and notes the level of a warning, because clients need not know other levels. Their names identify them.
func partsOf(n notice.Notice) noticeParts {
	if n.Kind == notice.Risk || n.Kind == notice.Note {
		n.Kind = notice.Warning
	}
	return noticeParts{n.Kind, n.Text, n.Hint, n.Name}
}

// timingEvent is a notice about long or restarted units.
type timingEvent struct {
	noticeEvent
	Kind     timing.Kind `json:"kind"`
	Template string      `json:"template"`
	Named    []uint64    `json:"named_units,omitempty"`
}

type resultEvent struct {
	header
	Unit     uint64               `json:"unit"`
	Status   string               `json:"status"`
	Failure  *results.MetaFailure `json:"failure,omitempty"`
	Stopped  bool                 `json:"stopped,omitempty"`
	Folder   string               `json:"folder"`
	Warnings []unitWarning        `json:"warnings,omitempty"`
}

type unitWarning struct {
	noticeParts
	Topic string `json:"topic"`
}

type doneEvent struct {
	header
	State    string `json:"state"`
	Accepted uint64 `json:"accepted"`
	Failed   uint64 `json:"failed"`
}

type companionsEvent struct {
	header
	Companions map[string][]string `json:"companions"`
}

type unsentEvent struct {
	header
	Missing []draft.Lack `json:"missing"`
	// AbsolutePath is the value for the request submit. Notices concern it.
	AbsolutePath string        `json:"absolute_path,omitempty"`
	Notices      []noticeParts `json:"notices,omitempty"`
}

type reviewEvent struct {
	header
	Mentioned []unsent.Missing `json:"mentioned,omitempty"`
	Reported  []draft.Lack     `json:"reported,omitempty"`
}

type judgeEvent struct {
	header
	Notes   []string      `json:"notes,omitempty"`
	Notices []noticeParts `json:"notices,omitempty"` // the notes about lacks
	Error   *errorEvent   `json:"error,omitempty"`
}

type describeEvent struct {
	header
	sent.Description
	Risks   []string `json:"risks"`   // their names
	Warning string   `json:"warning"` // lists Risks
	Remedy  string   `json:"remedy,omitempty"`
}

type foldersEvent struct {
	header
	Folders []string `json:"folders"` // relative to the client's folder; their parents exist too
	Listed  []string `json:"listed"`  // the folders on whose entries the answer depends
	Warning string   `json:"warning"` // empty unless a limit has left out a folder
}

type offerEvent struct {
	header
	Files     []string      `json:"files,omitempty"`
	Folders   []string      `json:"folders,omitempty"`
	Unsent    []string      `json:"unsent,omitempty"`
	Listed    []string      `json:"listed,omitempty"`
	Scope     string        `json:"scope"`
	Shares    bool          `json:"shares"`
	Agreed    bool          `json:"agreed"`
	Final     bool          `json:"final"`
	Undecided *noticeParts  `json:"undecided,omitempty"`
	Question  string        `json:"question,omitempty"`
	Notices   []noticeParts `json:"notices,omitempty"`
}

type collectEvent struct {
	header
	Withheld []withheldFile `json:"withheld"`
	Backups  string         `json:"backups,omitempty"`
}

type withheldFile struct {
	Path        string `json:"path"`
	Reason      string `json:"reason"`
	Replaceable bool   `json:"replaceable"`
}

type errorEvent struct {
	header
	Kind     string    `json:"kind"`
	Message  string    `json:"message"`
	Hint     string    `json:"hint"`
	Problems []problem `json:"problems,omitempty"`
	Risks    []string  `json:"risks,omitempty"`
}

type problem struct {
	File    string `json:"file"`
	Line    int    `json:"line"`
	Field   string `json:"field"`
	Message string `json:"message"`
	Hint    string `json:"hint"`
}

func newErrorEvent(id string, err error) errorEvent {
	e := errorEvent{
		header: header{"error", id}, Kind: strings.ReplaceAll(jobs.KindOf(err).String(), " ", "_"), Message: err.Error(), Hint: jobs.HintOf(err),
	}
	if stop, ok := errors.AsType[*risk.Error](err); ok {
		e.Risks = risk.Names(stop.Risks)
	}
	problems, _ := errors.AsType[manifest.Problems](err)
	for _, p := range problems {
		e.Problems = append(e.Problems, problem{File: p.File, Line: p.Line, Field: p.Field, Message: p.Message, Hint: p.Hint})
	}
	return e
}
