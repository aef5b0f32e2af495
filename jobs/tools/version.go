package tools

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"idlegrid/jobs/smallfile"
)

const (
	versionTimeout   = 10 * time.Second
	maxVersionOutput = 16 << 10
	// maxScriptBytes and maxBinaryBytes bound the part of a program's file that is searched.
	maxScriptBytes = 64 << 10
	maxBinaryBytes = 64 << 20
)

// ErrOtherProgram means that the user's program has the name of a tool's program, but is different software.
var ErrOtherProgram = errors.New("a different program of the same name")

// UserVersion returns the version of one of the tool's programs on the user's PATH, as conda-forge spells it. The version is empty
// if the program is not on PATH, is a wrapper script, or is not a release. The error wraps ErrOtherProgram if the program is
// evidently other software. Any other error means that it could not be read or did not run.
//
// Other software might take the version option for a file name. UserVersion therefore never runs a script, and runs a binary with
// an ambiguous name, such as convert, only if the file's contents identify the tool.
func (t Tool) UserVersion(ctx context.Context, program string) (string, error) {
	if !slices.Contains(t.Programs, program) {
		return "", fmt.Errorf("%q is not a program of %s", program, t.Package)
	}
	file, err := exec.LookPath(program)
	switch {
	case errors.Is(err, exec.ErrNotFound):
		return "", nil
	case errors.Is(err, exec.ErrDot): // It is one of the job's own files.
		return "", t.otherProgram(file)
	case err != nil:
		return "", err
	}
	if source := t.versionFrom[program]; source != "" {
		if sibling, found := programBeside(file, source); found {
			program, file = source, sibling
		}
	}
	if safe, err := t.safeToRun(program, file); !safe {
		return "", err
	}
	output, err := runInEmptyFolder(ctx, file, t.versionOption)
	if version, recognized := t.parseVersion(output); recognized { // Some releases of Poppler exit with 99 after printing it.
		return version, nil
	}
	if err != nil {
		return "", fmt.Errorf("run %s %s: %w", file, t.versionOption, err)
	}
	return "", t.otherProgram(file)
}

func (t Tool) otherProgram(file string) error {
	return fmt.Errorf("%s is not part of %s, but %w", file, t.Package, ErrOtherProgram)
}

// programBeside finds a program in the folder of a file, or of the file's target if it is a link.
func programBeside(file, program string) (sibling string, found bool) {
	target, err := filepath.EvalSymlinks(file)
	if err == nil {
		sibling, err = exec.LookPath(filepath.Join(filepath.Dir(target), program))
	}
	return sibling, err == nil
}

// safeToRun reports whether a program's file may be run with the version option. It returns false without an error for a script
// that probably wraps the real program.
func (t Tool) safeToRun(program, file string) (bool, error) {
	ambiguous, limit := slices.Contains(t.ambiguous, program), int64(maxScriptBytes)
	if ambiguous {
		limit = maxBinaryBytes
	}
	content, err := smallfile.Head(file, limit)
	if err != nil {
		return false, err
	}
	contains := func(text string) bool { return bytes.Contains(content, []byte(text)) }
	switch {
	case isBinary(content) && (!ambiguous || slices.ContainsFunc(t.marks, contains)):
		return true, nil
	case !ambiguous && contains(program):
		return false, nil
	}
	return false, t.otherProgram(file)
}

// isBinary reports whether a file starts like an ELF, PE, Mach-O or universal Mach-O program.
func isBinary(content []byte) bool {
	return slices.ContainsFunc([]string{"\x7fELF", "MZ", "\xcf\xfa\xed\xfe", "\xca\xfe\xba\xbe"}, func(magic string) bool {
		return bytes.HasPrefix(content, []byte(magic))
	})
}

// runInEmptyFolder runs a program without input. It returns the start of both output streams, even with an error.
func runInEmptyFolder(ctx context.Context, file, option string) (string, error) {
	folder, err := os.MkdirTemp("", "idlegrid-version-")
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, versionTimeout)
	defer cancel()
	var output boundedOutput
	cmd := exec.CommandContext(ctx, file, option)
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = folder, &output, &output, time.Second
	err = cmd.Run()
	return string(output), errors.Join(cmp.Or(ctx.Err(), err), os.RemoveAll(folder))
}

// boundedOutput keeps the first maxVersionOutput bytes that are written to it.
type boundedOutput []byte

func (b *boundedOutput) Write(p []byte) (int, error) {
	*b = append(*b, p[:min(len(p), maxVersionOutput-len(*b))]...)
	return len(p), nil
}

// parseVersion returns the release that the output of the version option names, if any, and whether the output is this tool's.
func (t Tool) parseVersion(output string) (version string, recognized bool) {
	banner := regexp.MustCompile("(?m)" + t.banner).FindStringSubmatch(output)
	if banner == nil {
		return "", false
	}
	version = banner[1]
	if t.Package == "imagemagick" { // Its patch level follows a hyphen, which conda does not allow.
		version = strings.Replace(version, "-", "_", 1)
	}
	// A release's number may be followed by the date of a build, or by a distribution's suffix.
	release := regexp.MustCompile(`^(\d+(?:[._]\d{1,4})*)(?:\.\d{8})?(?:$|[-+~])`).FindStringSubmatch(version)
	unreleased := regexp.MustCompile(`git|dev|alpha|beta|nightly|-rc|-g[0-9a-f]{4}`).MatchString(strings.TrimSuffix(version, "gyan.dev"))
	if release == nil || unreleased {
		return "", true
	}
	return release[1], true
}
