package signals

import (
	"strings"
	"time"

	"idlegrid/jobs/lists"
)

// programs looks for programs by name.
type programs struct{ o Options }

func newPrograms(o Options) *programs { return &programs{o} }

// read looks at processes only where somebody asks for programs.
func (p *programs) read(now time.Time) (Reading[[]string], error) {
	wanted := p.o.Programs()
	if len(wanted) == 0 {
		return Reading[[]string]{At: now}, nil
	}
	running, err := processNames(p.o)
	if err != nil {
		return Reading[[]string]{}, err
	}
	return Reading[[]string]{At: now, Value: matching(wanted, running)}, nil
}

// matching returns those of the wanted names that run. Case does not matter, nor the ending .exe.
func matching(wanted []string, running map[string]bool) []string {
	return lists.Filter(wanted, func(name string) bool { return running[plain(name)] || running[truncated(name)] })
}

func plain(name string) string { return strings.TrimSuffix(strings.ToLower(name), ".exe") }

// truncated returns the key of a process whose name is known only as far as the kernel of macOS keeps it. No plain name has a slash.
func truncated(name string) string {
	const kept = 16
	return strings.ToLower(name[:min(len(name), kept)]) + "/"
}
