package parallel

import (
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/coordinator/internal/submitter/draft/sent"
	"idlegrid/jobs/manifest"
)

// functionsCalledBy returns the functions of the user's bash that a script calls, directly or through other functions.
func functionsCalledBy(script string) []manifest.EnvVar {
	return appendFunctions(nil, calls.Read(script, 0).Calls)
}

// appendFunctions adds the exported functions among some calls, and those that they call.
func appendFunctions(functions []manifest.EnvVar, called []calls.Call) []manifest.EnvVar {
	for _, call := range called {
		variable := calls.FunctionVariable(call.Program)
		if body := os.Getenv(variable); body != "" && !slices.ContainsFunc(functions, func(v manifest.EnvVar) bool { return v.Name == variable }) {
			functions = append(functions, manifest.EnvVar{Name: variable, Value: manifest.Escape(body)})
			functions = appendFunctions(functions, calls.Read("_"+body, 0).Calls) // The body starts with "()".
		}
	}
	return functions
}

// functionsForScripts returns the functions of the user's bash that are sent if a script calls them, by their variables. The user has
// not typed their names, so two kinds stay here, with a warning from package unsent: those that may hold a password, and those that
// replace a program, as some systems' which does.
func functionsForScripts() map[string]string {
	functions := map[string]string{}
	for _, entry := range os.Environ() {
		variable, body, _ := strings.Cut(entry, "=")
		if name, isFunction := strings.CutPrefix(variable, calls.FunctionPrefix); isFunction && !sent.MayHoldCredentials(body) {
			if _, err := exec.LookPath(strings.TrimRight(name, "%")); err != nil {
				functions[variable] = body
			}
		}
	}
	return functions
}

// functionWords returns the words of exported functions that name single files of the project, such as a script. The user has not
// typed them for this job, so they send no folder, glob or private file.
func functionWords(functions []manifest.EnvVar) (words []word) {
	for _, function := range functions {
		inBody, _ := readScript(strings.TrimPrefix(os.Getenv(function.Name), "()"), nil)
		words = append(words, inBody...)
	}
	return slices.DeleteFunc(words, func(w word) bool {
		return !filepath.IsLocal(w.Value) || !exists(w.Value) || isProjectFolder(w.Value) || sent.LooksPrivate(path.Clean(w.Value))
	})
}

// mentions reports whether a script or one of its functions has a text.
func mentions(script string, functions []manifest.EnvVar, text string) bool {
	return strings.Contains(script, text) || slices.ContainsFunc(functions, func(v manifest.EnvVar) bool { return strings.Contains(v.Value, text) })
}
