package software

import (
	"context"
	"errors"
	"slices"

	"idlegrid/coordinator/internal/submitter/condaenv"
	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/pythonenv"
	"idlegrid/jobs"
	"idlegrid/jobs/environment"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/tools"
)

// survey has the facts about a job's programs, on this computer and on the PCs.
type survey struct {
	Options
	spec    *jobfile.Spec
	request environment.Request // the job's own packages
	listed  environment.Set     // their solution

	programs []program
	conda    map[string]*condaenv.Environment // by folder
	r        rPackages
	own      ownVersions
}

func newSurvey(ctx context.Context, spec *jobfile.Spec, o Options) *survey {
	s := &survey{Options: o, spec: spec, conda: map[string]*condaenv.Environment{}, own: ownVersions{}}
	s.Notify = withoutRepeats(o.Notify)
	request, sets := spec.Packages()
	if s.request = request; len(sets) > 0 {
		s.listed = sets[0]
	}
	hasShell := slices.ContainsFunc(spec.Followed.Calls, isShellCall)
	for _, name := range programNames(spec) {
		path, isLookedUp := locate(name)
		if !isLookedUp {
			continue
		}
		p := program{name: name, path: path, mayBeOptional: path == "" && hasShell}
		if err := s.classify(ctx, &p); err != nil && ctx.Err() == nil {
			s.Notify(notice.Unknown.Newf("cannot tell which %s you have: %s", name, oneLine(err)))
		}
		s.programs = append(s.programs, p)
	}
	if err := s.surveyR(ctx); err != nil && ctx.Err() == nil {
		s.Notify(notice.MayDiffer.Newf("the job's R packages may differ from yours: %s", oneLine(err)))
	}
	s.countPCs(ctx)
	return s
}

func isShellCall(c calls.Call) bool { return calls.LanguageOfProgram(c.Program) == calls.Shell }

// withoutRepeats passes each message on once. Every attempt to solve announces itself.
func withoutRepeats(notify func(notice.Notice)) func(notice.Notice) {
	isSent := map[notice.Notice]bool{}
	return func(n notice.Notice) {
		if !isSent[n] {
			isSent[n] = true
			notify(n)
		}
	}
}

// programNames returns each program of a job once. One name stands for python and python3, because an environment has both.
func programNames(spec *jobfile.Spec) (names []string) {
	isSeen := map[string]bool{}
	for _, c := range spec.Followed.Calls {
		if !isSeen[c.Program] {
			names, isSeen[c.Program] = append(names, c.Program), true
		}
	}
	if isSeen["python"] && pythonenv.Active("python") != nil {
		names = slices.DeleteFunc(names, func(name string) bool { return name == "python3" })
	}
	return names
}

// classify finds a program's rule, and the user's versions of the software that it belongs to.
func (s *survey) classify(ctx context.Context, p *program) (err error) {
	if isPython(p.name) {
		p.packages = []string{"python"}
	}
	// On Arm, packages would keep the job off machines like this one.
	if jobs.Platform() != "linux-aarch64" && !slices.Contains(installers, p.name) {
		err = s.findEnvironment(p)
	}
	tool, isTool := tools.Lookup(p.name)
	if !isTool || p.origin != fromPC {
		return err
	}
	version, versionErr := tool.UserVersion(ctx, p.name)
	if errors.Is(versionErr, tools.ErrOtherProgram) {
		return err
	}
	p.origin, p.packages = fromTable, append([]string{tool.Package}, tool.With...)
	s.own.add(tool.Package, version)
	return errors.Join(err, versionErr)
}

// findEnvironment sets the origin of a program that is part of a venv or a conda environment.
func (s *survey) findEnvironment(p *program) error {
	switch {
	case isPython(p.name) && p.name != PythonOf(programNames(s.spec)):
		return nil
	case isPython(p.name):
		p.python = pythonenv.Active(p.name)
	case p.path != "":
		p.python = pythonenv.Providing(p.path)
	}
	owner, err := s.findOwner(p)
	if err != nil {
		return err
	}
	if slices.Contains(systemUtilities, owner) {
		history, err := p.conda.History()
		if _, isRequested := history[owner]; err != nil || !isRequested || p.conda.IsBase() {
			return err
		}
	}
	if owner != "" {
		p.origin, p.packages = fromConda, []string{owner}
	} else if p.python != nil {
		p.origin = fromPython
	}
	return s.own.addPython(p.python)
}

// findOwner sets a program's conda environment, if it has one, and returns its package there. Python has a rule of its own.
func (s *survey) findOwner(p *program) (owner string, err error) {
	dir := condaenv.DirOf(p.path)
	if p.path == "" || dir == "" {
		return "", nil
	}
	if p.conda = s.conda[dir]; p.conda == nil {
		if p.conda, err = condaenv.Open(dir); err != nil {
			return "", err
		}
		s.conda[dir] = p.conda
		s.own.addConda(p.conda)
	}
	if isPython(p.name) {
		return "", nil
	}
	return p.conda.Owner(p.path)
}

// isProvided reports whether the job's own packages have a program. Any Python is taken to have the entry points that the job needs.
func (s *survey) isProvided(p program) bool {
	if p.origin == fromPython {
		return s.listed.Versions["python"] != ""
	}
	return len(p.packages) > 0 && s.listed.Versions[p.packages[0]] != ""
}

// selected returns some of the programs that the job's own packages lack.
func (s *survey) selected(keep func(program) bool) []program {
	return filter(s.programs, func(p program) bool { return !s.isProvided(p) && keep(p) })
}

func (s *survey) countPCs(ctx context.Context) {
	var names []string
	for _, p := range s.selected(func(p program) bool { return p.origin == fromTable }) {
		names = append(names, p.name)
	}
	var counts map[string]tools.Count
	if s.Count != nil && len(names) > 0 {
		var err error
		if counts, err = s.Count(names); err != nil && ctx.Err() == nil {
			s.Notify(notice.Infof("cannot ask the grid which programs its PCs have: %s", oneLine(err)))
		}
	}
	for i, p := range s.programs {
		count, isCounted := counts[p.name]
		if !isCounted {
			count.Unknown = 1
		}
		s.programs[i].count = count
	}
}
