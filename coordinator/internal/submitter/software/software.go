// Package software decides which of the user's software goes with a job. Each program that the job calls by its bare name, and that
// the job's own packages do not provide, gets the first rule that applies:
//
//   - Python and the entry points that pip has installed bring the packages that package pythonenv finds.
//   - Another program of a conda environment brings the packages that the user has requested there. It brings only its own package
//     if that is conda's base environment, if all packages together are a download of more than 1 GiB, or if the job lists packages.
//     This also applies to an entry point there, and to its Python if the first rule fails.
//   - A program of package tools brings its package if no PC has the program. In a job with a shell, the user must have it.
//   - Any other program is the PC's.
//
// R also brings the packages that the scripts load, in the versions that Rscript would load here. These are risks: a program or package of
// the user that stays here, a tool whose build is known to differ, and a private or changed package whose name the job takes from a
// public channel.
//
// Choose applies the rules to a one-line job. Review only prints their result, for a job whose packages are the user's decision. No code
// of the job runs.
package software

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/pythonenv"
	"idlegrid/jobs"
	"idlegrid/jobs/environment"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/tools"
)

// Options configure Choose, Review and Remedy. Only Notify is required.
type Options struct {
	Notify func(notice.Notice)
	// Count asks how many PCs have some programs. Without it, that is unknown.
	Count func(programs []string) (map[string]tools.Count, error)
	// WillRun is set unless the job is only saved or checked. Choose then downloads the packages, and may refuse the job.
	WillRun bool

	// IsOneLine is set for gridctl parallel. The other fields describe such a job.
	IsOneLine bool
	// Arguments has the files that the command line names.
	Arguments map[string]bool
	// ProjectFile is the list of packages that the job has taken from its folder. -p would replace it.
	ProjectFile string
	// HasFallback makes Choose return ErrNoDiscovery, and report nothing, unless it finds all of the job's Python packages.
	HasFallback bool
}

// ErrNoDiscovery is an error of Choose.
var ErrNoDiscovery = errors.New("cannot choose from the installed packages")

// Choice is the software to add to a job.
type Choice struct {
	Packages []string         // conda specs
	Python   pythonenv.Choice // the pins and wheels
}

// Choose returns the software that a job needs besides its resolved packages, and reports the versions that will run. A failure to
// provide a program is a risk and not an error, because the PCs may have it.
func Choose(ctx context.Context, spec *jobfile.Spec, o Options) (Choice, error) {
	s := newSurvey(ctx, spec, o)
	wanted := s.plan(ctx, s.selected(program.goesWithJob))
	solved, err := wanted.prepare(ctx)
	if err != nil && wanted.python != nil && len(wanted.preferred) > 0 { // Python alone may still work.
		others := wanted.keepOnlyPython()
		wanted.warnOfFailure(others, err)
		solved, err = wanted.prepare(ctx)
	}
	if ctx.Err() != nil {
		return Choice{}, context.Cause(ctx)
	}
	if cause := cmp.Or(wanted.discoveryErr, err); o.HasFallback && (cause != nil || solved.set.Versions["python"] == "") {
		return Choice{}, fmt.Errorf("%w: %s", ErrNoDiscovery, oneLine(cmp.Or(cause, errors.New("the job has no known call of Python"))))
	}
	if err != nil {
		wanted.warnOfFailure(wanted.programs, err)
		wanted.programs, solved = nil, solution{set: s.listed}
	} else if err := wanted.refusal(solved); err != nil {
		return Choice{}, err
	} else if text, _ := wanted.describeLacking(solved); text != "" {
		wanted.note(notice.OtherPackage.About(slices.Concat(wanted.foreign, solved.lacking)[0]).Newf("%s, which the units will lack", text).
			WithHint(wanted.remedyForLacking(solved)))
	}
	for _, n := range wanted.notices {
		s.Notify(n)
	}
	s.warnOfPersonalPrograms(ctx, wanted, solved.set)
	s.reportVersions(solved.set, wanted.programs)
	s.warnOfNamesakes(solved.set)
	wanted.warnOfBuilds(solved)
	if scarce := s.selected(func(p program) bool { return !p.goesWithJob() && p.mayBeMissing() && !isPersonal(p.path) }); len(scarce) > 0 {
		s.hint(describeScarce(scarce), s.plan(ctx, slices.Concat(wanted.programs, scarce)).remedy(ctx))
	}
	return solved.Choice, context.Cause(ctx)
}

// Review reports the versions that a job with resolved packages will run, and the packages that Choose would add.
func Review(ctx context.Context, spec *jobfile.Spec, o Options) error {
	s := newSurvey(ctx, spec, o)
	s.reportVersions(s.listed, nil)
	s.warnOfNamesakes(s.listed)
	wanted := s.plan(ctx, s.selected(func(p program) bool { return p.isInEnvironment() || p.mayBeMissing() && !isPersonal(p.path) }))
	s.warnOfPersonalPrograms(ctx, wanted, s.listed)
	if len(wanted.programs)+len(wanted.failed)+len(wanted.preferred) == 0 {
		return context.Cause(ctx)
	}
	remedy := wanted.remedy(ctx)
	switch own := filter(slices.Concat(wanted.programs, wanted.failed), program.isInEnvironment); {
	case ctx.Err() != nil:
	case len(own) > 0:
		s.Notify(notice.OtherProgram.About(own[0].name).Newf("the PCs run their own %s, not that of %s", namesOf(own), own[0].environmentDir()).
			WithHint(remedy))
	case len(wanted.programs) > 0:
		s.hint(describeScarce(wanted.programs), remedy)
	default:
		s.hint("the scripts load R packages that the job does not list", remedy)
	}
	return context.Cause(ctx)
}

// Remedy returns the change with which a job takes no known software from the PCs, or "" if it takes none. It is for a job whose
// units have missed a program, or the given R packages.
func Remedy(ctx context.Context, spec *jobfile.Spec, rPackages []string, o Options) string {
	for i, c := range spec.Followed.Calls {
		isCause := i == 0 || len(rPackages) > 0 && calls.LanguageOfProgram(c.Program) == calls.R
		if _, isTool := tools.Lookup(path.Base(c.Program)); isCause && isTool && path.IsAbs(c.Program) {
			return fmt.Sprintf("packages cannot provide %s: write %s instead, or /usr/bin/env %[2]s in a #! line", c.Program, path.Base(c.Program))
		}
	}
	o.Count = nil
	s := newSurvey(ctx, spec, o)
	s.r.Required = append(s.r.Required, rPackages...)
	wanted := s.plan(ctx, s.selected(func(p program) bool { return p.origin != fromPC }))
	if len(wanted.programs)+len(wanted.preferred) == 0 {
		return ""
	}
	return wanted.remedy(ctx)
}

func (s *survey) hint(reason, remedy string) { s.Notify(notice.Hintf("%s: %s", reason, remedy)) }

// warnOfPersonalPrograms names the programs that the user has installed in a way that no rule covers. set has the job's packages.
func (s *survey) warnOfPersonalPrograms(ctx context.Context, w *plan, set environment.Set) {
	for _, p := range s.selected(func(p program) bool { return !w.covers(p) }) {
		isSent := slices.ContainsFunc(s.spec.Inputs, func(input string) bool { return path.Base(input) == p.name })
		topic, remedy := notice.OtherProgram.About(p.name), "copy it into this folder and call it as ./"+p.name+", or "+s.listHint()
		switch {
		case isPython(p.name) && p.origin == fromPC && set.Versions["python"] != "" && w.python == nil:
			s.Notify(topic.Newf("the job's other software brings a %s without your packages", p.name).
				WithHint("activate a venv, or write /usr/bin/python3 for the PCs' own"))
			continue
		case !isPersonal(p.path) || isSent || set.Versions[p.name] != "":
			continue
		case isPython(p.name):
			remedy = "activate a venv, or " + s.listHint() + ", including python"
		case p.origin == fromTable:
			remedy = s.plan(ctx, append(slices.Clone(w.programs), p)).remedy(ctx)
		case p.conda != nil && p.origin == fromPC: // One of systemUtilities.
			topic, remedy = notice.MayDiffer, "if its version matters, "+s.listHint()
		case s.ProjectFile == "" && slices.ContainsFunc(s.listed.Requested, func(name string) bool { return name != "python" }):
			topic, remedy = notice.Unknown, "unless one of the job's packages has it, "+remedy
		}
		s.Notify(topic.Newf("the PCs run their own %s, not %s", p.name, p.path).WithHint(remedy))
	}
}

// warnOfFailure records that some programs stay here.
func (w *plan) warnOfFailure(programs []program, err error) {
	topic, subject := notice.OtherPackage.About("all"), "the packages"
	if own := filter(programs, program.isInEnvironment); len(own) > 0 {
		subject += " of " + own[0].environmentDir()
	}
	if len(programs) > 0 {
		topic, subject = notice.OtherProgram.About(programs[0].name), fmt.Sprintf("the PCs run their own %s, because %s", namesOf(programs), subject)
	}
	w.failed = append(w.failed, programs...)
	w.note(topic.Newf("%s cannot be sent: %s", subject, oneLine(err)).WithHint(cmp.Or(jobs.HintOf(err), w.listHint())))
}

func oneLine(err error) string {
	return fmt.Sprintf("%.400s", strings.Join(strings.Fields(err.Error()), " "))
}
