package tools

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"
)

// Expected results other than a version.
const (
	other  = "other software"
	failed = "failed"
)

// TestMain lets a copy of the test's binary act as a tool.
func TestMain(m *testing.M) {
	switch output := os.Getenv("FAKE_TOOL"); output {
	case "":
		m.Run()
	case "crash":
		os.Exit(127)
	case "hang":
		time.Sleep(time.Minute)
	default:
		fmt.Fprintln(os.Stderr, output, strings.Repeat(" ", 1<<20), os.WriteFile("litter", nil, 0o600))
	}
}

func TestParseVersion(t *testing.T) {
	covered := map[string]bool{}
	for _, c := range []struct{ program, output, want string }{
		{"ffmpeg", "ffmpeg version 5.1.6-0+deb12u1 Copyright", "5.1.6"},
		{"ffmpeg", "ffmpeg version 4.4.2-0ubuntu0.22.04.1 Copyright", "4.4.2"},
		{"ffprobe", "ffprobe version n7.1 Copyright", "7.1"},
		{"ffmpeg", "ffmpeg version 7.0.2-full_build-www.gyan.dev Copyright", "7.0.2"},
		{"ffmpeg", "ffmpeg version 2024-03-04-git-e30369bc1c-full_build-www.gyan.dev", ""},
		{"ffmpeg", "ffmpeg version N-113684-g1234abcd Copyright", ""},
		{"ffmpeg", "ffmpeg version n7.1-12-g1234abcd Copyright", ""},
		{"convert", "Version: ImageMagick 6.9.11-60 Q16 x86_64", "6.9.11_60"},
		{"convert", "WARNING: The convert command is deprecated\n\nVersion: ImageMagick 7.1.1-43 Q16-HDRI", "7.1.1_43"},
		{"convert", "GraphicsMagick 1.3.40 2023-01-14 Q16", other},
		{"tesseract", "tesseract 5.3.0\n leptonica-1.82.0", "5.3.0"},
		{"tesseract", "tesseract v5.4.0.20240606\r\n", "5.4.0"},
		{"tesseract", "tesseract v5.0.0-alpha.20201127\r\n", ""},
		{"pdfinfo", "pdfinfo version 24.02.0\r\nCopyright 2005-2024 The Poppler Developers", "24.02.0"},
		{"pdfinfo", "pdfinfo version 4.00\nCopyright 1996-2017 Glyph & Cog, LLC", other},
		{"gs", "GPL Ghostscript 10.02.1 (2023-11-01)", "10.02.1"},
		{"gs", "GPL Ghostscript GIT PRERELEASE 10.03.0", ""},
		{"pandoc", "pandoc.exe 2.17.1.1\r\n", "2.17.1.1"},
		{"ogrinfo", "GDAL 3.6.2, released 2023/01/02", "3.6.2"},
		{"ogrinfo", `GDAL 3.11.0 "Eganville", released 2025/05/06`, "3.11.0"},
		{"ogrinfo", "GDAL 3.9.0dev-1234abc, released", ""},
		{"gmx", " :-) GROMACS - gmx (-:\nGROMACS version:    2023.3-Ubuntu_2023.3_1ubuntu3\n", "2023.3"},
		{"gmx", "GROMACS version:    2024-Homebrew\n", "2024"},
		{"R", "Rscript (R) version 4.2.2 (2022-10-31)", "4.2.2"},
		{"R", "R scripting front-end version 4.1.2 (2021-11-01)", "4.1.2"},
		{"R", "Rscript (R) version 4.5.0 Under development (unstable)", ""},
		{"sox", "/usr/bin/sox:      SoX v14.4.2", "14.4.2"},
		{"sox", "sox:      SoX v\n", ""},
		{"lame", "LAME 64bits version 3.100 (http://lame.sf.net)", "3.100"},
		{"metaflac", "metaflac 1.4.2", "1.4.2"},
		{"jq", "jq-1.7.1-apple", "1.7.1"},
		{"qpdf", "qpdf version 11.3.0", "11.3.0"},
		{"dot", "dot - graphviz version 12.2.1 (20241206.2353)", "12.2.1"},
	} {
		tool, _ := Lookup(c.program)
		covered[tool.Package] = true
		got, recognized := tool.parseVersion(c.output)
		if !recognized {
			got = other
		}
		if got != c.want {
			t.Errorf("%q: got %q, want %q", c.output, got, c.want)
		}
	}
	if len(covered) != len(All()) {
		t.Errorf("only these tools have a case: %v", covered)
	}
}

// install makes a folder with programs the whole PATH. Empty content stands for the test's binary.
func install(t *testing.T, programs map[string]string) {
	t.Helper()
	self, err := os.Executable()
	binary, readErr := os.ReadFile(self)
	err = errors.Join(err, readErr)
	folder := t.TempDir()
	for name, text := range programs {
		content := binary
		if text != "" {
			content = []byte(text)
		}
		if runtime.GOOS == "windows" {
			name += ".exe"
		}
		err = errors.Join(err, os.WriteFile(filepath.Join(folder, name), content, 0o700))
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", folder)
}

func TestUserVersion(t *testing.T) {
	type files = map[string]string
	const script = "#!/bin/sh\nexit 1\n" // Running it, or one of the truncated binaries, would give the result failed.
	for name, c := range map[string]struct {
		program      string
		files        files
		output, want string
	}{
		"not installed":     {"jq", nil, "crash", ""},
		"installed":         {"jq", files{"jq": ""}, "jq-1.6", "1.6"},
		"broken":            {"jq", files{"jq": ""}, "crash", failed},
		"wrapper":           {"jq", files{"jq": script + `exec /opt/jq "$@"`}, "crash", ""},
		"unrelated script":  {"jq", files{"jq": script}, "crash", other},
		"ImageMagick":       {"convert", files{"convert": ""}, "Version: ImageMagick 7.1.1-4", "7.1.1_4"},
		"GraphicsMagick":    {"convert", files{"convert": ""}, "GraphicsMagick 1.3.40", other},
		"own script":        {"convert", files{"convert": script + "# convert with ImageMagick"}, "crash", other},
		"own binary":        {"convert", files{"convert": "\x7fELF convert"}, "crash", other},
		"Windows' convert":  {"convert", files{"convert": "MZ Converts a FAT volume to NTFS"}, "crash", other},
		"R":                 {"R", files{"R": script, "Rscript": ""}, "Rscript (R) version 4.4.1", "4.4.1"},
		"R without Rscript": {"R", files{"R": script}, "crash", other},
	} {
		t.Run(name, func(t *testing.T) {
			install(t, c.files)
			t.Setenv("FAKE_TOOL", c.output)
			t.Chdir(t.TempDir())
			tool, _ := Lookup(c.program)
			got, err := tool.UserVersion(t.Context(), c.program)
			if errors.Is(err, ErrOtherProgram) {
				got += other
			} else if err != nil {
				got += failed
			}
			if got != c.want {
				t.Errorf("got %q (%v), want %q", got, err, c.want)
			}
			if left, err := os.ReadDir("."); err != nil || len(left) > 0 {
				t.Errorf("the current folder has %v: %v", left, err)
			}
		})
	}
}

func TestUserVersionStopsAHungProgram(t *testing.T) {
	install(t, map[string]string{"jq": ""})
	t.Setenv("FAKE_TOOL", "hang")
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	tool, _ := Lookup("jq")
	if _, err := tool.UserVersion(ctx, "jq"); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want a timeout", err)
	}
}
