//go:build unix

package conda

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
)

const knownScript = "export ORDER=\"$ORDER,shell\"\n"

// addEquivalent gives knownScript an equivalent whose effect can be told from the script's.
func addEquivalent(t *testing.T) {
	digest := fmt.Sprintf("%x", sha256.Sum256([]byte(knownScript)))
	equivalents[digest] = func(v variableList) variableList { return v.with("ORDER=" + v.get("ORDER") + ",go") }
	t.Cleanup(func() { delete(equivalents, digest) })
}

func failWith(err error) Options {
	return Options{Run: func(context.Context, []string, []string) ([]byte, error) { return nil, err }}
}

func TestShellIsUsedOnlyForUnknownScripts(t *testing.T) {
	addEquivalent(t)
	const first, second = activationFolder + "/a.sh", activationFolder + "/b.sh"
	for name, c := range map[string]struct {
		files   []string
		options Options
		want    string
	}{
		"no script":          {nil, failWith(os.ErrPermission), "declared"},
		"another shell's":    {[]string{activationFolder + "/a.ps1", "x"}, failWith(os.ErrPermission), "declared"},
		"known, LF and CRLF": {[]string{first, knownScript, second, strings.ReplaceAll(knownScript, "\n", "\r\n")}, failWith(os.ErrPermission), "declared,go,go"},
		"changed":            {[]string{first, knownScript + "#"}, Options{}, "declared,shell"},
		"known and unknown":  {[]string{first, knownScript, second, `ORDER="$ORDER,other"`}, Options{}, "declared,shell,other"},
	} {
		prefix := t.TempDir()
		p := build(t, plain, append(c.files, "etc/conda/env_vars.d/a.json", `{"ORDER": "declared"}`)...)
		err := Install(t.Context(), prefix, []Package{p}, c.options)
		got, readErr := Variables(prefix)
		want := []string{"CONDA_PREFIX=" + prefix, "ORDER=" + c.want, "PATH=" + prefix + "/bin:/usr/local/bin:/usr/bin:/bin"}
		if err = errors.Join(err, readErr); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}

func TestMachineThatCannotRunScripts(t *testing.T) {
	for _, script := range []string{"bin/.a-post-link.sh", activationFolder + "/a.sh"} {
		for name, c := range map[string]struct {
			options   Options
			noScripts bool
		}{
			"shell is denied":         {failWith(os.ErrPermission), true},
			"script is refused":       {failWith(errors.New("exit status 1")), true},
			"script silently skipped": {failWith(nil), true},
			"out of memory":           {failWith(syscall.ENOMEM), false},
			"shell is out of memory": {Options{Run: func(context.Context, []string, []string) ([]byte, error) {
				return exec.CommandContext(t.Context(), "sh", "-c", "echo fork: Cannot allocate memory; exit 1").Output()
			}}, false},
		} {
			err := Install(t.Context(), t.TempDir(), []Package{build(t, plain, script, "true")}, c.options)
			if !IsMachineFault(err) || errors.Is(err, ErrNoScripts) != c.noScripts || c.noScripts && !strings.Contains(err.Error(), script) {
				t.Errorf("%s, %s: got %v", script, name, err)
			}
		}
	}
}

func TestBrokenShellOfAPackageIsNotTheMachinesFault(t *testing.T) {
	p := build(t, plain, "bin/bash", "#!/bin/sh\nexit 1", "bin/.a-post-link.sh", "true")
	if err := Install(t.Context(), t.TempDir(), []Package{p}, Options{}); err == nil || IsMachineFault(err) {
		t.Errorf("got %v", err)
	}
}
