package web

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/browse"
	"idlegrid/jobs/record"
)

const (
	filesPerPage = 50
	// maxShownOutput bounds what a page shows of standard output, and of standard error, in bytes.
	maxShownOutput = 64 << 10
	// maxShownImage is the size above which an image is only linked.
	maxShownImage = 16 << 20
)

// unitView is one unit with its output.
type unitView struct {
	unitRow
	Job            Job
	ListAddress    string // the page of the list that has this unit
	Previous, Next string // addresses of the neighbouring units; empty: there is none
	Columns        []string
	Problems       []string // what could not be fetched

	HasOutcome bool // if not, the fields below are empty
	ExitCode   uint32
	Outputs    []outputView
	Files      []fileView
	Images     []fileView // those of Files that are shown
	FilePager  pager
}

// outputView is a unit's standard output or standard error.
type outputView struct {
	ID, Title, Address string
	Size               int64
	Text               string
	Shortened          bool
}

type fileView struct {
	Path, Address string
	Size          int64
}

func (p *Page) showUnit(r *resultsRequest) error {
	return p.withUnit(r, func(u *browse.Unit) error {
		v := newUnitView(u, r.job)
		if u.Outcome != nil {
			if err := v.addOutcome(u.Outcome, r.URL.Query()); err != nil {
				return err
			}
		}
		p.renderResults(r, http.StatusOK, "unit", fmt.Sprintf("Unit %d of %s", v.Number, r.job.Name), v)
		return nil
	})
}

func newUnitView(u *browse.Unit, job Job) *unitView {
	v := &unitView{unitRow: unitRowOf(u.Units[0], job), Job: job, Columns: u.Columns}
	v.ListAddress = address(unitsPath(job), nil, int(v.Number/unitsPerPage)+1)
	if v.Number > 0 {
		v.Previous = unitPath(job, v.Number-1)
	}
	if v.Number+1 < job.Units {
		v.Next = unitPath(job, v.Number+1)
	}
	for _, err := range []error{u.NoOutcome, u.NoParameters} {
		if err != nil {
			v.Problems = append(v.Problems, explanation(err))
		}
	}
	return v
}

func (v *unitView) addOutcome(o *record.OutcomeStream, query url.Values) error {
	v.HasOutcome, v.ExitCode = true, o.ExitCode
	if v.Reason == fmt.Sprint("exit code ", o.ExitCode) {
		v.Reason = "" // The page already shows the exit code.
	}
	if err := v.addOutput("stdout", "Standard output", o.Stdout); err != nil {
		return err
	}
	if err := v.addOutput("stderr", "Standard error", o.Stderr); err != nil {
		return err
	}
	base := unitPath(v.Job, v.Number)
	v.FilePager.Noun = "file"
	first, end := v.FilePager.page(len(o.Files), filesPerPage, query, base, nil)
	for _, f := range o.Files[first:end] {
		contentType, err := browse.RasterType(f.Content)
		if err != nil {
			return err
		}
		file := fileView{Path: f.Path, Size: f.Content.Size, Address: base + "/file?name=" + url.QueryEscape(f.Path)}
		v.Files = append(v.Files, file)
		if contentType != "" && file.Size <= maxShownImage {
			v.Images = append(v.Images, file)
		}
	}
	return nil
}

func (v *unitView) addOutput(id, title string, c record.Content) error {
	text, err := excerpt(c)
	v.Outputs = append(v.Outputs, outputView{
		ID: id, Title: title, Address: unitPath(v.Job, v.Number) + "/" + id,
		Size: c.Size, Text: strings.ToValidUTF8(text, "\uFFFD"), Shortened: c.Size > maxShownOutput,
	})
	return err
}

// excerpt returns an output or, if it is long, its beginning and its end.
func excerpt(c record.Content) (string, error) {
	if c.Size <= maxShownOutput {
		text, err := c.Bytes()
		return string(text), err
	}
	const half = maxShownOutput / 2
	head, err := browse.ReadRange(c, 0, half)
	if err != nil {
		return "", err
	}
	tail, err := browse.ReadRange(c, c.Size-half, half)
	return fmt.Sprintf("%s\n[… %s omitted …]\n%s", head, program.Bytes(uint64(c.Size-maxShownOutput)), tail), err
}
