package serve

import (
	"cmp"
	"encoding/json"
	"errors"
	"os"

	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/draft/companions"
	"idlegrid/coordinator/internal/submitter/draft/unsent"
	"idlegrid/coordinator/internal/submitter/draft/winpath"
	"idlegrid/jobs"
	"idlegrid/jobs/notice"
)

// answer handles a request about the user's files, and returns its only event.
func (h *handle) answer() (any, error) {
	start := header{"answer", h.ID}
	switch h.Request {
	case requestCompanions:
		companions, err := companionsIn(h.Path)
		return companionsEvent{start, companions}, err
	case requestUnsent:
		missing, err := findUnsent(h.Path)
		return unsentEvent{start, lacksOf(missing)}, err
	case requestReview:
		return reviewUnit(start, h.Path)
	case requestFolders:
		return selectFolders(start, h.Path)
	case requestOffer:
		return h.offer(start)
	case requestFlush:
		return start, h.flushTree()
	case requestDescribe:
		return describe(start, h.Path)
	case requestJudge:
		return judge(start, h.Path)
	default:
		return h.collect(start)
	}
}

func companionsIn(dir string) (map[string][]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, os.ErrPermission) { // A folder may allow opening its files, but not listing them.
		return nil, jobs.Errorf(jobs.Invalid, "cannot list the companion files: %w", err)
	}
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name()
	}
	return companions.Find(os.DirFS(dir), names), nil
}

// work describes a client's units. It is in a file, because it may be larger than a request.
type work struct {
	Dir       string          `json:"dir"`
	Shared    []string        `json:"shared"`
	PerUnit   []string        `json:"per_unit"`
	Scripts   []unsent.Script `json:"scripts"`
	Variables []string        `json:"variables"`
	Set       []string        `json:"set"` // the names of the client's variables, which may have changed since it started the server
	// LeavesWindows is set if the client runs on Windows, and its units may run on Linux.
	LeavesWindows bool `json:"leaves_windows"`

	// Values are the strings among the units' arguments, for the request folders.
	Values []string `json:"values"`

	// The fields below describe one unit's result, for a review.
	Stderr    string           `json:"stderr"`
	Written   []string         `json:"written"`
	Mentioned []unsent.Missing `json:"mentioned"`
}

// readDescription decodes the JSON file that a request names.
func readDescription(path string, into any) error {
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, into)
	}
	if err != nil {
		return jobs.Errorf(jobs.Invalid, "cannot read the description %s: %w", path, err)
	}
	return nil
}

func readWork(path string) (w work, err error) {
	err = readDescription(path, &w)
	return w, cmp.Or(err, w.checkDir(path))
}

func (w *work) checkDir(path string) error {
	if w.Dir == "" {
		return jobs.Errorf(jobs.Invalid, `cannot read the description %s: it needs the field "dir"`, path)
	}
	return nil
}

func findUnsent(path string) ([]unsent.Missing, error) {
	w, err := readWork(path)
	if err != nil {
		return nil, err
	}
	job := unsent.Job{
		Dir: w.Dir, Shared: w.Shared, PerUnit: w.PerUnit, Scripts: w.Scripts, Variables: withValues(w.Variables),
		RunsOnLinux: w.LeavesWindows, IgnoresCase: w.LeavesWindows, GetsPaths: true,
	}
	return unsent.Find(job, withValues(w.Set)), nil
}

func lacksOf(missing []unsent.Missing) []draft.Lack {
	lacks := make([]draft.Lack, len(missing))
	for i, m := range missing {
		lacks[i] = draft.Lack{Missing: m, Topic: m.Risk().Name}
		if m.Kind == unsent.Spelling { // Python users accept the risk under the relative glob, which needs no raw string.
			lacks[i].Topic = notice.MissingFile.About(winpath.Appended(m.Name)).Name
		}
	}
	return lacks
}

// reviewUnit compares the result of one unit with the client's folder.
func reviewUnit(start header, path string) (reviewEvent, error) {
	unit, err := readWork(path)
	if err != nil {
		return reviewEvent{}, err
	}
	review := unsent.Review{Mentioned: unit.Mentioned}
	review.Add(unit.Written)
	return reviewEvent{start, review.Mentioned, lacksOf(unsent.ReportedMissing(unit.Dir, []byte(unit.Stderr)))}, nil
}

// withValues gives the client's variables the values that they had when it started this process. It may have set
// others since.
func withValues(names []string) unsent.Environment {
	env := unsent.Environment{}
	for _, name := range names {
		env.Set(name, cmp.Or(os.Getenv(name), "unknown"))
	}
	return env
}
