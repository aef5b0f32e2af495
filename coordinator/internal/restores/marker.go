package restores

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"time"

	"idlegrid/agent/peer/durable"
)

// markerFile holds the time of a restore until the coordinator has started.
const markerFile = "restored"

// Mark notes in a state folder that it was restored from a backup, so that no agent has to prove it.
func Mark(dir *os.Root, at time.Time) error {
	return durable.WriteFile(dir, markerFile, []byte(at.UTC().Format(time.RFC3339)+"\n"), 0o600)
}

// ApplyMarker treats a folder that Mark has marked like a detected restore, and removes the mark. Call it after all parts were
// added, and before the coordinator serves.
func (d *Detector) ApplyMarker(dir *os.Root) error {
	text, err := dir.ReadFile(markerFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	at, err := time.Parse(time.RFC3339, strings.TrimSpace(string(text)))
	if err != nil {
		d.o.Log.Warn("the time of the restore is unreadable; using the current time", "file", markerFile, "err", err)
		at = time.Now()
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.o.Log.Warn("this coordinator was restored from a backup; all earlier tokens are void, and groups are suspended", "restored", at,
		"hint", "check `gridcoordinator keys`, `gridctl nodes --all` and `gridctl group list`")
	d.history.MarkedAt = at
	if err := errors.Join(d.restored(at, at.UnixNano()), d.sign()); err != nil {
		return err
	}
	return errors.Join(dir.Remove(markerFile), durable.SyncFolder(dir, "."))
}
