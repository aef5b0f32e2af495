package serve

import (
	"errors"
	"os"
	"slices"

	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/coordinator/internal/submitter/results/userfolder"
	"idlegrid/jobs"
)

func (h *handle) collect(start header) (collectEvent, error) {
	scratch, err := os.MkdirTemp(h.server.temp, "collect-")
	if err != nil {
		return collectEvent{}, err
	}
	_, savedBefore := h.server.backups.Saved()
	o := userfolder.Options{Start: h.Start, Replace: h.Replace, Trusted: h.Trusted, Flush: h.flushOrQueue, Outputs: map[string]provenance.Output{}}
	place, recorded := outputPlace{h.Into, h.Scope}, provenance.UserStore().Outputs(h.Into)
	o.MayUpdate = func(_ uint64, name string, content jobs.Digest) bool {
		return slices.Contains(h.Had, name) && h.server.hasDelivered(place, recorded, name, content)
	}
	collected, err := userfolder.CollectTree(h.Path, h.Into, scratch, &h.server.backups, o)
	e := collectEvent{header: start, Withheld: make([]withheldFile, len(collected.Withheld))}
	if dir, saved := h.server.backups.Saved(); saved > savedBefore {
		e.Backups = dir
	}
	for i, file := range collected.Withheld {
		e.Withheld[i] = withheldFile{Path: file.Path, Reason: file.Reason, Replaceable: file.Replaceable}
	}
	h.server.rememberOutputs(place, o.Outputs)
	return e, errors.Join(err, os.RemoveAll(scratch))
}
