package folders

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"idlegrid/jobs/jobdir"
)

// MaxBytes bounds the names of a job's folders. That is half of a manifest, which every peer keeps.
const MaxBytes = 8 << 10

// Size returns the number of bytes that a folder's name takes in a manifest, at most.
func Size(name string) int { return len(name) + 4 }

// Code is a text that the units run.
type Code struct {
	Text string
	// Shell has the same in the syntax of a shell. It is empty for other languages.
	Shell string
}

// Delivery is the effect that gridctl's deliveries have had on a folder.
type Delivery int

// The values of Delivery.
const (
	Untouched Delivery = iota
	Created            // for the results of this job
	Filled             // it was empty before, and still counts as empty
)

// Job describes a job for Select. Only FS and Room are required.
type Job struct {
	FS      fs.FS  // the job's folder
	Start   string // see manifest.Manifest.StartFolder
	Command Code
	Scripts []Code
	Values  [][]string // of the units' parameters
	// RunsPartlyAtHome is set if a statement of Scripts may run only on the submitter's computer, as in the module of a Python call. A
	// folder whose name the code contains then always exists.
	RunsPartlyAtHome bool
	// AddsEmptyOnes also selects the empty folders at the top, and in the folders that the code mentions.
	AddsEmptyOnes bool

	Named     []string        // folders that the units get anyway
	HasInputs map[string]bool // folders that exist in some units because of their files
	InInputs  []string        // empty folders inside the folders whose files are sent
	// Others are folders that the user has agreed to send. They exist if there is room, even if the job seems to create them.
	Others []string
	// DeliveryOf describes a folder's history. Without it, all are Untouched.
	DeliveryOf func(name string) Delivery
	// Room is the number of bytes that the selected names may take; see Size.
	Room int
}

// Reason is why a folder is selected. A lower one has priority.
type Reason int

// The reasons.
const (
	Mentioned Reason = iota
	InInput
	Empty
	Subfolder
	Other
)

// Folder is a selected folder.
type Folder struct {
	Path   string
	Reason Reason
}

// Selection is the result of Select.
type Selection struct {
	// Folders are sorted. They omit Job.Named, and the folders that exist because of their files or subfolders.
	Folders []string
	// Omitted is the first folder for which there was no room, or "".
	Omitted string
	// Listed has the folders on whose entries the selection depends.
	Listed []string
}

// LimitWarning describes the limit that keeps a folder from the units.
func LimitWarning(omitted string) string {
	return fmt.Sprintf("the names of a job's folders may take %d KiB, so %s and possibly others do not exist in the units: "+
		"if the units write there, create the folder in your script", MaxBytes>>10, omitted)
}

// Select returns the folders that the units of a job get without their files.
func Select(j Job) Selection {
	s := &selector{Job: j, isNamed: map[string]bool{}, queue: []candidate{{Folder: Folder{Path: "."}, isInCode: true}}}
	for dir := j.Start; dir != "" && dir != "."; dir = path.Dir(dir) { // A path may start in any of them.
		s.queue = append(s.queue, candidate{Folder: Folder{Path: dir}, isInCode: true})
	}
	if s.DeliveryOf == nil {
		s.DeliveryOf = func(string) Delivery { return Untouched }
	}
	for _, name := range j.Named {
		s.isNamed[name] = true
	}
	for i := 0; i < len(s.queue); i++ { // Each visit appends the folder's subfolders.
		s.visit(s.queue[i])
	}
	for _, name := range j.InInputs {
		if s.mentions().creatingOf(path.Base(name))&created == 0 {
			s.found = append(s.found, Folder{name, InInput})
		}
	}
	byDepth := func(a, b string) int { return cmp.Compare(strings.Count(a, "/"), strings.Count(b, "/")) }
	for _, name := range slices.SortedStableFunc(slices.Values(j.Others), byDepth) {
		s.found = append(s.found, Folder{name, Other})
	}
	s.fit()
	s.Listed = slices.Compact(slices.Sorted(slices.Values(s.Listed)))
	return s.Selection
}

// selector is the state of one call of Select.
type selector struct {
	Job
	Selection
	parsed         *mentions // see mentions
	isNamed        map[string]bool
	queue          []candidate
	found          []Folder
	subfolderBytes int
}

// candidate is a folder that the units get if there is room.
type candidate struct {
	Folder
	isInCode    bool // the code has its name, and those of its parents
	bringsAll   bool // of its visible subfolders
	behindLink  bool
	isCreatedIn bool // a statement may create folders below it, or needs it or a parent to be absent
}

// mentions reads the code only if the job's folder has a subfolder.
func (s *selector) mentions() *mentions {
	if s.parsed == nil {
		s.parsed = findMentions(&s.Job)
	}
	return s.parsed
}

// visit selects among the subfolders of a folder.
func (s *selector) visit(parent candidate) {
	s.Listed = append(s.Listed, parent.Path)
	var subfolders []fs.DirEntry
	for _, e := range List(s.FS, parent.Path, 0) {
		if e.IsDir() || jobdir.MayBeLink(e) && !parent.behindLink { // Links may form a cycle.
			subfolders = append(subfolders, e)
		}
	}
	slices.SortFunc(subfolders, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	for _, e := range subfolders {
		switch c, ok := s.examine(parent, e); {
		case !ok, strings.HasPrefix(s.Start+"/", c.Path+"/"):
		case !s.staysAbsent(c):
			s.add(c)
		case c.isInCode: // After mkdir -p res, a script may still expect the subfolders of res.
			s.queue = append(s.queue, c)
		}
	}
}

// examine finds the reason to select a subfolder, if there is one.
func (s *selector) examine(parent candidate, e fs.DirEntry) (c candidate, ok bool) {
	name, m := e.Name(), s.mentions()
	use, isVisible := m.useOf(name), !strings.HasPrefix(name, ".")
	c.Path, c.behindLink = path.Join(parent.Path, name), parent.behindLink || !e.IsDir()
	c.isInCode, c.isCreatedIn = parent.isInCode && use&inCode != 0, parent.isCreatedIn || m.creatingOf(name)&(createdIn|mustBeNew) != 0
	switch {
	case isToolFolder(name):
		return c, false
	case use&(inCode|inValue) != 0 && parent.Reason == Mentioned && (e.IsDir() || isFolder(s.FS, c.Path)) && !s.isEnvironment(c.Path):
		c.Reason = Mentioned
	case !isVisible:
		return c, false
	case parent.bringsAll:
		c.Reason = Subfolder
		if !e.IsDir() && !isFolder(s.FS, c.Path) || s.isEnvironment(c.Path) {
			return c, false
		}
	case !e.IsDir():
		return c, false
	case s.AddsEmptyOnes && parent.isInCode && s.isEmpty(c.Path):
		c.Reason = Empty
	default:
		return c, false
	}
	c.bringsAll = (c.Reason == Subfolder && e.IsDir() || c.Reason == Mentioned && (use&whole != 0 || parent.bringsAll)) &&
		isVisible && !HoldsResults(s.FS, c.Path)
	return c, true
}

// isEnvironment skips the nested folders that hold inputs, because a job may have thousands.
func (s *selector) isEnvironment(dir string) bool {
	return (!s.HasInputs[dir] || path.Dir(dir) == ".") && IsEnvironment(s.FS, dir)
}

func (s *selector) isEmpty(dir string) bool {
	return !s.HasInputs[dir] && (IsEmpty(s.FS, dir) || s.DeliveryOf(dir) == Filled)
}

// staysAbsent reports whether the job seems to create a folder itself.
func (s *selector) staysAbsent(c candidate) bool {
	m, name := s.mentions(), path.Base(c.Path)
	mayBeMeant := m.createsComputed || c.isCreatedIn
	switch {
	case s.HasInputs[c.Path], s.isNamed[c.Path], s.RunsPartlyAtHome && c.isInCode:
		return false
	case m.creatingOf(name)&created != 0, (mayBeMeant || !c.isInCode || c.Path != name && c.Path != path.Join(s.Start, name)) && s.DeliveryOf(c.Path) == Created:
		return true
	case !mayBeMeant, c.isInCode && m.uses[name]&assigned == 0:
		return false
	}
	s.Listed = append(s.Listed, c.Path)
	return !s.isEmpty(c.Path)
}

// add records a candidate, and queues it if its subfolders may count. The search for subfolders ends once they cannot all fit.
func (s *selector) add(c candidate) {
	if c.Reason == Subfolder && !s.HasInputs[c.Path] {
		if s.subfolderBytes > searchFactor*max(s.Room, 0) {
			s.Omitted = cmp.Or(s.Omitted, c.Path)
			return
		}
		s.subfolderBytes += Size(c.Path)
	}
	s.found = append(s.found, c.Folder)
	if c.Reason == Mentioned || c.bringsAll {
		s.queue = append(s.queue, c)
	}
}

// searchFactor is how many times the room the search for subfolders may find. Those that are parents of others take no room.
const searchFactor = 4

// fit sets Folders to as many of the found ones as have room.
func (s *selector) fit() {
	s.found = slices.DeleteFunc(s.found, func(f Folder) bool { return s.HasInputs[f.Path] })
	slices.SortStableFunc(s.found, func(a, b Folder) int { return cmp.Compare(a.Reason, b.Reason) })
	kept, isSeen, room := map[string]bool{}, map[string]bool{}, s.Room
	for _, f := range s.found {
		if isSeen[f.Path] || s.isNamed[f.Path] {
			continue
		}
		isSeen[f.Path] = true
		parent := path.Dir(f.Path)
		if kept[parent] { // The folder implies its parent.
			room += Size(parent)
		}
		if room -= Size(f.Path); room < 0 {
			s.Omitted = f.Path
			break
		}
		kept[f.Path] = true
		delete(kept, parent)
	}
	s.Folders = slices.Sorted(maps.Keys(kept))
}
