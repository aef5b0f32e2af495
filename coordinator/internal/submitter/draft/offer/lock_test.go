package offer

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gofrs/flock"
)

func TestLockWaitsOnlyForARunningProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := Answers{dir: t.TempDir()}
		unlock, err := a.lock(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := a.lock(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("beside a running holder: %v", err)
		}
		stopped := flock.New(filepath.Join(a.dir, lockFile))
		if err := errors.Join(unlock(), stopped.Lock()); err != nil {
			t.Fatal(err)
		}
		start := time.Now()
		if unlock, err = a.lock(t.Context()); err != nil || time.Since(start) > 2*heartbeatTimeout {
			t.Fatalf("beside a stopped holder: %v after %v", err, time.Since(start))
		}
		if err := errors.Join(unlock(), stopped.Close()); err != nil {
			t.Error(err)
		}
	})
}
