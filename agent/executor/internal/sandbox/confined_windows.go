//go:build !unconfined

package sandbox

// confined says that units run in an AppContainer.
const confined = true
