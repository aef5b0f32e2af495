package reuse

import (
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"idlegrid/coordinator/internal/submitter/draft/folders"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/jobs"
	"idlegrid/jobs/plan"
	"idlegrid/jobs/upload"
)

// maxLayouts bounds the layouts that are remembered for a job.
const maxLayouts = 4

// Project is the folder of a job that is about to run.
type Project struct {
	Dir   string
	Build *upload.Build
	// NamedFolders are those that the user has listed in the job. A new one always makes the units run again.
	NamedFolders []string
	Written      provenance.Store
	// UnkeyedOutputs has the paths of the inputs with manifest.EarlierOutput, by the unit that has written them.
	UnkeyedOutputs map[uint64][]string
}

// layout is the list of folders that a job's units got. It is part of their keys, because every agent derives the seeds from it. A
// folder that gridctl has delivered since must not make units run again, so their results are also sought under earlier layouts.
//
// The reverse is not safe. A script may skip its work if its output folder exists, and that result is wrong once the folder is gone.
type layout struct {
	Folders []string
	Results []string  // those of them that were results folders
	Used    time.Time // when a job last had it
}

func (p *Project) layout(now time.Time) layout {
	l := layout{Folders: p.Build.Manifest.Folders, Used: now}
	for _, name := range l.Folders {
		if folders.HoldsResults(os.DirFS(p.Dir), name) {
			l.Results = append(l.Results, name)
		}
	}
	return l
}

// withParents returns the set of all folders that exist with a layout.
func (l layout) withParents() map[string]bool {
	all := map[string]bool{}
	for _, name := range l.Folders {
		folders.AddWithParents(all, name)
	}
	return all
}

// folderChanges lists the differences between two layouts that are not gridctl's own doing.
func (p *Project) folderChanges(now, before layout) (changes []string) {
	exists, existed, deliveries := now.withParents(), before.withParents(), p.Written.Deliveries(p.Dir)
	for _, name := range now.Folders {
		if existed[name] {
			continue
		}
		d := deliveries.Of(name)
		isDelivered := d.Effect == folders.Created && !d.Time.Before(before.Used) || slices.Contains(now.Results, name)
		if !isDelivered || slices.Contains(p.NamedFolders, name) {
			changes = append(changes, "the folder "+name+" (new)")
		}
	}
	for _, names := range p.UnkeyedOutputs { // A layout omits the folders that have files.
		maps.Copy(exists, folders.ParentsOf(slices.Values(names)))
	}
	for _, name := range before.Folders {
		if !exists[name] && !slices.Contains(before.Results, name) {
			changes = append(changes, "the folder "+name+" (gone)")
		}
	}
	return changes
}

// equivalentPlans returns the job's plan for each earlier layout whose results are still right.
func (p *Project) equivalentPlans(now layout, earlier []layout) (plans []*plan.Plan, _ error) {
	for _, before := range earlier {
		if len(p.folderChanges(now, before)) > 0 {
			continue
		}
		m := *p.Build.Manifest
		m.Folders = before.Folders
		other, err := plan.Open(&m, p.Build.ReadBlob)
		if err != nil {
			return nil, err
		}
		plans = append(plans, other)
	}
	return plans, nil
}

// keysToTry returns a unit's key, and then its keys in some equivalent plans.
func keysToTry(key jobs.Digest, n uint64, equivalent []*plan.Plan) ([]jobs.Digest, error) {
	keys := []jobs.Digest{key}
	for _, other := range equivalent {
		unit, err := other.Unit(n)
		if err != nil {
			return nil, err
		}
		keys = append(keys, unit.Key)
	}
	return keys, nil
}

// firstKnown returns the first key under which the store has a file, or else the first of all. An invalidated result counts, so that an
// older one does not take its place.
func (s Store) firstKnown(keys []jobs.Digest) jobs.Digest {
	if len(keys) > 1 {
		for _, key := range keys {
			if _, err := os.Lstat(s.resultPath(key)); !errors.Is(err, fs.ErrNotExist) {
				return key
			}
		}
	}
	return keys[0]
}

// adopt gives a saved result a further key.
func (s Store) adopt(from, to jobs.Digest) error {
	if err := os.MkdirAll(filepath.Dir(s.resultPath(to)), 0o700); err != nil {
		return err
	}
	if os.Link(s.resultPath(from), s.resultPath(to)) == nil { // Some file systems have no links.
		return nil
	}
	return replaceFile(s.resultPath(to), func(w io.Writer) error {
		f, err := os.Open(s.resultPath(from))
		if err != nil {
			return err
		}
		_, err = io.Copy(w, f)
		return errors.Join(err, f.Close())
	})
}

// comparison relates a job to its last run. Without a Project, it has nothing to compare.
type comparison struct {
	project    *Project
	now, last  *run         // last is nil before the first run
	equivalent []*plan.Plan // see equivalentPlans
}

func (s Store) compareWithLastRun(p *plan.Plan, project *Project, now time.Time) (c comparison, err error) {
	if project == nil {
		return c, nil
	}
	c = comparison{project: project, now: describeRun(p), last: s.lastRun(project.Dir, p.Manifest)}
	current := project.layout(now)
	var earlier []layout
	if c.last != nil && c.last.Settings[commandSetting] == c.now.Settings[commandSetting] {
		earlier = slices.DeleteFunc(slices.Clone(c.last.Layouts), func(l layout) bool { return slices.Equal(l.Folders, current.Folders) })
	}
	c.now.Layouts = append([]layout{current}, earlier[:min(len(earlier), maxLayouts-1)]...)
	c.equivalent, err = project.equivalentPlans(current, earlier)
	return c, err
}

// changes returns the value of Job.Changes.
func (c comparison) changes(anyReused bool) string {
	if c.last == nil {
		return ""
	}
	return c.now.changesSince(c.last, c.project.folderChanges(c.now.Layouts[0], c.last.Layouts[0]), anyReused)
}
