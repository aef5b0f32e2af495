package draft

import (
	"path"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/draft/unsent"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/jobs/manifest"
)

// reviewCombine sets the fields of a review that concern the combine step. It moves that step's script to the end of those to search,
// because a mention gets the reason of its first script.
func reviewCombine(s *jobfile.Spec, review *unsent.Review, j *unsent.Job) {
	review.SharedPatterns, review.SentOutput = unsent.PatternsOf(s.Inputs), sentOutput(s, review.Marks, j.Scripts)
	runs := func(args []string, script unsent.Script) bool {
		return script.Name != "" && strings.Contains(strings.Join(args, " "), script.Name)
	}
	if i := slices.IndexFunc(j.Scripts, func(script unsent.Script) bool { return runs(s.Job.Combine.Args, script) && !runs(s.Job.Args, script) }); i >= 0 {
		script := j.Scripts[i]
		j.Scripts, review.CombineScript = append(slices.Delete(j.Scripts, i, i+1), script), script.Name
	}
}

// sentOutput returns the value for unsent.Review.SentOutput: an input that the job names as an output file, that its combine step reads from the
// units, or that gridctl has delivered for a job with one of these marks.
func sentOutput(s *jobfile.Spec, marks []string, scripts []unsent.Script) string {
	outputs := unsent.CombinedFiles(append(slices.Clone(scripts), unsent.Script{Text: manifest.JoinWords(s.Job.Combine.Args)}))
	outputs = append(outputs, slices.DeleteFunc(slices.Clone(s.Job.Outputs), func(entry string) bool { return path.Ext(entry) == "" || entry == "." })...)
	delivered := provenance.UserStore().Outputs(s.Dir)
	for _, name := range s.Inputs {
		if matchesAnyEntry(outputs, name) || slices.ContainsFunc(delivered.Of(name).Marks, func(mark string) bool { return slices.Contains(marks, mark) }) {
			return name
		}
	}
	return ""
}
