package parallel

import (
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/jobs/manifest"
)

// word is an argument whose Value has the placeholders of job.yaml.
type word = calls.Argument

// readScript returns the words of a script that may name files, and the calls that it makes itself. variables has the placeholders
// that the script's markers stand for.
func readScript(script string, variables []manifest.EnvVar) ([]word, []calls.Call) {
	script = marker.ReplaceAllStringFunc(script, func(found string) string {
		match := marker.FindStringSubmatch(found)
		placeholder := calls.Placeholder(slices.IndexFunc(variables, func(v manifest.EnvVar) bool { return v.Name == match[1] }))
		if match[2] == optionalAfterSpace {
			return " " + placeholder
		}
		return placeholder
	})
	list := calls.Read(script, len(variables))
	var words []word
	for _, c := range list.Commands {
		words = append(words, c.Arguments...)
	}
	words = append(words, list.Words...)
	for i := range words {
		w := &words[i]
		w.Value = calls.ReplacePlaceholders(manifest.Escape(w.Value), func(position int) string { return variables[position].Value })
		w.IsGlob = w.IsGlob && w.Variable == "" // The shell expands no glob in an assignment.
	}
	return words, list.Calls
}

// suggestsPython reports whether a word may run Python without a call that shows it, as the script after pytest does.
func suggestsPython(w word) bool {
	return calls.LanguageOfFile(w.Value, "") == calls.Python || w.Value == "papermill" ||
		calls.LanguageOfProgram(w.Value) == calls.Python && !strings.Contains(w.Value, "/")
}
