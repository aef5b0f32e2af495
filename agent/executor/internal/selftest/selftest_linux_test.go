package selftest

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"idlegrid/agent/executor/internal/conda"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func install(t *testing.T, prefix, file string, options conda.Options) error {
	return conda.Install(t.Context(), prefix, []conda.Package{{Name: filepath.Base(file), Path: file}}, options)
}

func runNothing(context.Context, []string, []string) ([]byte, error) { return nil, os.ErrPermission }

func TestCheckScriptsNeedsTheEffectOfBoth(t *testing.T) {
	file := filepath.Join(t.TempDir(), "scripts.conda")
	must(t, WriteScriptPackage(file))
	for emptied, want := range map[string]string{linkedFile: "post-link script had no effect", "conda-meta/activated-variables": "activation script had no effect"} {
		prefix := t.TempDir()
		must(t, install(t, prefix, file, conda.Options{}))
		must(t, CheckScripts(prefix))
		must(t, os.Remove(filepath.Join(prefix, emptied)))
		if emptied != linkedFile {
			must(t, os.WriteFile(filepath.Join(prefix, emptied), nil, 0o600))
		}
		if err := CheckScripts(prefix); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("without %s: got %v", emptied, err)
		}
	}
}

func TestEachFaultFailsItsOwnCheck(t *testing.T) {
	file := filepath.Join(t.TempDir(), "plain.conda")
	must(t, WritePlainPackage(file))
	for _, c := range []struct {
		name   string
		damage func(t *testing.T, prefix string)
		want   []string
	}{
		{"no fault", func(*testing.T, string) {}, nil},
		{"not activated", func(t *testing.T, _ string) { t.Setenv(activatedVariable, "") }, []string{Activation}},
		{"not executable", func(t *testing.T, prefix string) { must(t, os.Chmod(filepath.Join(prefix, programFile), 0o600)) }, []string{ChildProcess}},
		{"wrong program", func(t *testing.T, prefix string) {
			must(t, os.WriteFile(filepath.Join(prefix, programFile), []byte("#!/bin/sh\n"), 0o600))
		}, []string{ChildProcess}},
		{"no folder for pipes", func(t *testing.T, prefix string) { t.Setenv("TMPDIR", prefix+"/missing") }, []string{Pipe}},
		{"no working directory", func(t *testing.T, prefix string) {
			must(t, os.Mkdir(prefix+"/gone", 0o700))
			t.Chdir(prefix + "/gone")
			must(t, os.Remove(prefix+"/gone"))
		}, []string{Paths}},
	} {
		t.Run(c.name, func(t *testing.T) {
			prefix := t.TempDir()
			must(t, install(t, prefix, file, conda.Options{Run: runNothing}))
			variables, err := conda.Variables(prefix)
			must(t, err)
			for _, v := range variables {
				name, value, _ := strings.Cut(v, "=")
				t.Setenv(name, value)
			}
			t.Setenv("TMPDIR", t.TempDir())
			c.damage(t, prefix)
			results := Probe("A=b")
			var failed []string
			for name, text := range results {
				if text != "" {
					failed = append(failed, name)
				}
			}
			if slices.Sort(failed); !slices.Equal(failed, c.want) {
				t.Errorf("got %q", results)
			}
		})
	}
}
