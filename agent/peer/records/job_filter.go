package records

import (
	"encoding/binary"
	"encoding/hex"
	"maps"
	"slices"
	"time"

	"idlegrid/agent/peer/records/internal/archive"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/lists"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

// MinIDPrefix is the smallest number of hexadecimal digits of an ID that name a job.
const MinIDPrefix = 6

// NameFilter selects every job that one of the names may mean, as a job's name or as a prefix of its ID. It may select others too.
// The filter has only checksums of the names, so that a mistyped argument is not sent to other PCs.
func NameFilter(names ...string) *gridv1.JobFilter {
	filter := &gridv1.JobFilter{}
	for _, name := range names {
		filter.NameChecksums = append(filter.NameChecksums, archive.NameChecksum(name))
		if len(name) < MinIDPrefix {
			continue
		}
		var id jobs.JobID
		if _, err := hex.Decode(id[:], []byte(name[:MinIDPrefix])); err == nil {
			filter.IdPrefixes = append(filter.IdPrefixes, idPrefix(id))
		}
	}
	return filter
}

func idPrefix(id jobs.JobID) uint32 { return binary.BigEndian.Uint32(id[:]) >> (32 - 4*MinIDPrefix) }

// Family returns the ID that selects a job together with its retries in a JobFilter.
func (j Job) Family() jobs.JobID {
	if rerun := j.Manifest.Rerun; rerun != nil {
		return rerun.Of
	}
	return j.ID
}

// jobFilter is a decoded gridv1.JobFilter. It is used once.
type jobFilter struct {
	families        map[jobs.JobID]bool
	prefixes, names map[uint32]bool
	recent          int
}

func jobFilterFromProto(p *gridv1.JobFilter) (*jobFilter, error) {
	if n := max(len(p.GetFamilies()), len(p.GetIdPrefixes()), len(p.GetNameChecksums())); n > MaxJobs {
		return nil, jobs.Errorf(jobs.Invalid, "request about %d jobs, at most %d are allowed", n, MaxJobs)
	}
	f := &jobFilter{
		families: map[jobs.JobID]bool{}, prefixes: lists.Set(p.GetIdPrefixes()), names: lists.Set(p.GetNameChecksums()),
		recent: int(min(p.GetRecent(), MaxJobs)),
	}
	for _, raw := range p.GetFamilies() {
		id, err := jobs.JobIDFromBytes(raw)
		if err != nil {
			return nil, err
		}
		f.addFamily(id)
	}
	return f, nil
}

func (f *jobFilter) addFamily(id jobs.JobID) {
	f.families[id], f.families[manifest.CheckTarget(id)] = true, true
}

// archiveSearch returns the search for the archived jobs that resolve must see.
func (f *jobFilter) archiveSearch(of archive.Submitters) archive.Search {
	search := archive.Search{Of: of, Recent: f.recent, Names: slices.Collect(maps.Keys(f.names))}
	for prefix := range f.prefixes {
		search.IDPrefixes = append(search.IDPrefixes, binary.BigEndian.AppendUint32(nil, prefix)[4-MinIDPrefix/2:])
	}
	return search
}

// resolve adds the families that names, prefixes and recent select in a list, which has the oldest job first.
func (f *jobFilter) resolve(list []*summary, now time.Time) {
	chosenNames := map[string]bool{}
	for i, job := range slices.Backward(list) {
		name := job.Manifest.Name
		byName := (len(chosenNames) < f.recent || len(f.names) > 0 && f.names[archive.NameChecksum(name)]) && !chosenNames[name]
		if byName && !expired(job.Manifest, now.Add(ledger.Skew)) { // Otherwise the caller may need the next older job of that name.
			chosenNames[name] = true
		}
		if byName || len(list)-i <= f.recent || f.prefixes[idPrefix(job.ID)] {
			f.addFamily(job.ID)
			f.addFamily(job.Family())
		}
	}
}

// excludes reports whether a job is in none of the selected families.
func (f *jobFilter) excludes(job *summary) bool {
	return !f.families[job.ID] && !f.families[job.Family()]
}
