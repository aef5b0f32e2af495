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
// R also brings the packages that the scripts load, in the versions that Rscript would load here. A warning names a tool whose build is
// known to differ, and a private or changed package whose name the job takes from a public channel.
//
// Choose applies the rules to a one-line job. Review only prints their result, for a job whose packages are the user's decision. No code
// of the job runs.
package software

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/pythonenv"
	"idlegrid/jobs"
	"idlegrid/jobs/calls"
	"idlegrid/jobs/manifest"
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
}

// Choice is the software to add to a job.
type Choice struct {
	Packages []string         // conda specs
	Python   pythonenv.Choice // the pins and wheels
}

// Choose returns the software that a job needs besides its resolved packages, and reports the versions that will run. A failure to
// provide a program is only a warning, because the PCs may have it.
func Choose(ctx context.Context, spec *manifest.Spec, o Options) (Choice, error) {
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
	if err != nil {
		wanted.warnOfFailure(wanted.programs, err)
		wanted.programs, solved = nil, solution{set: s.listed}
	} else if err := wanted.refusal(solved); err != nil {
		return Choice{}, err
	} else if text, _ := wanted.describeLacking(solved); text != "" {
		wanted.note(notice.Warningf("%s, which the units will lack", text))
	}
	for _, n := range wanted.notices {
		s.Notify(n)
	}
	s.warnOfPersonalPrograms(wanted.declined)
	s.warnOfReplacedPython(solved)
	s.reportVersions(solved.set, wanted.programs)
	s.warnOfNamesakes(solved.set)
	for _, difference := range buildDifferences(wanted.programs, solved.set) {
		s.warn("%s", difference)
	}
	if scarce := s.selected(func(p program) bool { return !p.goesWithJob() && p.mayBeMissing() }); len(scarce) > 0 {
		s.hint(describeScarce(scarce), s.plan(ctx, slices.Concat(wanted.programs, scarce)).remedy(ctx))
	}
	return solved.Choice, context.Cause(ctx)
}

// Review reports the versions that a job with resolved packages will run, and the packages that Choose would add.
func Review(ctx context.Context, spec *manifest.Spec, o Options) error {
	s := newSurvey(ctx, spec, o)
	s.reportVersions(s.listed, nil)
	s.warnOfNamesakes(s.listed)
	wanted := s.plan(ctx, s.selected(func(p program) bool { return p.isInEnvironment() || p.mayBeMissing() }))
	if len(wanted.programs)+len(wanted.failed)+len(wanted.preferred) == 0 {
		return context.Cause(ctx)
	}
	remedy := wanted.remedy(ctx)
	switch own := filter(slices.Concat(wanted.programs, wanted.failed), program.isInEnvironment); {
	case ctx.Err() != nil:
	case len(own) > 0:
		s.Notify(notice.Warningf("the PCs run their own %s, without the packages of %s", namesOf(own), own[0].environmentDir()).WithHint(remedy))
	case len(wanted.programs) > 0:
		s.hint(describeScarce(wanted.programs), remedy)
	default:
		s.hint("the scripts load R packages that the job does not list", remedy)
	}
	return context.Cause(ctx)
}

// Remedy returns the change with which a job takes no known software from the PCs, or "" if it takes none. It is for a job whose
// units have missed a program, or the given R packages.
func Remedy(ctx context.Context, spec *manifest.Spec, rPackages []string, o Options) string {
	for i, c := range spec.Calls {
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

func (s *survey) warn(format string, args ...any) {
	s.Notify(notice.Warningf(format, args...))
}

func (s *survey) hint(reason, remedy string) { s.Notify(notice.Hintf("%s: %s", reason, remedy)) }

// warnOfPersonalPrograms names the programs that the user has installed in a way that no rule covers.
func (s *survey) warnOfPersonalPrograms(declined []program) {
	isUncovered := func(p program) bool { return p.origin == fromPC || p.origin == fromTable && !p.isOnNoPC() }
	for _, p := range append(s.selected(isUncovered), declined...) {
		if isPersonal(p.path) && s.ProjectFile == "" {
			remedy := "send a program in this folder by its relative path, or install it with -p"
			if len(p.packages) > 0 {
				remedy = "choose a version with -p"
			}
			s.warn("the PCs run their own %s, not %s: %s", p.name, p.path, remedy)
		}
	}
}

// warnOfReplacedPython warns if another program's dependency hides the Python of the PCs, with its packages.
func (s *survey) warnOfReplacedPython(solved solution) {
	if solved.set.Versions["python"] == "" || solved.Python.Python != "" {
		return
	}
	for _, p := range s.selected(func(p program) bool { return p.origin == fromPC && isPython(p.name) }) {
		s.warn("the job's other software brings a %s without your packages: activate a venv, or write /usr/bin/python3 for the PCs' own", p.name)
	}
}

// warnOfFailure records that some programs stay here.
func (w *plan) warnOfFailure(programs []program, err error) {
	subject := "the packages"
	if own := filter(programs, program.isInEnvironment); len(own) > 0 {
		subject += " of " + own[0].environmentDir()
	}
	if len(programs) > 0 {
		subject = fmt.Sprintf("the PCs run their own %s, because %s", namesOf(programs), subject)
	}
	w.failed = append(w.failed, programs...)
	w.note(notice.Warningf("%s cannot be sent: %s", subject, oneLine(err)).WithHint(cmp.Or(jobs.HintOf(err), w.listHint())))
}

func oneLine(err error) string {
	return fmt.Sprintf("%.400s", strings.Join(strings.Fields(err.Error()), " "))
}
