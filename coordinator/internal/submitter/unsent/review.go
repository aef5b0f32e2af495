package unsent

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"idlegrid/jobs"
)

// maxWritten bounds Review.Written, apart from the files that settle a mention.
const maxWritten = 1000

// Review compares what a job's units did with the job's folder. It only describes: a file is never sent because a PC named it. It
// can be stored as JSON between two downloads, and is not safe for concurrent use.
type Review struct {
	Dir     string   // absolute
	Ignored []string // see Job
	// Described lists the files that describe the job, such as job.yaml.
	Described []string
	// SentPatterns is the result of PatternsOf for the job's files, or nil if they are not known.
	SentPatterns map[string]bool
	// SharedPatterns is the same for the files of every unit. SentOutput is one of those files that is known to be an output of
	// this job. Only a job with a combine step has them.
	SharedPatterns map[string]bool
	SentOutput     string
	// CombineScript is the script that only the combine step runs, or "".
	CombineScript string
	// SentFolders has the folders that units get, with or without files.
	SentFolders map[string]bool
	// Accepted has the names of the risks that the user has accepted for the job.
	Accepted []string
	// StdinBlocks is the result of manifest.Spec.StdinBlocks.
	StdinBlocks string
	// Marks and Folders are those of results.CollectOptions.
	Marks, Folders []string
	// Offered has the files that the job would get with its whole folder.
	Offered []string
	// Mentioned has the results of Find that may be outputs.
	Mentioned []Missing

	// Observations has the encoded jobs.Observation of each subject, such as "unit 0".
	Observations map[string]string
	// Written has files that the units have returned.
	Written map[string]bool
}

// Add records the observation, which may be empty, and the files of a result. It returns what the subject lacked.
func (r *Review) Add(subject, observation string, files []string) []Missing {
	if r.Observations == nil || r.Written == nil {
		r.Observations, r.Written = map[string]string{}, map[string]bool{}
	}
	for _, name := range files {
		before := len(r.Mentioned)
		r.Mentioned = slices.DeleteFunc(r.Mentioned, func(m Missing) bool { return matches(m.MayBeOutput, name) })
		if len(r.Written) < maxWritten || len(r.Mentioned) < before {
			r.Written[name] = true
		}
	}
	o, ok := jobs.DecodeObservation(observation)
	if !ok {
		return nil
	}
	o.Rewritten = slices.DeleteFunc(slices.Concat(o.Rewritten, o.Missing), func(name string) bool { return !slices.Contains(files, name) })
	if o.Partial {
		o = withoutOutputs(o, files)
	}
	r.Observations[subject] = o.Encode()
	return r.compare(subject, o, false)
}

// withoutOutputs removes the files and folders that a trial run has only tested for, and that the unit has returned. Many programs
// test for their outputs at the start, and a trial run that was cut short has not written them yet. Likewise, the unit has created the
// folder of a failed write if it has returned a file from there.
func withoutOutputs(o jobs.Observation, returned []string) jobs.Observation {
	isReturned := func(name string) bool {
		folder := name + "/"
		return slices.ContainsFunc(returned, func(file string) bool { return file == name || strings.HasPrefix(file, folder) })
	}
	opened := min(max(o.Opened, 0), len(o.Missing))
	o.Missing = slices.Concat(o.Missing[:opened], slices.DeleteFunc(o.Missing[opened:], isReturned))
	o.Unwritable = slices.DeleteFunc(o.Unwritable, isReturned)
	return o
}

// Rewritten returns the files that observed units have looked for in vain, and then returned.
func (r *Review) Rewritten() (names []string) {
	for _, encoded := range r.Observations {
		o, _ := jobs.DecodeObservation(encoded) // An invalid one is empty.
		names = append(names, o.Rewritten...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Continue takes over the results that an earlier review of the same job has seen.
func (r *Review) Continue(earlier *Review) {
	r.Add("", "", slices.Collect(maps.Keys(earlier.Written)))
	maps.Copy(r.Observations, earlier.Observations)
	r.Accept(earlier.Accepted)
}

// Accept adds names to Accepted.
func (r *Review) Accept(names []string) {
	r.Accepted = slices.Compact(slices.Sorted(slices.Values(slices.Concat(r.Accepted, names))))
}

// Observed compares all observations with the folder again. It also returns the number of subjects that were observed throughout.
// hasAll is set if all units have returned their files.
func (r *Review) Observed(hasAll bool) (found []Missing, complete uint64) {
	for _, subject := range slices.Sorted(maps.Keys(r.Observations)) {
		if o, ok := jobs.DecodeObservation(r.Observations[subject]); ok {
			if found = append(found, r.compare(subject, o, hasAll && len(r.Written) < maxWritten)...); !o.Partial {
				complete++
			}
		}
	}
	return found, complete
}

// Unsettled returns the mentions that no result has shown to be outputs. If all units were observed, a file remains only if they have
// looked for it. Globs and folders always remain, because an observation does not show the pattern of a listing.
func (r *Review) Unsettled(allObserved bool, observed ...Missing) []Missing {
	return slices.DeleteFunc(slices.Clone(r.Mentioned), func(m Missing) bool {
		info, err := os.Stat(filepath.Join(r.Dir, filepath.FromSlash(m.MayBeOutput)))
		isObserved := slices.ContainsFunc(observed, func(o Missing) bool { return matches(o.Name, m.MayBeOutput) })
		return allObserved && !isObserved && err == nil && !info.IsDir()
	})
}

// Lacking describes the files that a job's units lacked, or may have lacked.
type Lacking struct {
	// Observed has the files that trial runs looked for, and Similar those that the other units probably did.
	Observed, Similar []Missing
	// Mentioned has the files that a script names, and that are no outputs.
	Mentioned []Missing
	// Untested has the files that a script mentions, if no unit has succeeded. The units may need them once they get further.
	Untested []Missing
	// Offered is that of Review.
	Offered []string
	// ObservedUnits counts the units that were observed throughout.
	ObservedUnits uint64
}
