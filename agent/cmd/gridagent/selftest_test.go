package main

import (
	"errors"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestFailedSelfTestIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		var minutes []int
		test := &selfTest{log: slog.New(slog.DiscardHandler), check: func() error {
			minutes = append(minutes, int(time.Since(began).Minutes()))
			if time.Since(began) < 3*time.Hour {
				return errors.New("the disk is full")
			}
			return nil
		}}
		for minute := range 6 * 60 {
			if err := test.result(); (err == nil) != (minute > 183) {
				t.Fatalf("after %d minutes: %v", minute, err)
			}
			synctest.Wait()
			time.Sleep(time.Minute)
		}
		if want := []int{0, 1, 3, 7, 15, 31, 63, 123, 183}; !slices.Equal(minutes, want) {
			t.Errorf("tested after %v minutes, expected %v", minutes, want)
		}
	})
}
