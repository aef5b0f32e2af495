package sandbox

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"idlegrid/agent/executor/internal/outputs"
	"idlegrid/agent/executor/internal/wire"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// results collects the result files of a unit. No process of the unit may be alive, so the files cannot change.
type results struct {
	selection *outputs.Selection
	limits    *gridv1.ExecutorLimits
	sources   map[string]string // by the path in the result
	bytes     int64
	effects   jobs.Effects
}

// collect adds the selected regular files below dir to the result's folder into, which may be "". If inputs names a folder, its
// files are left out unless the unit has written them.
func (r *results) collect(dir, inputs, into string) error {
	return filepath.WalkDir(dir, func(source string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		name := filepath.ToSlash(filepath.Join(into, source[len(dir)+1:]))
		switch {
		case strings.Contains("/"+name, "/__pycache__/"):
		case e.Type() == fs.ModeSymlink:
			r.selection.AddLink(name)
		case e.Type().IsRegular():
			return r.collectFile(name, source, inputs)
		}
		return nil
	})
}

func (r *results) collectFile(name, source, inputs string) error {
	info, err := os.Lstat(source)
	if err != nil {
		return err
	}
	if inputs != "" {
		if same, err := isUntouched(source, info, filepath.Join(inputs, name)); same || err != nil {
			r.selection.AddUnchanged(name)
			return err
		}
	}
	if !r.selection.Add(name) {
		return nil
	}
	if isExecutable(info) {
		r.effects.Executable = append(r.effects.Executable, name)
	}
	return r.add(name, source, info.Size())
}

// findStrays records the files that a unit has left in its home or temporary folder, which it knows by the given name.
// It skips the files and folders for which ignore is true.
func (r *results) findStrays(dir, name string, ignore func(entry string) bool) {
	// The callback ignores errors, because an unreadable folder must not fail the unit.
	_ = fs.WalkDir(os.DirFS(dir), ".", func(path string, e fs.DirEntry, err error) error {
		switch {
		case err != nil || path == ".":
		case ignore(e.Name()) && e.IsDir():
			return fs.SkipDir
		case !ignore(e.Name()) && e.Type().IsRegular():
			r.selection.AddTemporary(name + "/" + path)
		}
		return nil //nolint:nilerr // See above.
	})
}

func (r *results) add(name, source string, size int64) error {
	const hint = "write temporary files to $TMPDIR, or select the results with outputs:"
	if err := record.CheckPath(name); err != nil {
		return fmt.Errorf("a result file needs a UTF-8 name without backslashes: %w", err)
	}
	if r.sources[name] != "" {
		return collision(name)
	}
	if int64(len(r.sources)) >= r.limits.GetOutFiles() {
		return fmt.Errorf("left more than %d result files; %s", r.limits.GetOutFiles(), hint)
	}
	if r.bytes += size; r.bytes > r.limits.GetOutBytes() {
		return fmt.Errorf("left more than %s of result files; %s", formatBytes(r.limits.GetOutBytes()), hint)
	}
	r.sources[name] = source
	return nil
}

// check refuses a result in which one path is both a file and a folder.
func (r *results) check() error {
	for name := range r.sources {
		for i, c := range name {
			if c == '/' && r.sources[name[:i]] != "" {
				return collision(name[:i])
			}
		}
	}
	return nil
}

func collision(name string) error {
	return fmt.Errorf("wrote %s both to the working directory and to %s; rename one of them", name, OutputDir)
}

// send sends the files in the order of their paths.
func (r *results) send(out *wire.Writer, buf []byte) error {
	for _, name := range slices.Sorted(maps.Keys(r.sources)) {
		err := readPieces(r.sources[name], buf, func(piece []byte, _ bool) error {
			return out.Send(&gridv1.ExecutorReply{Reply: &gridv1.ExecutorReply_File{File: &gridv1.OutFile{Path: name, Data: piece}}})
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// readPieces passes a file to use in pieces of len(buf). The last piece is shorter, and may be empty.
func readPieces(path string, buf []byte, use func(piece []byte, last bool) error) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return splitPieces(f, buf, use)
}

func splitPieces(from io.Reader, buf []byte, use func(piece []byte, last bool) error) error {
	for {
		n, err := io.ReadFull(from, buf)
		last := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
		if err != nil && !last {
			return err
		}
		if err := use(buf[:n], last); err != nil || last {
			return err
		}
	}
}

// isUntouched reports whether the file at path is a mere copy of an input. A file that the unit has written with the same content is
// a result like any other, and differs by its time.
func isUntouched(path string, file fs.FileInfo, original string) (bool, error) {
	info, err := os.Lstat(original)
	if err != nil || !hasMetadataOf(file, info) {
		return false, nil //nolint:nilerr // there is no such original
	}
	a, errA := digestFile(path)
	b, errB := digestFile(original)
	return a == b, errors.Join(errA, errB)
}

func hasMetadataOf(file, original fs.FileInfo) bool {
	return original.Mode().IsRegular() && original.Size() == file.Size() && original.ModTime().Equal(file.ModTime()) &&
		(!isExecutable(file) || isExecutable(original))
}

func digestFile(path string) (jobs.Digest, error) {
	sum := sha256.New()
	err := appendFile(sum, path)
	return jobs.Digest(sum.Sum(nil)), err
}

func appendFile(to io.Writer, path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.Copy(to, f)
	return err
}

func formatBytes(n int64) string {
	if n%(1<<20) == 0 {
		return fmt.Sprintf("%d MiB", n>>20)
	}
	return fmt.Sprintf("%d bytes", n)
}
