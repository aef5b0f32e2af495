package jobfile_test

import (
	"strings"
	"testing"
)

func TestPlatforms(t *testing.T) {
	exe := func(machine string) string {
		return "MZ" + strings.Repeat("\x00", 58) + "\x40\x00\x00\x00PE\x00\x00" + machine + strings.Repeat("\x00", 64)
	}
	dir := folder(t, map[string]string{
		"sim.exe": exe("\x64\x86"), "arm.exe": exe("\x64\xaa"), "sim": exe("\x64\x86"), "run.bat": "@echo off\r\n",
		"fit.py": "#!/usr/bin/env python\nprint(a/out)", "mounts.py": `open("/out/a")`,
	})
	const python = "\npackages: [python]"
	for text, want := range map[string]string{
		"gzip":                   "[linux-64 linux-aarch64]",
		"sim.exe":                "[win-64]",
		"cmd.exe /c run.bat":     "[win-64]",
		"sim.exe" + python:       "[win-64]",
		"python fit.py" + python: "[linux-64 perhaps-windows]",
		"Rscript -e 1" + python:  "[linux-64]",
		"node -e 1" + python:     "[linux-64]",

		"python\npackages: [python, r-base=4]":      "[linux-64]",
		"python\npackages: ['conda-forge::nodejs']": "[linux-64]",
		"python\npackages: [requests, rich]":        "[linux-64 perhaps-windows]",
		"R\npackages: [r]\nplatforms: win-64":       "[win-64]",
		"python mounts.py" + python:                 "[linux-64]",
		"python fit.py --to=/out" + python:          "[linux-64]",
		"sh -c 'python fit.py'" + python:            "[linux-64]",
		"python\nplatforms: linux-64" + python:      "[linux-64]",
		"python\nplatforms: [win-64, linux-64]":     "[linux-64 win-64]",
		"python\nplatforms: osx-arm64":              "where native commands cannot run",
		"sim.exe\nplatforms: linux-64":              "runs only on win-64",
		"arm.exe":                                   "unsupported processor",
		"sim":                                       "without the extension",
		"run.bat":                                   "is a batch file",
	} {
		var got string
		switch spec, err := load(t, dir, "name: a\nunits: 1\ncommand: "+text); {
		case err != nil:
			got = err.Error()
		case spec.MayAddWindows():
			got = "[" + strings.Join(spec.Job.Platforms, " ") + " perhaps-windows]"
		default:
			got = "[" + strings.Join(spec.Job.Platforms, " ") + "]"
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}
