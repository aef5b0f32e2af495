package draft

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/coordinator/internal/submitter/undo"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// commandLine returns the value for unsent.Review.Command.
func (d *Draft) commandLine() string {
	s, m := d.Spec, &d.Spec.Job
	return jobs.DigestOf(fmt.Appendf(nil, "%q", []any{filepath.Base(d.name), m.Name, m.StartFolder, s.Program, m.Args, m.Env, s.Stdin})).String()
}

// EarlierOutput is an existing file that a unit of the same command line has delivered.
type EarlierOutput struct {
	Path        string
	Unit        uint64
	IsUnchanged bool
}

// EarlierOutputs returns those that were collected into dir.
func (d *Draft) EarlierOutputs(dir string) (found []EarlierOutput) {
	byWriter := provenance.UserStore().OutputsByWriter(dir)
	for unit := uint64(0); unit < d.Spec.Job.Units && len(byWriter) > 0; unit++ {
		for name, delivered := range byWriter[provenance.WriterOf(d.Review.Command, unit, d.Spec.Table.RowFrom(d.Spec.Job.First, unit))] {
			// A file that cannot be read is not sent either.
			if content, err := undo.DigestOf(os.Open, filepath.Join(dir, filepath.FromSlash(name))); err == nil {
				found = append(found, EarlierOutput{name, unit, content == delivered})
			}
		}
	}
	return found
}

// markEarlierOutputs keeps the job's own outputs out of its keys for reuse. A file that the job names stays in them, because
// the units probably read it.
func (d *Draft) markEarlierOutputs() {
	if !d.Spec.Job.Reuses() || len(d.others.Files) == 0 {
		return
	}
	d.UnkeyedOutputs = map[uint64][]string{}
	for _, e := range d.EarlierOutputs(d.Spec.Dir) {
		if _, isOffered := slices.BinarySearch(d.others.Files, e.Path); isOffered && e.IsUnchanged {
			d.Spec.CompanionOf[e.Path] = manifest.EarlierOutput
			d.UnkeyedOutputs[e.Unit] = append(d.UnkeyedOutputs[e.Unit], e.Path)
		}
	}
}
