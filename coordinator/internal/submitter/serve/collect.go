package serve

import (
	"errors"
	"os"
	"path"
	"path/filepath"

	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/warnings"
)

func (h *handle) collect(start header) (collectEvent, error) {
	scratch, err := os.MkdirTemp(h.server.temp, "collect-")
	if err != nil {
		return collectEvent{}, err
	}
	collected, err := results.CollectTree(h.Path, h.Into, scratch, results.CollectOptions{
		Replace: h.Replace, Unsent: &results.UnsentOptions{Rewritten: h.Rewritten, BackupFolder: h.server.backupFolder, BackUpAll: h.Provisional},
		Flush: h.flushOrQueue,
	})
	unsent := h.server.noteBackup(h.Into, collected.Unsent, h.Rewritten)
	e := collectEvent{start, make([]withheldFile, len(collected.Withheld)), warnings.OfUnsent(unsent, "").Text}
	for i, file := range collected.Withheld {
		e.Withheld[i] = withheldFile{Path: file.Path, Reason: file.Reason, Replaceable: file.Replaceable}
	}
	if err == nil {
		err = h.server.rememberOutputs(os.DirFS(h.Path), h.Into, e.Withheld)
	}
	return e, errors.Join(err, os.RemoveAll(scratch))
}

// noteBackup records whether a folder's backup must outlast the server. It returns the description for the warning, which also covers
// the files that earlier requests have saved provisionally.
func (s *server) noteBackup(into string, u results.Unsent, rewritten []string) results.Unsent {
	s.mu.Lock()
	defer s.mu.Unlock()
	isNeeded, exists := s.needsBackup[into]
	if !exists && u.BackupFolder == "" {
		return u
	}
	if s.needsBackup[into] = isNeeded || len(rewritten) > 0; !isNeeded && len(rewritten) > 0 {
		u.Evidence, u.BackupFolder = results.LookedFor(rewritten[0]), s.backupFolder
	}
	return u
}

// removeProvisionalBackups may be called only when all handles have ended.
func (s *server) removeProvisionalBackups() {
	for into, isNeeded := range s.needsBackup {
		if isNeeded {
			continue
		}
		if err := os.RemoveAll(filepath.Join(into, s.backupFolder)); err != nil {
			s.warn(err)
		}
		// The parents stay if they have other contents.
		for parent := path.Dir(s.backupFolder); parent != "." && os.Remove(filepath.Join(into, parent)) == nil; {
			parent = path.Dir(parent)
		}
	}
}
