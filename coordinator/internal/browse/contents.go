package browse

import (
	"maps"
	"path"
	"sync"

	"idlegrid/jobs/lists"
	"idlegrid/jobs/record"
)

// contents summarises the results of a job's units. Only add may be called concurrently.
type contents struct {
	mu        sync.Mutex
	printed   bool           // some unit has standard output
	mostFiles int            // in one unit
	first     []string       // the files of the first unit
	fitting   map[string]int // its keys are the patterns that match exactly one file of every unit
}

// patternsOf returns a file's name, and wider and wider globs that match it.
func patternsOf(name string) []string {
	if path.Ext(name) == "" {
		return []string{name}
	}
	return []string{name, path.Join(path.Dir(name), "*"+path.Ext(name)), "**/*" + path.Ext(name)}
}

func (c *contents) add(o *record.OutcomeStream) {
	names, matches := lists.Map(o.Files, func(f record.StreamFile) string { return f.Path }), map[string]int{}
	for _, name := range names {
		for _, pattern := range patternsOf(name) {
			matches[pattern]++
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.fitting == nil {
		c.first, c.fitting = names, matches
	}
	c.printed, c.mostFiles = c.printed || o.Stdout.Size > 0, max(c.mostFiles, len(names))
	maps.DeleteFunc(c.fitting, func(pattern string, _ int) bool { return matches[pattern] != 1 })
}

// choices returns the narrowest fitting pattern of each file that has one.
func (c *contents) choices() (all []string) {
	for _, name := range c.first {
		if pattern, ok := lists.Find(patternsOf(name), func(p string) bool { return c.fitting[p] > 0 }); ok {
			all = append(all, pattern)
		}
	}
	return all
}
