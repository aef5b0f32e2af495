package durable

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyADiskThatAnswersNoSyncHangs(t *testing.T) {
	broken := errors.New("input/output error")
	for name, c := range map[string]struct {
		write, probe time.Duration
		probeErr     error
		want         error
	}{
		"a quick write starts no probe": {time.Second, time.Hour, nil, nil},
		"a large write":                 {time.Hour, time.Second, nil, nil},
		"a slow disk":                   {time.Hour, 25 * time.Second, nil, nil},
		"a hanging disk":                {time.Hour, time.Hour, nil, ErrHung},
		"the probe fails":               {time.Hour, time.Second, broken, broken},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := NewDisk(nil)
				takes := func(d time.Duration, err error) func() error {
					return func() error { time.Sleep(d); return err }
				}
				go d.WatchForHangs(t.Context(), takes(c.probe, c.probeErr))
				written := make(chan error)
				go func() { written <- d.Do(takes(c.write, nil)) }()
				if time.Sleep(45 * time.Second); !errors.Is(d.Err(), c.want) {
					t.Errorf("got %v, expected %v", d.Err(), c.want)
				}
				if err := <-written; err != nil {
					t.Error(err)
				}
				time.Sleep(time.Hour) // The probe returns.
				if d.Recover(takes(0, nil)); d.Err() != nil {
					t.Errorf("after the disk has answered: %v", d.Err())
				}
			})
		})
	}
}
