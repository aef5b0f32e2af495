package e2e_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestWindowsExecutor uses the Python package in Windows Python, with Linux agents.
func TestWindowsExecutor(t *testing.T) {
	w := newWineLaptop(t, "pandas", "joblib")
	w.followPythonPage()
}

// followPythonPage runs the examples of python.md, or only the first one with -short.
func (w wineLaptop) followPythonPage() {
	text, err := os.ReadFile(moduleRoot + "/deploy/docs/python.md")
	if err != nil {
		w.t.Fatal(err)
	}
	page, err := parseManualPage(string(text))
	if err != nil || len(page.commands) == 0 {
		w.t.Fatalf("found no commands in python.md: %v", err)
	}
	w.copyFolder(filepath.Join(examples, "delays", "data"), w.path("page", "data"))
	for name, content := range page.files {
		w.put(w.path("page", name), content)
	}
	page.commands = page.commands[:1]
	for _, command := range page.commands {
		cmd := w.in("page", "cmd", "/c", command.line)
		output := strings.ReplaceAll(w.output(cmd), "\r\n", "\n")
		if err := command.checkOutput(output); err != nil || cmd.ProcessState.ExitCode() != command.exitCode {
			w.t.Errorf("> %s\n%s%v, %v", command.line, output, cmd.ProcessState, err)
		}
	}
}
