package sandbox

import (
	"archive/tar"
	"bufio"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// A checkpoint is a digest that identifies the unit and the platform, followed by a tar archive of the checkpoint folder.
// With restart files, the archive holds an inventory instead.

// archiveEntry is a file, folder or link for an archive. open is only called for a file that is not empty.
type archiveEntry struct {
	header *tar.Header
	open   func() (io.ReadCloser, error)
}

// archiveBudget counts the entries of a checkpoint against the limits for result files.
type archiveBudget struct {
	limits       *gridv1.ExecutorLimits
	files, bytes int64
}

func (b *archiveBudget) take(h *tar.Header) error {
	if b.files++; b.files > b.limits.GetOutFiles() || h.Size < 0 || h.Size > b.limits.GetOutBytes()-b.bytes {
		return fmt.Errorf("a checkpoint may have at most %d files and %s", b.limits.GetOutFiles(), formatBytes(b.limits.GetOutBytes()))
	}
	b.bytes += h.Size
	return nil
}

// emptyContent is what writeArchive returns for an empty folder.
var emptyContent = jobs.DigestOf(nil)

// writeArchive writes a checkpoint of dir. It returns a digest of the names and contents, which ignores the files' times.
func writeArchive(to io.Writer, dir string, unit jobs.Digest, limits *gridv1.ExecutorLimits) (content jobs.Digest, err error) {
	var entries []archiveEntry
	sum, budget := sha256.New(), archiveBudget{limits: limits}
	err = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || path == dir {
			return err
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		h, err := headerOf(filepath.ToSlash(path[len(dir)+1:]), info, func() (string, error) { return os.Readlink(path) })
		if err != nil {
			return err
		}
		fmt.Fprintf(sum, "%c %q %q %d\n", h.Typeflag, h.Name, h.Linkname, h.Size)
		entries = append(entries, archiveEntry{h, func() (io.ReadCloser, error) { return os.Open(path) }})
		return budget.take(h)
	})
	if err == nil {
		err = writeEntries(to, unit, entries, sum)
	}
	return jobs.Digest(sum.Sum(nil)), err
}

// writeEntries writes a checkpoint. It also writes the files' contents to sum.
func writeEntries(to io.Writer, unit jobs.Digest, entries []archiveEntry, sum io.Writer) error {
	if _, err := to.Write(unit[:]); err != nil {
		return err
	}
	archive := tar.NewWriter(to)
	for _, e := range entries {
		if err := archive.WriteHeader(e.header); err != nil {
			return err
		}
		if e.header.Size == 0 {
			continue
		}
		f, err := e.open()
		if err != nil {
			return err
		}
		_, err = io.Copy(io.MultiWriter(archive, sum), f)
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
	}
	return archive.Close()
}

func headerOf(name string, info fs.FileInfo, readLink func() (string, error)) (_ *tar.Header, err error) {
	// PAX keeps fractions of seconds, for programs that resume from their newest file.
	h := &tar.Header{Name: name, Mode: int64(info.Mode().Perm()), ModTime: info.ModTime(), Format: tar.FormatPAX}
	switch info.Mode().Type() {
	case 0:
		h.Typeflag, h.Size = tar.TypeReg, info.Size()
	case fs.ModeDir:
		h.Typeflag = tar.TypeDir
	case fs.ModeSymlink:
		h.Typeflag = tar.TypeSymlink
		h.Linkname, err = readLink()
	default:
		err = fmt.Errorf("%s is not a file, folder or symbolic link", name)
	}
	return h, err
}

// readArchive unpacks a checkpoint into the empty folder dir. The checkpoint is untrusted: another machine wrote it.
func readArchive(from io.Reader, dir string, unit jobs.Digest, limits *gridv1.ExecutorLimits) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	return readEntries(from, unit, limits, func(h *tar.Header, content io.Reader) error { return unpackEntry(root, h, content) })
}

// readEntries passes the entries of a unit's checkpoint to use, as long as they are within the limits.
func readEntries(from io.Reader, unit jobs.Digest, limits *gridv1.ExecutorLimits, use func(*tar.Header, io.Reader) error) error {
	var owner jobs.Digest
	if _, err := io.ReadFull(from, owner[:]); err != nil {
		return err
	}
	if owner != unit {
		return errors.New("the checkpoint belongs to another unit or platform")
	}
	archive, budget := tar.NewReader(bufio.NewReader(from)), archiveBudget{limits: limits}
	for {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if err := budget.take(h); err != nil {
			return err
		}
		if err := use(h, archive); err != nil {
			return err
		}
	}
}

func unpackEntry(root *os.Root, h *tar.Header, content io.Reader) error {
	switch h.Typeflag {
	case tar.TypeDir:
		return root.Mkdir(h.Name, 0o700)
	case tar.TypeSymlink:
		return root.Symlink(h.Linkname, h.Name)
	case tar.TypeReg:
		f, err := root.OpenFile(h.Name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, fs.FileMode(h.Mode).Perm())
		if err != nil {
			return err
		}
		_, err = io.Copy(f, content)
		return errors.Join(err, f.Close(), root.Chtimes(h.Name, h.ModTime, h.ModTime))
	}
	return fmt.Errorf("%s is not a file, folder or symbolic link", h.Name)
}
