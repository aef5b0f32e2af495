package blobs

import "sync"

// background tracks the transfers that continue after the call that began them has returned.
type background struct {
	mu      sync.Mutex // guards closing
	closing chan struct{}
	work    sync.WaitGroup
}

// start runs f in a goroutine, and reports whether it did. After stop it does not. f must return soon after closing is closed.
func (b *background) start(f func(closing <-chan struct{})) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	closing := b.closing
	if closing != nil {
		b.work.Go(func() { f(closing) })
	}
	return closing != nil
}

func (b *background) stop() {
	b.mu.Lock()
	if b.closing != nil {
		close(b.closing)
		b.closing = nil
	}
	b.mu.Unlock()
	b.work.Wait()
}
