package testenv

// Must returns value, and panics if err is not nil. It is for a lookup inside a condition, which may run in any goroutine.
func Must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
