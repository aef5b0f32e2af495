package calls

import (
	"bytes"
	"encoding/json"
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

// NotebookCode returns the code cells of a Jupyter notebook. It reads up to the first fault, because the text
// may be only the start of a large file.
func NotebookCode(text string) string {
	var code strings.Builder
	_, cells, _ := strings.Cut(text, `"cells"`)
	decoder := json.NewDecoder(strings.NewReader(strings.TrimLeft(cells, ": \t\r\n")))
	for _, err := decoder.Token(); err == nil && decoder.More(); {
		var cell struct {
			Type   string     `json:"cell_type"`
			Source cellSource `json:"source"`
		}
		if err = decoder.Decode(&cell); err == nil && cell.Type == "code" {
			code.WriteString(strings.Join(cell.Source, "") + "\n")
		}
	}
	return code.String()
}

// cellSource is stored as one text, or as a list of lines.
type cellSource []string

func (s *cellSource) UnmarshalJSON(data []byte) error {
	if bytes.HasPrefix(data, []byte(`"`)) {
		*s = cellSource{""}
		return json.Unmarshal(data, &(*s)[0])
	}
	return json.Unmarshal(data, (*[]string)(s))
}
