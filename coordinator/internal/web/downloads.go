package web

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"

	"idlegrid/coordinator/internal/browse"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

const (
	// filePolicy keeps a user's file from running scripts or using this origin, even if a browser renders it.
	filePolicy = "default-src 'none'; frame-ancestors 'none'; sandbox"
	// downloadBuffer is the size of the writes to a browser. An error within the first write can still be shown as a page.
	downloadBuffer = 64 << 10
)

// download sends bytes that come from a job. It sets its headers with the first write, so that an earlier error can be a page.
type download struct {
	out        *response
	name       string
	rasterType string // if set, the browser may show the file
	size       int64  // 0: unknown or empty
}

func (d *download) Write(p []byte) (int, error) {
	if !d.out.started {
		d.setHeaders()
	}
	return d.out.Write(p)
}

func (d *download) setHeaders() {
	disposition := "attachment"
	if d.rasterType != "" {
		disposition = "inline"
	}
	h := d.out.Header() // guard has set nosniff
	h.Set("Content-Type", cmp.Or(d.rasterType, "application/octet-stream"))
	h.Set("Content-Disposition", mime.FormatMediaType(disposition, map[string]string{"filename": d.name}))
	h.Set("Content-Security-Policy", filePolicy)
	if d.size > 0 {
		h.Set("Content-Length", strconv.FormatInt(d.size, 10))
	}
}

// send sends the bytes that write produces.
func (d *download) send(write func(io.Writer) error) error {
	buffer := bufio.NewWriterSize(d, downloadBuffer)
	if err := write(buffer); err != nil {
		return err
	}
	if !d.out.started {
		d.setHeaders() // An empty file causes no write.
	}
	return buffer.Flush()
}

// sendUnitPart sends a unit's standard output, its standard error, or one of its result files.
func (p *Page) sendUnitPart(r *resultsRequest) error {
	return p.withUnit(r, func(u *browse.Unit) error {
		name, content, err := choosePart(u, r.PathValue("part"), r.URL.Query().Get("name"))
		if err != nil {
			return err
		}
		d := &download{out: r.out, name: name, size: content.Size}
		if r.PathValue("part") == "file" {
			if d.rasterType, err = browse.RasterType(content); err != nil {
				return err
			}
		}
		return d.send(func(w io.Writer) error {
			_, err := content.WriteTo(w)
			return err
		})
	})
}

// choosePart returns the part of a unit that an address names, and a file name for it.
func choosePart(u *browse.Unit, part, file string) (name string, content record.Content, err error) {
	number := u.Units[0].Number
	if u.Outcome == nil {
		return "", content, cmp.Or(u.NoOutcome, jobs.Errorf(jobs.NotFound, "unit %d has no output", number))
	}
	name = fmt.Sprintf("unit-%d-%s.txt", number, part)
	switch part {
	case "stdout":
		return name, u.Outcome.Stdout, nil
	case "stderr":
		return name, u.Outcome.Stderr, nil
	case "file":
		if i := slices.IndexFunc(u.Outcome.Files, func(f record.StreamFile) bool { return f.Path == file }); i >= 0 {
			return path.Base(file), u.Outcome.Files[i].Content, nil
		}
	}
	return "", content, jobs.Errorf(jobs.NotFound, "unit %d has no file %.80q", number, cmp.Or(file, part))
}

func (p *Page) sendTable(r *resultsRequest) error {
	return p.sendExport(r, ".csv", p.o.Grid.Results.Table)
}

// rowsView asks what to join, or whether a line that looks like data is the header.
type rowsView struct {
	Job     Job
	From    string
	Header  string   // the doubtful one, or empty
	Problem string   // why the rows cannot be joined, or empty
	Files   []string // to choose from
}

func (p *Page) sendRows(r *resultsRequest) error {
	o := browse.RowsOptions{From: strings.TrimSpace(r.URL.Query().Get("from")), TrustHeader: r.URL.Query().Get("header") == "yes"}
	err := p.sendExport(r, "-rows.csv", func(ctx context.Context, id jobs.JobID, to browse.Destination) error {
		return p.o.Grid.Results.Rows(ctx, id, o, to)
	})
	v := rowsView{Job: r.job, From: o.From}
	if doubt, ok := errors.AsType[browse.DoubtfulHeaderError](err); ok {
		v.Header = shorten(doubt.Header)
		p.renderResults(r, http.StatusOK, "rows", "Is this a header?", v)
	} else if refusal, ok := errors.AsType[browse.RowsError](err); ok {
		v.Problem, v.Files = sentence(refusal), refusal.Files[:min(len(refusal.Files), filesPerPage)]
		p.renderResults(r, http.StatusBadRequest, "rows", "Choose the rows to join", v)
	} else {
		return err
	}
	return nil
}

// sendPreview sends the image that the list of units shows for a unit.
func (p *Page) sendPreview(r *resultsRequest) error {
	number, err := unitNumber(r.PathValue("unit"), r.job)
	if err != nil {
		return err
	}
	first := number - number%unitsPerPage
	list, err := p.o.Grid.Results.RecentUnits(r.Context(), r.job.ID, first, min(first+unitsPerPage, r.job.Units))
	if err != nil {
		return err
	}
	image := list.Units[number-first].Preview.Image
	if image == nil {
		return jobs.Errorf(jobs.NotFound, "unit %d has no preview image", number)
	}
	d := &download{out: r.out, name: path.Base(image.Path), rasterType: image.Type, size: int64(len(image.Data))}
	_, err = d.Write(image.Data)
	return err
}

func (p *Page) sendArchive(r *resultsRequest) error {
	return p.sendExport(r, ".zip", p.o.Grid.Results.Archive)
}

// sendExport sends a whole job as one file, whose name shows whether it is partial.
func (p *Page) sendExport(r *resultsRequest, extension string, export func(context.Context, jobs.JobID, browse.Destination) error) error {
	d := &download{out: r.out}
	err := d.send(func(w io.Writer) error {
		return export(r.Context(), r.job.ID, func(partial bool) io.Writer {
			d.name = r.job.Name + "-" + r.job.ID.Short()
			if partial {
				d.name += "-partial"
			}
			d.name += extension
			return w
		})
	})
	if err == nil && p.o.Grid.Downloaded != nil {
		p.o.Grid.Downloaded(r.login.who.ID, r.job)
	}
	return err
}
