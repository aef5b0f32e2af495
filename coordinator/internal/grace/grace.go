// Package grace lets a step finish after its caller was cancelled.
package grace

import (
	"context"
	"time"

	"idlegrid/jobs/await"
)

// Extend returns a context that ends a period after ctx does. The caller must call stop.
func Extend(ctx context.Context, period time.Duration) (_ context.Context, stop func()) {
	longer, cancel := context.WithCancel(context.WithoutCancel(ctx))
	unregister := context.AfterFunc(ctx, func() {
		if await.Sleep(longer, period) {
			cancel()
		}
	})
	return longer, func() {
		unregister()
		cancel()
	}
}
