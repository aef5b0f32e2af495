package browse

import (
	"bytes"
	"context"
	"strings"
	"sync/atomic"
	"time"

	"idlegrid/coordinator/internal/submitter/gridclient/sleepers"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

const (
	// previewTimeout and previewBytes bound the time for the previews of one list, and the packs that are fetched for them.
	previewTimeout = 2 * time.Second
	previewBytes   = 32 << 20
	// maxPreviewLine bounds the start of standard output in a preview, in bytes.
	maxPreviewLine = 120
	// maxPreviewImage and maxPreviewImages bound one image, and all images of a list, in bytes. The browser scales them.
	maxPreviewImage  = 1 << 20
	maxPreviewImages = 8 << 20
	// maxPreviewFiles is how many files of a unit are searched for an image.
	maxPreviewFiles = 20
	// listLife is how long a list's images are kept for the browser to load them, and maxLists for how many lists.
	listLife = time.Minute
	maxLists = 8
)

// Preview is the start of a unit's result.
type Preview struct {
	Line    string // the first line of standard output, possibly shortened
	Image   *Image // the first raster image, or nil
	LeftOut bool   // the result or its image was too large, or did not arrive in time
}

// Image is a result file that a browser can show.
type Image struct {
	Path, Type string
	Data       []byte
}

// listKey names the units in [first, end) of a job.
type listKey struct {
	job        jobs.JobID
	first, end uint64
}

// cachedList is a List that the cache can hold. It owns no files.
type cachedList struct{ List }

func (cachedList) Close() error { return nil }

// Units lists the current state of the units in [first, end), with previews. The caller must not modify the list.
func (r *Reader) Units(ctx context.Context, id jobs.JobID, first, end uint64) (List, error) {
	r.lists.drop(listKey{id, first, end})
	return r.RecentUnits(ctx, id, first, end)
}

// RecentUnits is Units, but may return the list of an earlier call. It lets a browser load a list's images without further
// transfers from agents.
func (r *Reader) RecentUnits(ctx context.Context, id jobs.JobID, first, end uint64) (list List, err error) {
	open := func() (l cachedList, err error) {
		err = r.withJob(ctx, id, func(s *session) error {
			window, err := s.window(ctx, first, end)
			if err != nil {
				return err
			}
			l.List = s.list(ctx, numbered(window))
			s.addPreviews(ctx, window.Units, l.Units)
			return context.Cause(ctx) // A cancelled request must not leave an incomplete list in the cache.
		})
		return l, err
	}
	err = r.lists.with(ctx, listKey{id, first, end}, open, func(l cachedList) error {
		list = l.List
		return nil
	})
	return list, err
}

// addPreviews reads the results that awake agents supply within the limits.
func (s *session) addPreviews(ctx context.Context, units []job.Unit, summaries []Summary) {
	ctx, cancel := context.WithTimeout(sleepers.WithoutWaking(ctx), previewTimeout)
	defer cancel()
	var imageBytes atomic.Int64
	errs := s.eachOutcome(ctx, units, previewBytes, func(i int, o *record.OutcomeStream) error {
		return summaries[i].Preview.read(o, &imageBytes)
	})
	for i, err := range errs {
		if summaries[i].Preview.LeftOut = err != nil; err != nil {
			s.log.Debug("a preview is left out", "unit", summaries[i].Number, "err", err)
		}
	}
}

// read fills the preview, and adds the size of its image to imageBytes. After an error, the line may still be set.
func (p *Preview) read(o *record.OutcomeStream, imageBytes *atomic.Int64) (err error) {
	if p.Line, err = firstLine(o.Stdout); err != nil {
		return err
	}
	for _, f := range o.Files[:min(len(o.Files), maxPreviewFiles)] {
		contentType, err := RasterType(f.Content)
		if err != nil {
			return err
		}
		if contentType == "" {
			continue
		}
		if f.Content.Size > maxPreviewImage || imageBytes.Add(f.Content.Size) > maxPreviewImages {
			return errTooLarge
		}
		data, err := f.Content.Bytes()
		if err == nil {
			p.Image = &Image{Path: f.Path, Type: contentType, Data: data}
		}
		return err
	}
	return nil
}

// firstLine returns the start of an output, with an ellipsis if more follows.
func firstLine(c record.Content) (string, error) {
	start, err := ReadRange(c, 0, maxPreviewLine)
	line, rest, _ := bytes.Cut(start, []byte("\n"))
	text := strings.ToValidUTF8(strings.TrimSuffix(string(line), "\r"), "\uFFFD")
	if len(rest) > 0 || c.Size > maxPreviewLine {
		text += "…"
	}
	return text, err
}
