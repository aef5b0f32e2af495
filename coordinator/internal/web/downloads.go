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

	"idlegrid/coordinator/internal/browse"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

const (
	// filePolicy keeps a user's file from running scripts or using this origin, even if a browser renders it.
	filePolicy = "default-src 'none'; frame-ancestors 'none'; sandbox"
	// sniffBytes is how much of a file http.DetectContentType considers.
	sniffBytes = 512
	// downloadBuffer is the size of the writes to a browser. An error within the first write can still be shown as a page.
	downloadBuffer = 64 << 10
)

// rasterTypes are the only content types that a user's file can get. BMP is not among them, because its signature also matches
// text such as "BMI,age".
var rasterTypes = []string{"image/png", "image/jpeg", "image/gif", "image/webp"}

// rasterType returns the content type of a raster image, or "" for any other content. File names are not considered.
func rasterType(c record.Content) (string, error) {
	start, err := readRange(c, 0, sniffBytes)
	if found := http.DetectContentType(start); err == nil && slices.Contains(rasterTypes, found) {
		return found, nil
	}
	return "", err
}

// readRange returns up to size bytes of c, starting at offset.
func readRange(c record.Content, offset, size int64) ([]byte, error) {
	r := c.Reader()
	_, skipErr := io.CopyN(io.Discard, r, offset)
	data, readErr := io.ReadAll(io.LimitReader(r, size))
	return data, errors.Join(skipErr, readErr, r.Close())
}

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
			if d.rasterType, err = rasterType(content); err != nil {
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
	return sendExport(r, ".csv", p.o.Grid.Results.Table)
}

func (p *Page) sendArchive(r *resultsRequest) error {
	return sendExport(r, ".zip", p.o.Grid.Results.Archive)
}

// sendExport sends a whole job as one file, whose name shows whether it is partial.
func sendExport(r *resultsRequest, extension string, export func(context.Context, jobs.JobID, browse.Destination) error) error {
	d := &download{out: r.out}
	return d.send(func(w io.Writer) error {
		return export(r.Context(), r.job.ID, func(partial bool) io.Writer {
			d.name = r.job.Name + "-" + r.job.ID.Short()
			if partial {
				d.name += "-partial"
			}
			d.name += extension
			return w
		})
	})
}
