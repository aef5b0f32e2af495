package calls

import (
	"slices"
	"strings"
)

// notebookRunners are the programs and Python modules that can run a Jupyter notebook.
const notebookRunners = "papermill jupyter jupyter-nbconvert jupyter-execute nbconvert"

// IsNotebook reports whether a file is named like a Jupyter notebook.
func IsNotebook(name string) bool { return strings.HasSuffix(name, ".ipynb") }

// runNotebooks adds a call of Python for each notebook that a runner executes. program has started that runner.
func (r *reader) runNotebooks(program, runner string, args []string) {
	if !isListed(runner, "papermill jupyter-execute") && !slices.Contains(args, "--execute") && !slices.Contains(args, "execute") {
		return
	}
	for i, arg := range args {
		if !IsNotebook(r.peek(arg)) || strings.HasPrefix(arg, "-") || i > 0 && args[i-1] == "--output" {
			continue
		}
		// A kernel imports from its working directory, which is the notebook's folder or the runner's.
		dir := strings.TrimSuffix(r.locate("."), Unknown)
		folders := strings.Join(append(r.localFolders("PYTHONPATH"), dir), ":")
		r.add(Call{Program: program, Language: Python, Script: r.findScript(arg), Dir: dir, PythonPath: folders})
		if runner == "papermill" { // Its second notebook is the output.
			return
		}
	}
}
