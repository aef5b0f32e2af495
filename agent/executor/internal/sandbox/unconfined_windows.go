//go:build unconfined

package sandbox

// confined is false only in the build for tests under wine, which has no AppContainer. Never distribute that build.
const confined = false
