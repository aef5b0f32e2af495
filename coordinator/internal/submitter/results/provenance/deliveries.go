package provenance

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"idlegrid/coordinator/internal/submitter/draft/folders"
)

const foldersEntry = "folders"

// Delivery is the effect that userfolder.Collect has had on one of the user's folders, and its time.
type Delivery struct {
	Effect folders.Delivery
	Time   time.Time
	Marks  []string // of the job; see userfolder.Options
	// Only a file has these. Scope identifies the job's script, grid and group.
	Output
	Scope string `json:",omitzero"`
}

// For returns the effect as a job with some marks sees it. A folder that another job has created is like one of the user's.
func (d Delivery) For(marks []string) folders.Delivery {
	if d.Effect == folders.Created && len(d.Marks) > 0 && !slices.ContainsFunc(d.Marks, func(mark string) bool { return slices.Contains(marks, mark) }) {
		return folders.Untouched
	}
	return d.Effect
}

// Deliveries looks up the folders that Collect has created or filled. Each target of Collect has one entry in Store, so a folder may be
// in the entry of any of its parents. It is not safe for concurrent use.
type Deliveries struct {
	store   Store
	kind    string // of the entries
	dir     string
	entries map[string]map[string]Delivery // by target, and by the path below it
}

// Deliveries returns the deliveries to the folders below dir.
func (s Store) Deliveries(dir string) *Deliveries { return s.lookup(foldersEntry, dir) }

func (s Store) lookup(kind, dir string) *Deliveries {
	return &Deliveries{store: s, kind: kind, dir: Resolved(dir), entries: map[string]map[string]Delivery{}}
}

// Resolved returns the name under which a folder is recorded: its absolute path without links, as far as that can be found.
func Resolved(dir string) string {
	if absolute, err := filepath.Abs(dir); err == nil { // Without a current folder, no job can be read.
		dir = absolute
	}
	if withoutLinks, err := filepath.EvalSymlinks(dir); err == nil { // Some Windows drives do not support it.
		return withoutLinks
	}
	return dir
}

// Of returns the last delivery to a folder, whose relative path has slashes. It is zero if there was none.
func (d *Deliveries) Of(folder string) (last Delivery) {
	for target, below := filepath.Join(d.dir, filepath.FromSlash(folder)), "."; ; {
		if _, isRead := d.entries[target]; !isRead {
			d.entries[target] = d.store.deliveredTo(d.kind, target)
		}
		if found := d.entries[target][below]; found.Time.After(last.Time) {
			last = found
		}
		if filepath.Dir(target) == target {
			return last
		}
		target, below = filepath.Dir(target), path.Join(filepath.Base(target), below)
	}
}

// deliveredFolder is one line of a target's entry.
type deliveredFolder struct {
	Path string
	Delivery
}

func (s Store) deliveredTo(kind, target string) map[string]Delivery {
	found := map[string]Delivery{}
	intact := s.read(entryName(kind, target), func(line string) error {
		var entry deliveredFolder
		err := json.Unmarshal([]byte(line), &entry)
		found[entry.Path] = entry.Delivery
		return err
	})
	if !intact {
		clear(found)
	}
	return found
}

// RecordDeliveries adds the effects on the folders below a target to its entry, and drops the folders that no longer exist.
func (s Store) RecordDeliveries(target *os.Root, effects map[string]folders.Delivery, marks []string) error {
	maps.DeleteFunc(effects, func(_ string, effect folders.Delivery) bool { return effect == folders.Untouched })
	if s.Dir == "" || len(effects) == 0 {
		return nil
	}
	dir := Resolved(target.Name())
	all, now := s.deliveredTo(foldersEntry, dir), time.Now()
	for name, effect := range effects {
		if effect == folders.Created || all[name].Effect != folders.Created { // Removing stale files may have emptied a created folder.
			all[name] = Delivery{Effect: effect, Time: now, Marks: marks}
		}
	}
	maps.DeleteFunc(all, func(name string, _ Delivery) bool {
		_, err := target.Lstat(name)
		return err != nil
	})
	if err := s.writeDeliveries(foldersEntry, dir, all); err != nil {
		return fmt.Errorf("record the folders that gridctl created in %s: %w", target.Name(), err)
	}
	return nil
}

func (s Store) writeDeliveries(kind, target string, all map[string]Delivery) error {
	var lines []string
	for name, d := range all {
		line, err := json.Marshal(deliveredFolder{name, d})
		if err != nil {
			return fmt.Errorf("%.200q: %w", name, err)
		}
		lines = append(lines, string(line))
	}
	return s.write(entryName(kind, target), slices.Values(lines))
}
