package deliver

import (
	"errors"
	"time"

	"idlegrid/coordinator/internal/submitter/collect"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// Sealing is whether a job is sealed once all its results are here.
type Sealing int

// The choices for sealing. Their numbers are stored.
const (
	SealNever Sealing = iota
	SealAsk           // if the user agrees after seeing the results
	SealSoon          // as a matter of course; a failure to seal is no error
	SealNow           // a failure to seal is an error
)

// IsIntended reports whether a complete delivery ends with a seal.
func (s Sealing) IsIntended() bool { return s == SealSoon || s == SealNow }

// Options are what the user wants done with a job's results. Package pending stores them, so their JSON form must stay readable.
type Options struct {
	// Dir is the results folder. With NoFolder it is only read, for results that the grid has deleted.
	Dir      string `json:"dir,omitempty"`
	NoFolder bool   `json:"no_folder,omitempty"`
	Wait     bool   `json:"wait,omitempty"`
	Follow   bool   `json:"follow,omitempty"` // pass each unit to Hooks.OnUnit during the wait
	// Partial accepts results that are not complete for combining, and a job whose reused results are elsewhere.
	Partial bool `json:"partial,omitempty"`
	// Replace allows the results to replace another job's in Dir, and other files in the way of the exports.
	Replace    bool    `json:"replace,omitempty"`
	SkipVerify bool    `json:"skip_verify,omitempty"`
	Seal       Sealing `json:"seal,omitempty"`
	Sync       bool    `json:"sync,omitempty"` // put the folder safely on disk even if no seal follows
	// AcceptRisks has the names of further risks that do not stop the delivery.
	AcceptRisks []string `json:"accept_risks,omitempty"`
	Exports

	// Protection limits Replace in a resumed delivery, whose user gave that permission before some of the files existed.
	Protection results.Protection `json:"-"`
}

// Exports are the forms in which results are wanted beside, or instead of, the results folder.
type Exports struct {
	Collect string   `json:"collect,omitempty"` // a folder for the files of all units
	Table   string   `json:"table,omitempty"`   // a file
	Rows    bool     `json:"rows,omitempty"`    // the table joins the units' own rows
	Columns []string `json:"columns,omitempty"` // the names for rows that have no header
	From    string   `json:"from,omitempty"`    // the result file that the table or Concat reads instead of standard output
	Concat  bool     `json:"concat,omitempty"`  // write the units' output to Hooks.Stdout

	// Temporary means that the user never sees Dir. The units' output is then replayed, and no other job's file counts as gridctl's.
	Temporary bool `json:"temporary,omitempty"`
}

// Any reports whether any export is requested.
func (e *Exports) Any() bool {
	return e.Collect != "" || e.Table != "" || e.Rows || e.Columns != nil || e.From != "" || e.Concat
}

// PrintsOutput reports whether the standard output of accepted units is replayed, and kept nowhere else.
func (e *Exports) PrintsOutput() bool { return e.Temporary && (e.Table == "" || e.From != "") }

// Description is what Plan needs to know of a source.
type Description struct {
	Label    results.Job
	Created  time.Time
	Live     bool // it is on the grid, and neither sealed, cancelled nor expired
	Sealed   bool // it has passed its verification, unless its submitter skipped that
	Own      bool // this login has submitted it
	Verifies bool // its job.yaml has the key verify
	// Partial is set if the source lacks the reused results; see job.Job.PartialError.
	Partial error
}

// Destination is what Plan needs to know of the user's files.
type Destination struct {
	HoldsJob    bool // Dir has results of this job
	TableExists bool
	// DirProtected is set if Options.Protection covers another job's results in Dir, and TableProtected if it covers the table.
	DirProtected, TableProtected bool
	// Table is set if gridctl has written the existing table, and nothing has changed it since.
	Table *provenance.TableRecord
}

func (at Destination) hasTableOf(d Description) bool {
	return at.Table != nil && at.Table.Job == d.Label.ID
}

// Steps are the decisions of Plan.
type Steps struct {
	Collect collect.Options // without its callbacks
	// Verify runs before anything is replaced or exported, if all units are accepted.
	Verify bool
	// TableIfIncomplete allows writing the table although units have failed or are open, and TableIfUndelivered although results
	// that exist could not be fetched.
	TableIfIncomplete, TableIfUndelivered bool
	// ReplaceIfIncomplete lets such results overwrite collected files, if Options.Replace is set.
	ReplaceIfIncomplete bool
	// Seal applies to complete results. VerifyBeforeSeal is set if the job has yet to be verified then.
	Seal             Sealing
	VerifyBeforeSeal bool
}

// Check reports options that contradict each other.
func (o *Options) Check() error {
	switch {
	case o.Partial && o.Seal == SealNow:
		return jobs.Errorf(jobs.Invalid, "--seal and --partial exclude each other: only a complete job is sealed")
	case o.Rows && o.Table == "":
		return jobs.Errorf(jobs.Invalid, "--rows goes with --table")
	case o.Columns != nil && !o.Rows:
		return jobs.Errorf(jobs.Invalid, "--columns goes with --rows")
	case o.From != "" && o.Table == "" && !o.Concat:
		return jobs.Errorf(jobs.Invalid, "--from goes with --table or --concat")
	}
	return nil
}

// checkTable refuses a table in place of one of the user's files, such as an input of the job. A table of gridctl may be replaced,
// so that a command can be repeated.
func (o *Options) checkTable(d Description, at Destination) error {
	switch {
	case !at.TableExists, at.hasTableOf(d):
		return nil
	case at.TableProtected:
		return ProtectedError(o.Table)
	case o.Replace, at.Table != nil && !o.Temporary:
		return nil
	}
	return jobs.WithHint(jobs.Errorf(jobs.Exists, "--table: %s exists", o.Table), "choose another name, or pass --replace to overwrite it")
}

// ErrProtected means that Options.Protection has kept a file or a results folder from being replaced.
var ErrProtected = errors.New("has changed since the job was submitted")

// ProtectedError returns ErrProtected for a path.
func ProtectedError(name string) error { return jobs.Errorf(jobs.Exists, "%s %w", name, ErrProtected) }

// ErrUnverifiable refuses to replace files with the results of a job that asks for verification, but was cancelled or has expired.
var ErrUnverifiable = jobs.Errorf(jobs.Invalid, "these results would replace others, but their job has ended and can no longer be verified")

// Plan decides what happens to a job's results.
func Plan(o Options, d Description, at Destination) (Steps, error) {
	if err := o.Check(); err != nil {
		return Steps{}, err
	}
	if d.Partial != nil && (!o.Partial || o.Replace) {
		return Steps{}, d.Partial
	}
	if at.DirProtected {
		return Steps{}, ProtectedError(o.Dir)
	}
	if err := o.checkTable(d, at); err != nil {
		return Steps{}, err
	}
	unverified := o.awaitsVerification(d)
	replaces := o.Replace || at.TableExists && !at.hasTableOf(d)
	if unverified && replaces && !d.Live {
		return Steps{}, ErrUnverifiable
	}
	verifies := unverified && d.Live
	s := Steps{TableIfIncomplete: o.mayReplaceWithIncomplete(d, at, verifies), TableIfUndelivered: !at.TableExists, ReplaceIfIncomplete: o.Partial && !verifies}
	if d.Live && !o.NoFolder && !o.Partial && (d.Own || o.Seal == SealNow) { // Seal refuses another's job, after the download.
		s.Seal = o.Seal
	}
	intendsSeal := s.Seal.IsIntended()
	s.Verify = verifies && (o.Wait || replaces || intendsSeal) // A plain download stays quick.
	s.VerifyBeforeSeal = verifies && !s.Verify && s.Seal == SealAsk
	s.Collect = collect.Options{
		AtEnd: o.NoFolder, RequireReports: at.TableExists || at.HoldsJob && !o.NoFolder,
		Release: intendsSeal && d.Own && o.Wait && !o.Follow && !verifies, // Verification reads the agents' copies.
	}
	if o.Wait {
		s.Collect.Until = collect.Finished
	}
	return s, nil
}

func (o *Options) awaitsVerification(d Description) bool {
	return d.Verifies && d.Own && !d.Sealed && !o.SkipVerify
}

// mayReplaceWithIncomplete reports whether results that are not complete may be written to the table. Such results are
// never verified.
func (o *Options) mayReplaceWithIncomplete(d Description, at Destination, verifies bool) bool {
	switch {
	case !at.TableExists:
		return true
	case at.hasTableOf(d):
		return !at.Table.Complete
	}
	return !verifies && o.Partial
}

// DefaultDir returns the results folder of a job without -d.
func DefaultDir(m *manifest.Manifest) string { return m.Name + "-results" }
