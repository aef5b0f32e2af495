package host

import (
	"runtime"
	"slices"
	"strings"
)

// SetVariable adds an entry NAME=value to env, or replaces the entry with that name. Like append, it may change env.
func SetVariable(env []string, entry string) []string {
	name, _, _ := strings.Cut(entry, "=")
	if i := IndexVariable(env, name+"="); i >= 0 {
		env[i] = entry
		return env
	}
	return append(env, entry)
}

// IndexVariable returns the position of the entry that starts with NAME=, or -1. On Windows it ignores the case.
func IndexVariable(env []string, prefix string) int {
	return slices.IndexFunc(env, func(entry string) bool {
		start := entry[:min(len(entry), len(prefix))]
		return start == prefix || runtime.GOOS == "windows" && strings.EqualFold(start, prefix)
	})
}
