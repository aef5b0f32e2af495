package software

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/rlibrary"
	"idlegrid/jobs"
	"idlegrid/jobs/environment"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/smallfile"
	"idlegrid/jobs/tools"
)

// maxRScript is the number of bytes of each script that are searched for packages.
const maxRScript = 4 << 20

// rPackages are those that a job's scripts load.
type rPackages struct {
	rlibrary.Uses
	installed map[string]rlibrary.Package // the user's, with their dependencies
	locked    map[string]rlibrary.Package // those of the project's lock file
	// libraryDoubt says why the scripts may load other packages than the installed ones, or is empty.
	libraryDoubt string
	callsIconv   bool
}

func (r rPackages) names() []string { return slices.Concat(r.Required, r.Optional) }

// packageNamed returns the user's package. The lock file stands in for one that is not installed.
func (r rPackages) packageNamed(name string) rlibrary.Package {
	return cmp.Or(r.installed[name], r.locked[name])
}

func (s *survey) surveyR(ctx context.Context) (err error) {
	if !slices.ContainsFunc(s.programs, program.isR) {
		return nil
	}
	if s.r, err = scanR(s.spec); err != nil {
		return err
	}
	var onDemand []string
	if names := s.r.names(); slices.Contains(names, "data.table") && !slices.Contains(names, "bit64") {
		onDemand = []string{"bit64"} // Without it, sums of the large integers that fread returns are wrong.
	}
	project, all := rlibrary.Project{Dir: s.spec.StartDir()}, s.spec.Followed.Calls
	if i := slices.IndexFunc(all, func(c calls.Call) bool { return c.Language == calls.R }); i >= 0 {
		project.SkipsProfile, project.SkipsEnviron = all[i].SkipsProfile, all[i].SkipsEnviron
	}
	own, err := rlibrary.Installed(ctx, project, slices.Concat(s.r.names(), onDemand))
	if own == nil {
		return err
	}
	s.r.Optional = append(s.r.Optional, onDemand...)
	// Code that mentions a package which the user lacks does not run at home, so it must not run on the grid.
	s.r.Optional = slices.DeleteFunc(s.r.Optional, func(name string) bool { return own.Packages[name] == rlibrary.Package{} })
	s.r.installed, s.r.libraryDoubt = own.Packages, cmp.Or(s.r.libraryDoubt, own.Doubt)
	s.own.addR(own)
	isOwn := func(name string) bool { return s.r.libraryDoubt != "" || isPersonal(own.Packages[name].Library) }
	isForeign := func(name string) bool { return own.Packages[name].Origin != "" } // Only a PC may have such a package.
	canSend := slices.ContainsFunc(s.r.Required, isOwn) && !slices.ContainsFunc(s.r.Required, isForeign)
	for i, p := range s.programs {
		s.programs[i].hasOwnLibrary = canSend && p.isR() && p.origin == fromTable
	}
	if own.Locked != nil {
		s.r.locked = own.Locked.Packages
	}
	return err
}

// scanR reads a job's R code, and its documents if that code can render them.
func scanR(spec *jobfile.Spec) (rPackages, error) {
	var sources []rlibrary.Source
	isRun := map[string]bool{}
	for _, c := range spec.Followed.Calls {
		if calls.LanguageOfProgram(c.Program) == calls.R {
			sources, isRun[c.Script] = append(sources, rlibrary.Source{Name: "the command", Text: c.Code}), true
		}
	}
	scripts, err := readSources(spec.Dir, spec.Scripts, func(name string) bool { return isRun[name] || calls.LanguageOfFile(name, "") == calls.R })
	r := packagesOf(slices.Concat(sources, scripts))
	if names := r.names(); err != nil || !slices.Contains(names, "rmarkdown") && !slices.Contains(names, "knitr") {
		return r, err
	}
	documents, err := readSources(spec.Dir, slices.Concat(spec.Inputs, spec.UnitInputs), func(name string) bool { return strings.EqualFold(path.Ext(name), ".rmd") })
	return packagesOf(slices.Concat(sources, scripts, documents)), err
}

func packagesOf(sources []rlibrary.Source) rPackages {
	r := rPackages{Uses: rlibrary.Scan(sources...)}
	r.callsIconv = slices.ContainsFunc(sources, func(s rlibrary.Source) bool { return strings.Contains(s.Text, "iconv(") })
	if slices.ContainsFunc(sources, func(s rlibrary.Source) bool { return rlibrary.ChoosesLibrary(s.Text) }) {
		r.libraryDoubt = "the script chooses its own R library"
	}
	return r
}

func readSources(dir string, names []string, isWanted func(name string) bool) (sources []rlibrary.Source, _ error) {
	for _, name := range names {
		if !isWanted(name) {
			continue
		}
		text, err := smallfile.Head(filepath.Join(dir, name), maxRScript)
		if err != nil {
			return nil, err
		}
		sources = append(sources, rlibrary.Source{Name: name, Text: string(text)})
	}
	return sources, nil
}

// addRPackages adds the scripts' packages if the job has R. They would not work with the R of a PC.
func (w *plan) addRPackages() {
	if !w.prefers("r-base") && w.listed.Versions["r-base"] == "" {
		return
	}
	for _, name := range w.r.names() {
		own, condaName, inBioconda := w.r.packageNamed(name), rlibrary.CondaName(name), "bioconductor-"+strings.ToLower(name)
		switch version := w.own.of(inBioconda).version; {
		case version != "" || w.listed.Versions[inBioconda] != "":
			w.prefer(environment.Preferred{Name: inBioconda, Version: version, Channel: "bioconda"})
		case w.prefers(condaName): // It is in the conda environment, but R may load it from another library.
			inPlan := &w.preferred[slices.IndexFunc(w.preferred, func(p environment.Preferred) bool { return p.Name == condaName })]
			inPlan.Version = cmp.Or(w.own.of(condaName).version, inPlan.Version)
		case slices.Contains(w.foreign, name):
		case own.Origin != "" && w.listed.Versions[condaName] == "": // A package of that name may be other code.
			w.foreign = append(w.foreign, name)
		default:
			w.prefer(environment.Preferred{Name: condaName, Version: own.Version})
		}
	}
	if w.r.libraryDoubt != "" {
		w.note(notice.MayDiffer.Newf("%s, so your packages may differ from the job's: list the versions with -p", w.r.libraryDoubt))
	}
	if tool, _ := tools.Lookup("Rscript"); w.r.callsIconv {
		w.note(notice.MayDiffer.Newf("%s", tool.Difference))
	}
	if w.r.Doubt != "" {
		w.note(notice.Unknown.Newf("cannot tell which package %s loads: add a call of library with its name", w.r.Doubt))
	}
}

// describeLacking names the packages that the job cannot get, or returns "". isRequired is set if an R script loads one for certain.
func (w *plan) describeLacking(solved solution) (text string, isRequired bool) {
	var names []string
	loaded := w.r.names()
	for _, name := range w.foreign {
		names = append(names, fmt.Sprintf("your R package %s (from %s)", name, w.r.packageNamed(name).Origin))
		isRequired = isRequired || slices.Contains(w.r.Required, name)
	}
	for _, name := range solved.lacking {
		if i := slices.IndexFunc(loaded, func(r string) bool { return rlibrary.CondaName(r) == name }); i >= 0 {
			name, isRequired = "the R package "+loaded[i], isRequired || i < len(w.r.Required)
		}
		names = append(names, name)
	}
	if len(names) == 0 {
		return "", false
	}
	return "conda-forge cannot provide " + strings.Join(names, ", "), isRequired
}

// refusal returns an error if a job is bound to fail for lack of an R package. That is not certain if the PCs may have R, or if a shell
// script may not reach the call.
func (w *plan) refusal(solved solution) error {
	text, isRequired := w.describeLacking(solved)
	isShellScript := func(c calls.Call) bool { return c.Script != "" && isShellCall(c) }
	isMissingR := func(p program) bool { return p.isR() && p.isOnNoPC() }
	if !isRequired || !w.WillRun || slices.ContainsFunc(w.spec.Followed.Calls, isShellScript) || !slices.ContainsFunc(w.programs, isMissingR) {
		return nil
	}
	return jobs.WithHint(errors.New(text+"; nothing was sent"), "%s", w.remedyForLacking(solved))
}

func (w *plan) remedyForLacking(solved solution) string {
	return "to run with the other packages, " + w.instruction(w.specsOf(solved)) +
		"; you can extend that list with CHANNEL::NAME, such as bioconda::bioconductor-NAME"
}
