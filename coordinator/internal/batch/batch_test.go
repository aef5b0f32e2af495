package batch

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/jobs"
)

func TestFewerLargeBlobsTravelAtOnce(t *testing.T) {
	for size, want := range map[int64]time.Duration{0: 3 * time.Second, window / 4: 5 * time.Second, 8 * window: 6 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			sent, err := Transfer(t.Context(), slices.Repeat([]jobs.Blob{{Size: size}}, 16), func(context.Context, jobs.Blob) error {
				time.Sleep(time.Second)
				return nil
			})
			if took := time.Since(start); sent != 16 || err != nil || took != want {
				t.Errorf("blobs of %d bytes: %d sent in %s, expected 16 in %s: %v", size, sent, took, want, err)
			}
		})
	}
}

func TestTransferStopsAtTheFirstError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		full := jobs.Errorf(jobs.Exhausted, "the disk is full")
		replies := []error{nil, full, nil}
		sent, err := Transfer(t.Context(), slices.Repeat([]jobs.Blob{{Size: window}}, 2), func(context.Context, jobs.Blob) (err error) {
			err, replies = replies[0], replies[1:]
			return err
		})
		if sent != 1 || !errors.Is(err, full) || len(replies) != 1 {
			t.Errorf("%d sent, %d replies left: %v", sent, len(replies), err)
		}
	})
}
