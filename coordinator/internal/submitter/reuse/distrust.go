package reuse

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"
)

// pcSet holds the key IDs of PCs as text.
type pcSet map[string]bool

// computed reports whether a PC of the set had a part in a result.
func (set pcSet) computed(t trailer) bool {
	has := func(pc jobs.AgentID) bool { return set[pc.String()] }
	return len(set) > 0 && (has(t.Agent) || slices.ContainsFunc(t.ResumedFrom, has))
}

func (s Store) distrustedDir() string { return filepath.Join(s.Dir, "distrusted") }

func (s Store) loadDistrusted() (pcSet, error) {
	entries, err := os.ReadDir(s.distrustedDir())
	if err = durable.IgnoreMissing(err); err != nil {
		return nil, fmt.Errorf("list the PCs whose results must not be reused: %w", err)
	}
	set := make(pcSet, len(entries))
	for _, e := range entries {
		set[e.Name()] = true
	}
	return set, nil
}

// Distrust keeps all results of some PCs from being reused, whichever job saved them. It applies to jobs that are selected or
// loaded from now on.
func (s Store) Distrust(pcs ...jobs.AgentID) error {
	known, err := s.loadDistrusted()
	if err != nil {
		return err
	}
	for _, pc := range pcs {
		if known[pc.String()] {
			continue
		}
		if err := replaceFile(filepath.Join(s.distrustedDir(), pc.String()), func(io.Writer) error { return nil }); err != nil {
			return fmt.Errorf("record that the results of PC %s must not be reused: %w", pc.Short(), err)
		}
	}
	return nil
}

// checkOrigin reports whether the saved result of a reused unit has been replaced since the job was selected, and whether it comes
// from a distrusted PC. It reads nothing while no PC is distrusted.
func (j *Job) checkOrigin(n uint64) (replaced, distrusted bool, _ error) {
	if len(j.distrusted) == 0 {
		return false, false, nil
	}
	unit, err := j.Plan.Unit(n)
	if err != nil {
		return false, false, err
	}
	t, ok := j.store.trailerOf(unit.Key)
	return ok && t.Digest != j.reused[n], ok && j.distrusted.computed(t), nil
}
