package serve

import (
	"cmp"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/draft/companions"
	"idlegrid/coordinator/internal/submitter/draft/folders"
	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/draft/offer"
	"idlegrid/coordinator/internal/submitter/draft/unsent"
	"idlegrid/coordinator/internal/submitter/draft/winpath"
	"idlegrid/jobs"
	"idlegrid/jobs/jobdir"
	"idlegrid/jobs/manifest"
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
		return findUnsent(start, h.Path)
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
	Start     string          `json:"start"` // the subfolder of Dir in which the units start, or ""
	Shared    []string        `json:"shared"`
	PerUnit   []string        `json:"per_unit"`
	Scripts   []unsent.Script `json:"scripts"`
	Variables []string        `json:"variables"`
	Set       []string        `json:"set"` // the names of the client's variables, which may have changed since it started the server
	// LeavesWindows is set if the client runs on Windows, and its units may run on Linux.
	LeavesWindows bool `json:"leaves_windows"`

	// Values are the strings among the units' arguments. The request unsent needs only those with the absolute path of Dir.
	Values []string `json:"values"`

	// The fields below describe one unit's result, for a review.
	AbsolutePath string           `json:"absolute_path"`
	Stderr       string           `json:"stderr"`
	Written      []string         `json:"written"`
	Mentioned    []unsent.Missing `json:"mentioned"`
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
	_, _, err := offer.Root(w.Dir, filepath.Join(w.Dir, w.Start))
	return err
}

func findUnsent(start header, path string) (unsentEvent, error) {
	w, err := readWork(path)
	if err != nil {
		return unsentEvent{}, err
	}
	dir, err := jobdir.Open(w.Dir, nil)
	if err != nil {
		return unsentEvent{}, err
	}
	defer dir.Close()
	e, own := unsentEvent{header: start}, jobfile.OwnPathOf(w.Dir, w.Start, filepath.Join(w.Dir, w.Start))
	for _, script := range w.Scripts {
		if strings.HasSuffix(script.Name, ".py") { // A module may come from another folder.
			w.Values = append(w.Values, script.Text)
		}
	}
	for _, n := range draft.JudgeOwnPath(own, dir, "a call", w.Values, slices.Concat(w.Shared, w.PerUnit), e.mount) {
		e.Notices = append(e.Notices, partsOf(n))
	}
	for i := 0; i < len(w.Scripts) && e.AbsolutePath != ""; i++ {
		w.Scripts[i].Text = string(own.MadeRelative([]byte(w.Scripts[i].Text)))
	}
	job := unsent.Job{
		Dir: w.Dir, Start: w.Start, Shared: w.Shared, PerUnit: w.PerUnit, Scripts: w.Scripts, Variables: withValues(w.Variables),
		RunsOnLinux: w.LeavesWindows, IgnoresCase: w.LeavesWindows, GetsPaths: true,
	}
	e.Missing = w.lacksOf(unsent.Find(job, withValues(w.Set)))
	return e, nil
}

func (e *unsentEvent) mount(path string) bool {
	if manifest.CanMountAt(path) {
		e.AbsolutePath = path
	}
	return e.AbsolutePath != ""
}

func (w *work) lacksOf(missing []unsent.Missing) []draft.Lack {
	lacks := make([]draft.Lack, len(missing))
	for i, m := range missing {
		lacks[i] = draft.Lack{Missing: m, Topic: m.Risk().Name}
		if m.Kind == unsent.File && w.Start != "" {
			lacks[i].Value = folders.Relative(w.Start, m.Name)
		} else if m.Kind == unsent.Spelling { // Python users accept the risk under the relative glob, which needs no raw string.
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
	review := unsent.Review{Dir: unit.Dir, Start: unit.Start, AbsolutePath: unit.AbsolutePath, Mentioned: unit.Mentioned}
	review.Add(unit.Written)
	return reviewEvent{start, review.Mentioned, unit.lacksOf(review.ReportedMissing([]byte(unit.Stderr)))}, nil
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
