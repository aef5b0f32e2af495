package worker

import (
	"slices"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
)

// pinUnitFiles keeps a unit's own files in the blob store until unpin is called. After that they may be evicted, so a job's
// files need not fit on this machine all at once.
func (w *Worker) pinUnitFiles(job jobs.JobID, p *plan.Plan, unit uint64) (unpin func()) {
	var unpins []func()
	if len(p.Inputs) == 0 {
		return func() {}
	}
	if planned, err := p.Unit(unit); err == nil { // staging reports the error
		for _, file := range append(slices.Clip(planned.Inputs), planned.Stdin) {
			if !file.Blob.IsZero() && !isShared(p, file.Blob) {
				unpins = append(unpins, w.o.Storage.Dir.Pin(job, file.Blob.Digest))
			}
		}
	}
	return func() {
		for _, unpin := range unpins {
			unpin()
		}
	}
}

// isShared reports whether all units need a blob. A unit's own file may have the same content as a shared one.
func isShared(p *plan.Plan, b jobs.Blob) bool {
	return slices.Contains(p.Manifest.Blobs(), b) ||
		slices.ContainsFunc(p.Inputs, func(in manifest.Input) bool { return in.Role != manifest.RolePerUnit && in.Blob == b })
}
