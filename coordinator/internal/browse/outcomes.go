package browse

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"sync"

	"idlegrid/coordinator/internal/submitter/gridclient/download"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/jobs/record"
)

const (
	// maxPack is the largest blob that is fetched for an excerpt. Agents make packs of 8 MiB, or with one larger outcome.
	maxPack = 16 << 20
	// parallelPacks is how many packs are fetched at the same time for excerpts.
	parallelPacks = 4
	// sniffBytes is how much of a file http.DetectContentType considers.
	sniffBytes = 512
)

var errTooLarge = errors.New("the result is too large")

// eachOutcome calls use, possibly concurrently, with the outcome of each unit that has one. It fetches each pack once, and at most
// budget bytes in all. It returns an error or nil for each unit. These errors may name agents.
func (s *session) eachOutcome(ctx context.Context, units []job.Unit, budget int64, use func(i int, o *record.OutcomeStream) error) []error {
	errs := make([]error, len(units))
	slots := make(chan struct{}, parallelPacks)
	var running sync.WaitGroup
	for _, group := range groupByPack(units) {
		size := units[group[0]].From.Pack.Size
		if size > min(budget, maxPack) {
			for _, i := range group {
				errs[i] = errTooLarge
			}
			continue
		}
		budget -= size
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			s.readPack(ctx, units, group, errs, use)
		})
	}
	running.Wait()
	return errs
}

// groupByPack returns the indexes of the units that have an outcome, in the order of each pack's first unit.
func groupByPack(units []job.Unit) (groups [][]int) {
	positions := map[job.Pack]int{}
	for i := range units {
		pack := units[i].Pack()
		if pack.Blob.IsZero() || units[i].Outcome.IsZero() {
			continue
		}
		if _, known := positions[pack]; !known {
			positions[pack], groups = len(groups), append(groups, nil)
		}
		groups[positions[pack]] = append(groups[positions[pack]], i)
	}
	return groups
}

// readPack is eachOutcome for the units of one group. It sets only their errors.
func (s *session) readPack(ctx context.Context, units []job.Unit, group []int, errs []error, use func(int, *record.OutcomeStream) error) {
	read := func(pack *download.ResultPack, i int) error {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		outcome, _, err := pack.Outcome(units[i].Index, units[i].Outcome)
		if err != nil {
			return err
		}
		return use(i, outcome)
	}
	first := &units[group[0]]
	err := s.client.Files.WithPack(ctx, *first.Run, first.From, s.client.Files.Downloads.Expect(first.From.Pack.Size), func(pack *download.ResultPack) error {
		for _, i := range group {
			errs[i] = read(pack, i)
		}
		return nil
	})
	for _, i := range group {
		errs[i] = errors.Join(errs[i], err)
	}
}

// rasterTypes are the only content types that a user's file can get. BMP is not among them, because its signature also matches
// text such as "BMI,age".
var rasterTypes = []string{"image/png", "image/jpeg", "image/gif", "image/webp"}

// RasterType returns the content type of a raster image, or "" for any other content. File names are not considered.
func RasterType(c record.Content) (string, error) {
	start, err := ReadRange(c, 0, sniffBytes)
	if found := http.DetectContentType(start); err == nil && slices.Contains(rasterTypes, found) {
		return found, nil
	}
	return "", err
}

// ReadRange returns up to size bytes of c, starting at offset.
func ReadRange(c record.Content, offset, size int64) ([]byte, error) {
	r := c.Reader()
	_, skipErr := io.CopyN(io.Discard, r, offset)
	data, readErr := io.ReadAll(io.LimitReader(r, size))
	return data, errors.Join(skipErr, readErr, r.Close())
}
