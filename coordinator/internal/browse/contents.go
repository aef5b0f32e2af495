package browse

import (
	"path"
	"slices"
	"sync"

	"idlegrid/jobs/record"
)

// maxCountedNames bounds the memory for a job whose units have files of different names.
const maxCountedNames = 1000

// contents summarises the results of a job's units. Only add may be called concurrently.
type contents struct {
	mu        sync.Mutex
	units     int
	printed   bool           // some unit has standard output
	mostFiles int            // in one unit
	names     map[string]int // how many units have a result file of each name
}

func (c *contents) add(o *record.OutcomeStream) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.names == nil {
		c.names = map[string]int{}
	}
	c.units, c.printed, c.mostFiles = c.units+1, c.printed || o.Stdout.Size > 0, max(c.mostFiles, len(o.Files))
	for _, f := range o.Files {
		if c.names[f.Path] > 0 || len(c.names) < maxCountedNames {
			c.names[f.Path]++
		}
	}
}

// choices returns the names of the files that every unit has, and a glob for each extension of the others.
func (c *contents) choices() (all []string) {
	for name, units := range c.names {
		if units < c.units {
			name = "**/*" + path.Ext(name)
		}
		all = append(all, name)
	}
	slices.Sort(all)
	return slices.Compact(all)
}
