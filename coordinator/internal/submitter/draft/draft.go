package draft

import (
	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/draft/offer"
	"idlegrid/coordinator/internal/submitter/draft/sent"
	"idlegrid/coordinator/internal/submitter/draft/unsent"
	"idlegrid/coordinator/internal/submitter/risk"
	"idlegrid/jobs/environment"
	"idlegrid/jobs/notice"
)

// Draft is a job that is ready to be built.
type Draft struct {
	Spec *jobfile.Spec
	// Review compares the units' results with the job's folder. It is nil with Options.SkipUnsent.
	Review *unsent.Review
	// Adviser has the job's form, and reports to Options.Notify.
	Adviser *Adviser
	// UnkeyedOutputs has the paths of the inputs with manifest.EarlierOutput, by the unit that has written them.
	UnkeyedOutputs map[uint64][]string

	name     string      // of the job.yaml in problems
	line     *Line       // nil for a job.yaml
	files    []sent.File // sorted by path
	missing  []unsent.Missing
	packages environment.Options
	software softwareChoice
	others   offer.Choice
	accepted risk.Accepted
	risks    []notice.Notice // see holdRisks
}

// GroupName returns the group of a confidential job, or "".
func (d *Draft) GroupName() string { return d.Spec.Job.Group.NameOrEmpty() }

// Missing returns the things that are not sent. The units are certain to lack the first ones, and may only write the others.
func (d *Draft) Missing() (certain, mayBeOutputs []unsent.Missing) {
	for _, m := range d.missing {
		if m.MayBeOutput == "" {
			certain = append(certain, m)
		} else {
			mayBeOutputs = append(mayBeOutputs, m)
		}
	}
	return certain, mayBeOutputs
}
