// Package lazy compiles regular expressions at their first use. The agent's program starts again for every sandbox, and
// gridctl for every command. Each start needs only a few of the patterns.
package lazy

import (
	"regexp"
	"sync"
)

// Regexp returns a function that returns the compiled pattern. It panics if the pattern is invalid.
func Regexp(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
}
