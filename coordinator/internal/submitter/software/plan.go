package software

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/condaenv"
	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/coordinator/internal/submitter/pythonenv"
	"idlegrid/jobs/environment"
	"idlegrid/jobs/notice"
)

// maxEnvironmentBytes bounds the download size of a conda environment that goes with a job.
const maxEnvironmentBytes = 1 << 30

// decisivePackages keep the user's versions even if they are only dependencies, because results depend on them most.
var decisivePackages = []string{"python", "r-base", "numpy", "pandas", "scipy"}

// plan lists the packages for some programs. Its messages are printed only if the job gets those packages.
type plan struct {
	*survey
	programs []program // that the packages provide
	failed   []program // whose packages cannot be sent

	preferred []environment.Preferred
	python    *pythonenv.Choice
	isWhole   map[string]bool // the folders of the conda environments that are sent
	foreign   []string        // the R packages that the user has from elsewhere than CRAN
	notices   []notice.Notice

	discoveryErr error // why the plan may lack Python packages
}

func (s *survey) plan(ctx context.Context, programs []program) *plan {
	w := &plan{survey: s, isWhole: map[string]bool{}}
	for _, p := range filter(programs, func(p program) bool { return p.origin == fromConda }) {
		if err := w.addConda(p); err != nil {
			w.warnOfFailure([]program{p}, err)
		}
	}
	for _, p := range filter(programs, func(p program) bool { return p.origin == fromTable }) {
		w.programs = append(w.programs, p)
		for _, name := range p.packages {
			w.prefer(environment.Preferred{Name: name, Version: s.own.of(name).version})
		}
	}
	w.addPython(ctx, filter(programs, func(p program) bool { return p.origin == fromPython }))
	w.addRPackages()
	if len(w.isWhole) > 0 && w.python == nil && s.own.hasPipPackages() {
		w.note(notice.Infof("the packages that pip has installed are not sent"))
	}
	return w
}

func (w *plan) note(n notice.Notice) { w.notices = append(w.notices, n) }

// covers reports whether the plan provides a program, or has reported why it cannot.
func (w *plan) covers(p program) bool {
	return slices.ContainsFunc(slices.Concat(w.programs, w.failed), func(other program) bool { return other.name == p.name })
}

func (w *plan) prefers(name string) bool {
	return slices.ContainsFunc(w.preferred, func(p environment.Preferred) bool { return p.Name == name })
}

// prefer adds a package, unless the job or the plan already has it.
func (w *plan) prefer(p environment.Preferred) {
	if w.listed.Versions[p.Name] == "" && !w.prefers(p.Name) {
		w.preferred = append(w.preferred, p)
	}
}

// addConda adds a program of a conda environment.
func (w *plan) addConda(p program) error {
	own, err := p.conda.Package(p.packages[0])
	if err != nil {
		return err
	} else if own.IsPrivate {
		return fmt.Errorf("%s is not from a public channel", own.Name)
	}
	if err := w.addEnvironment(p.conda); err != nil {
		return err
	}
	w.prefer(own.Preferred)
	if version := p.conda.Version("ipykernel"); version != "" && slices.ContainsFunc(w.spec.Scripts, calls.IsNotebook) {
		w.prefer(environment.Preferred{Name: "ipykernel", Version: version}) // No runner depends on a kernel.
	}
	w.programs = append(w.programs, p)
	return nil
}

// addEnvironment adds the requested packages of a conda environment, if the rules allow that.
func (w *plan) addEnvironment(e *condaenv.Environment) error {
	const consequence = ", so only the packages of the job's programs are sent"
	if w.isWhole[e.Dir] || len(w.listed.Packages) > 0 {
		return nil
	} else if e.IsBase() {
		w.note(notice.Infof("%s is conda's base environment"+consequence, e.Dir))
		return nil
	}
	packages, err := e.Requested(maxEnvironmentBytes)
	if errors.Is(err, condaenv.ErrTooLarge) {
		w.note(notice.Infof("%s is a download of more than %d GiB"+consequence, e.Dir, maxEnvironmentBytes>>30))
		return nil
	} else if err != nil {
		return err
	}
	w.isWhole[e.Dir] = true
	var private []string
	for _, p := range packages {
		if p.IsPrivate {
			private = append(private, p.Name)
		} else {
			w.prefer(p.Preferred)
		}
	}
	for _, name := range decisivePackages {
		if version := e.Version(name); version != "" {
			w.prefer(environment.Preferred{Name: name, Version: version})
		}
	}
	if len(private) > 0 {
		w.note(notice.OtherPackage.About(private[0]).
			Newf("these packages of %s are not sent, because they are not from a public channel: %s", e.Dir, strings.Join(private, ", ")).
			WithHint(w.listHint()))
	}
	return nil
}

// keepOnlyPython removes the other programs from the plan, and returns them.
func (w *plan) keepOnlyPython() (others []program) {
	others = filter(w.programs, func(p program) bool { return p.origin != fromPython })
	w.programs, w.preferred = filter(w.programs, func(p program) bool { return p.origin == fromPython }), nil
	return others
}

// solution is a plan with the versions that the PCs can get.
type solution struct {
	Choice
	set     environment.Set // includes the job's own packages
	lacking []string
}

// prepare solves the packages, and downloads them if the job can run.
func (w *plan) prepare(ctx context.Context) (solution, error) {
	if solved, err := w.solve(ctx, false); err != nil || !w.WillRun || w.refusal(solved) != nil {
		return solved, err
	}
	return w.solve(ctx, true)
}

func (w *plan) solve(ctx context.Context, download bool) (solved solution, _ error) {
	if w.python == nil && len(w.preferred) == 0 {
		return solution{set: w.listed}, nil
	}
	if w.python != nil {
		if solved.Python = *w.python; !w.prefers("python") {
			solved.Packages = w.python.CondaPackages()
		}
	}
	request := w.request
	request.Platforms = w.spec.Job.Platforms[:1]
	request.Packages, request.Pip = slices.Concat(request.Packages, solved.Packages), slices.Concat(request.Pip, solved.Python.Pins)
	match, err := environment.Closest(ctx, request, w.preferred, environment.Options{Download: download, Notify: OnlyProgress(w.Notify)})
	if err != nil {
		return solution{}, err
	}
	for _, p := range w.programs {
		if p.origin != fromPython && slices.Contains(match.Lacking, p.packages[0]) {
			return solution{}, fmt.Errorf("conda-forge cannot provide %s for %s", p.packages[0], request.Platforms[0])
		}
	}
	solved.Packages, solved.set, solved.lacking = append(solved.Packages, match.Specs...), match.Set, match.Lacking
	return solved, nil
}

// environmentDirs returns the folders of the programs' environments.
func environmentDirs(programs []program) []string {
	dirs := map[string]bool{}
	for _, p := range filter(programs, program.isInEnvironment) {
		dirs[p.environmentDir()] = true
	}
	return slices.Sorted(maps.Keys(dirs))
}

// OnlyProgress filters the messages of a trial solution, because loading the job repeats the others.
func OnlyProgress(notify func(notice.Notice)) func(notice.Notice) {
	return func(n notice.Notice) {
		if n.Kind == notice.Progress {
			notify(n)
		}
	}
}
