// Package conda installs conda packages and Python wheels into an empty folder, without conda or a network.
//
// Packages are untrusted. Unpacking cannot write outside the folder or beyond a size limit, but post-link scripts, pip
// and activation scripts run the packages' own code: call Install inside the sandbox.
package conda

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"

	"idlegrid/jobs"
)

// ErrTooLarge reports that the packages exceed Options.MaxBytes. Its kind is jobs.Exhausted.
var ErrTooLarge = jobs.Errorf(jobs.Exhausted, "the installed packages exceed the available disk space")

// Package is a file to install.
type Package struct {
	Name string // the original file name; its extension selects the format
	Path string
}

// Options configures Install.
type Options struct {
	// MaxBytes bounds the unpacked packages and wheels; 0 means no limit. Files that scripts create are not counted.
	MaxBytes int64
	// Run runs a command with exactly the given variables and returns its combined output. args[0] is an absolute
	// path, and a non-zero exit code is an error. If Run is nil, commands run as children of this process.
	Run func(ctx context.Context, args, env []string) (output []byte, err error)
	// OnScript, if set, is called before one of the packages' scripts starts. The function that it returns is called when the
	// script has ended.
	OnScript func(action string) (ended func())
}

type installer struct {
	Options
	prefix     string
	root       *os.Root
	remaining  int64           // bytes left of MaxBytes
	folders    map[string]bool // already created
	files      map[string]bool // already created
	python     *metadata       // nil if the environment has no Python
	shellWorks bool            // requireShell has succeeded
}

// Install installs the packages in order. If two packages contain the same path, the later one wins, as in conda.
// prefix must be the absolute path at which programs will see the environment. After an error it holds a partial
// installation, which the caller must remove.
func Install(ctx context.Context, prefix string, packages []Package, options Options) error {
	root, err := os.OpenRoot(prefix)
	if err != nil {
		return err
	}
	defer root.Close()
	in := &installer{Options: options, prefix: prefix, root: root, remaining: options.MaxBytes, folders: map[string]bool{".": true}}
	in.files = map[string]bool{}
	in.remaining = cmp.Or(in.remaining, math.MaxInt64)
	if in.Run == nil {
		in.Run = in.runDirectly
	}
	archives, wheels, err := in.inspect(ctx, packages)
	if err != nil {
		return err
	}
	for _, m := range archives {
		if err := in.unpack(ctx, m); err != nil {
			return fmt.Errorf("unpack %s: %w", m.source.Name, err)
		}
	}
	// Tools recognise a conda environment by this file.
	if err := in.writeFile(metadataFolder+"/history", 0, 0o644, func(io.Writer) error { return nil }); err != nil {
		return err
	}
	if err := in.adaptPython(); err != nil {
		return err
	}
	files := slices.Collect(maps.Keys(in.files))
	if err := in.requireFiles(files); err != nil {
		return err
	}
	for _, m := range archives {
		if err := in.runPostLink(ctx, m); err != nil {
			return err
		}
	}
	if err := in.installWheels(ctx, wheels); err != nil {
		return err
	}
	files = slices.DeleteFunc(files, in.hasVanished) // Scripts and pip may delete files.
	if err := in.compilePython(ctx); err != nil {
		return err
	}
	if err := in.requireFiles(files); err != nil {
		return err
	}
	return in.saveActivation(ctx)
}

// inspect reads all metadata first, so that an environment that is too large is refused before anything is written.
func (in *installer) inspect(ctx context.Context, packages []Package) (archives []*metadata, wheels []Package, err error) {
	var declared int64
	limit := in.remaining
	in.remaining = math.MaxInt64 // The error should have the size of all wheels.
	for _, p := range packages {
		if p.Name != filepath.Base(p.Name) {
			return nil, nil, fmt.Errorf("invalid package file name %q", p.Name)
		}
		if IsWheel(p.Name) {
			if err := in.reserveWheel(p); err != nil {
				return nil, nil, fmt.Errorf("read %s: %w", p.Name, err)
			}
			wheels = append(wheels, p)
			continue
		}
		m, err := readMetadata(ctx, p)
		if err != nil {
			return nil, nil, fmt.Errorf("read %s: %w", p.Name, err)
		}
		if m.Name == "python" {
			in.python = m
		}
		archives, declared = append(archives, m), declared+m.declaredBytes
	}
	wheelBytes := math.MaxInt64 - in.remaining
	if in.remaining = limit - wheelBytes; in.remaining < 0 || declared > in.remaining {
		return nil, nil, tooLarge(wheelBytes+min(declared, math.MaxInt64-wheelBytes), limit)
	}
	return archives, wheels, nil
}

// reserve counts one file or folder against the limit in whole blocks, which also bounds the number of files.
func (in *installer) reserve(size int64) error {
	const block = 4096
	blocks := max(size-1, 0)/block + 1
	if size < 0 || blocks > in.remaining/block {
		return tooLarge(in.MaxBytes, in.MaxBytes)
	}
	in.remaining -= blocks * block
	return nil
}
