package software

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// remedy returns the change to a command line or job.yaml that gives the job the plan's packages.
func (w *plan) remedy(ctx context.Context) string {
	solved, err := w.solve(ctx, false)
	if len(w.failed) > 0 || err != nil && w.python != nil {
		return w.listHint()
	}
	specs := w.specsOf(solved)
	if err != nil { // Without micromamba or a network, the names are still right. Following the hint then shows the error.
		for _, p := range w.preferred {
			specs = append(specs, strings.TrimPrefix(p.Channel+"::"+p.Name, "::"))
		}
	}
	var parts []string
	if len(specs) > 0 {
		parts = append(parts, w.instruction(specs))
	}
	for _, wheel := range solved.Python.Wheels {
		parts = append(parts, fmt.Sprintf("%s needs an entry in wheels, which gridctl parallel --save writes", wheel.Project))
	}
	if text, _ := w.describeLacking(solved); text != "" {
		parts = append(parts, text)
	}
	for _, p := range w.programs {
		if difference := buildDifference(p, solved.set); difference != "" && !slices.Contains(parts, difference) {
			parts = append(parts, difference)
		}
	}
	return strings.Join(parts, "; ")
}

// specsOf returns the conda specs that give a solution, without the job's own. They include those for the pip requirements.
func (w *plan) specsOf(solved solution) []string {
	specs := slices.Clone(solved.Packages)
	for _, name := range solved.set.Requested {
		if name != "python" && !w.prefers(name) && !slices.Contains(w.listed.Requested, name) {
			specs = append(specs, name+"=="+solved.set.Versions[name])
		}
	}
	return specs
}

func (s *survey) instruction(specs []string) string {
	if !s.IsOneLine && len(s.listed.Packages) > 0 {
		return "add to packages in job.yaml: " + strings.Join(specs, ", ")
	} else if !s.IsOneLine {
		return "add to job.yaml: packages: [" + strings.Join(specs, ", ") + "]"
	}
	flags := strings.Join(specs, ",")
	if strings.ContainsAny(flags, "*!") {
		flags = "'" + flags + "'"
	}
	if s.ProjectFile != "" {
		flags += " --environment " + s.ProjectFile
	}
	return "add -p " + flags
}

func (s *survey) listHint() string {
	if s.IsOneLine {
		return "list the packages with -p or --environment"
	}
	return "list the packages in job.yaml, with packages or environment"
}

// describeScarce says why some programs of the table should go with the job.
func describeScarce(programs []program) string {
	switch p := programs[0]; {
	case p.isOnNoPC():
		return "no PC has " + p.name
	case p.count.Have > 0:
		return fmt.Sprintf("%s is missing on %d of %d PCs", p.name, p.count.Lack, p.count.Have+p.count.Lack+p.count.Unknown)
	}
	return "the PCs may lack " + namesOf(programs)
}
