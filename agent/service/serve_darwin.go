package service

import (
	"context"
	"os"
	"sync"
	"time"

	"idlegrid/jobs/await"

	"golang.org/x/sys/unix"
)

const (
	// logSize is how many bytes of log there are, about, twice: the running file and the end of the one before.
	logSize = 10 << 20
	// logEvery is how often it is looked at.
	logEvery = time.Minute
)

// Serve runs a daemon as a service, called by launchd, and keeps its log short. launchd opens that at each start and
// only ever appends; newsyslog would move the file away from under a daemon that goes on writing to it. It begins before
// the daemon does: one that fails at once is started again for ever.
func Serve(ctx context.Context, s Service, run func(context.Context) error) error {
	appendOnly()
	ctx, cancel := context.WithCancel(ctx)
	var cutting sync.WaitGroup
	cutting.Go(func() {
		for ctx.Err() == nil {
			_ = cutLog(s.macLog(), logSize) // There is none, or there will be another time: no reason to stop.
			await.Sleep(ctx, logEvery)
		}
	})
	defer cutting.Wait()
	defer cancel()
	return run(ctx)
}

// appendOnly has this program write to the end of its log, wherever that is by now. launchd opens it so, as far as its
// published source tells.
func appendOnly() {
	for _, f := range []*os.File{os.Stdout, os.Stderr} {
		if flags, err := unix.FcntlInt(f.Fd(), unix.F_GETFL, 0); err == nil {
			_, _ = unix.FcntlInt(f.Fd(), unix.F_SETFL, flags|unix.O_APPEND) // It fails for what is no file.
		}
	}
}
