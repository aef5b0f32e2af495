package testenv

import "testing"

// Must returns value, and panics if err is not nil. It is for a lookup inside a condition, which may run in any goroutine.
func Must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// Check ends the test if there is an error.
func Check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Cleanup is t.Cleanup for a function whose error fails the test.
func Cleanup(t testing.TB, cleanup func() error) {
	t.Helper()
	t.Cleanup(func() {
		t.Helper()
		if err := cleanup(); err != nil {
			t.Error(err)
		}
	})
}
