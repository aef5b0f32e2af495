package draft

import (
	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/draft/offer"
	"idlegrid/coordinator/internal/submitter/draft/unsent"
	"idlegrid/coordinator/internal/submitter/risk"
	"idlegrid/jobs/environment"
	"idlegrid/jobs/notice"
)

// Draft is a job that is ready to be built.
type Draft struct {
	Spec *jobfile.Spec
	// Entries has the files, folders and variables that are sent, each kind sorted by path, and then those that are not sent.
	Entries []Entry
	// Review compares the units' results with the job's folder. It is nil with Options.SkipUnsent.
	Review *unsent.Review
	// Adviser has the job's form, and reports to Options.Notify.
	Adviser *Adviser

	name     string // of the job.yaml in problems
	line     *Line  // nil for a job.yaml
	packages environment.Options
	software softwareChoice
	others   offer.Choice
	accepted risk.Accepted
	risks    []notice.Notice // see holdRisks
}

// Entry is one thing that a run at home has.
type Entry struct {
	// Path has slashes. It is the name of a variable, and may be a glob or a phrase if the entry is not sent; see unsent.Missing.
	Path   string
	Kind   unsent.Kind // File, Folder or Variable if the entry is sent. Of a folder, only the name is sent.
	Reason string      // a phrase such as "matches data/*.csv"
	Sent   bool

	// The fields below describe an entry that is sent.

	Origin  jobfile.Origin
	Concern string // see sent.File
	Bytes   int64

	// MayBeOutput and CoversPassword are those of unsent.Missing.
	MayBeOutput    string
	CoversPassword bool
}

// GroupName returns the group of a confidential job, or "".
func (d *Draft) GroupName() string { return d.Spec.Job.Group.NameOrEmpty() }

// Missing returns the entries that are not sent. The units are certain to lack the first ones, and may only write the others.
func (d *Draft) Missing() (certain, mayBeOutputs []unsent.Missing) {
	for _, e := range d.Entries {
		switch m := (unsent.Missing{Kind: e.Kind, Name: e.Path, Reason: e.Reason, MayBeOutput: e.MayBeOutput, CoversPassword: e.CoversPassword}); {
		case e.Sent:
		case e.MayBeOutput == "":
			certain = append(certain, m)
		default:
			mayBeOutputs = append(mayBeOutputs, m)
		}
	}
	return certain, mayBeOutputs
}
