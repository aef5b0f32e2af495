package ctl

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/rlibrary"
	"idlegrid/jobs/tools"
)

// showMissingPrograms prints one warning for each program that the units' scripts could not find, and how to supply it.
func (d *delivery) showMissingPrograms() {
	var programs []string
	for _, n := range d.Notices.MissingPrograms {
		d.warnOfMissingProgram(unitsOf(n), n.Message)
		programs = append(programs, n.Message)
	}
	if len(programs) > 0 {
		d.hint(packageOfTool(programs) + missingProgramHint(d.options.Temporary, d.manifest.Reuses()))
	}
}

// packageOfTool returns a clause that names the package of the first known tool among some programs, or "".
func packageOfTool(programs []string) string {
	for _, name := range programs {
		if tool, isKnown := tools.Lookup(name); isKnown {
			return fmt.Sprintf("%s is in the package %s: ", name, tool.Package)
		}
	}
	return ""
}

// showMissingRPackages is showMissingPrograms for R's packages. It reports whether any was missing.
func (d *delivery) showMissingRPackages(ctx context.Context) bool {
	var names, packages []string
	for _, n := range d.Notices.MissingRPackages {
		d.warnf("%s could not find the R package %s", unitsOf(n), n.Message)
		names, packages = append(names, n.Message), append(packages, rlibrary.CondaName(n.Message))
	}
	if len(names) > 0 {
		d.hint(cmp.Or(softwareRemedy(ctx, d.loaded, names), "the job needs the packages "+strings.Join(slices.Insert(packages, 0, "r-base"), ", ")))
	}
	return len(names) > 0
}

// showMissingProgramsOf is showMissingPrograms for a single run, which caller names.
func (a *app) showMissingProgramsOf(caller string, r *results.Result) error {
	stderr, err := r.Data().Stderr.Bytes()
	if err != nil {
		return fmt.Errorf("read the standard error of %s: %w", caller, err)
	}
	programs := results.MissingPrograms(stderr)
	for _, program := range programs {
		a.warnOfMissingProgram(caller, program)
	}
	if len(programs) > 0 {
		a.hint(packageOfTool(programs) + missingProgramHint(false, false))
	}
	return nil
}

func (a *app) warnOfMissingProgram(caller, program string) {
	a.warnf(`%s could not find the program "%s", so results may be incomplete`, caller, program)
}

func missingProgramHint(isOneLine, reuses bool) string {
	hint, rerun := "add the program's conda package to packages in job.yaml, or add your own program to inputs", "pass --fresh once"
	if isOneLine {
		hint, rerun = "supply the program with -p PACKAGE, or send your own with --input", "leave out --reuse"
	}
	hint += " and call it by its relative path"
	if reuses { // A unit's key covers its packages and inputs, but not the programs of a PC.
		hint += " (if it gets installed on the PCs instead, " + rerun + ", or these results are reused)"
	}
	return hint
}
