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
	if _, err := to.Write(unit[:]); err != nil {
		return content, err
	}
	archive, sum, budget := tar.NewWriter(to), sha256.New(), archiveBudget{limits: limits}
	err = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || path == dir {
			return err
		}
		h, err := headerOf(path, filepath.ToSlash(path[len(dir)+1:]), e)
		if err != nil {
			return err
		}
		if err := budget.take(h); err != nil {
			return err
		}
		fmt.Fprintf(sum, "%c %q %q %d\n", h.Typeflag, h.Name, h.Linkname, h.Size)
		if err := archive.WriteHeader(h); err != nil || h.Typeflag != tar.TypeReg {
			return err
		}
		return appendFile(io.MultiWriter(archive, sum), path)
	})
	if err != nil {
		return content, err
	}
	return jobs.Digest(sum.Sum(nil)), archive.Close()
}

func headerOf(path, name string, e fs.DirEntry) (*tar.Header, error) {
	info, err := e.Info()
	if err != nil {
		return nil, err
	}
	// PAX keeps fractions of seconds, for programs that resume from their newest file.
	h := &tar.Header{Name: name, Mode: int64(info.Mode().Perm()), ModTime: info.ModTime(), Format: tar.FormatPAX}
	switch e.Type() {
	case 0:
		h.Typeflag, h.Size = tar.TypeReg, info.Size()
	case fs.ModeDir:
		h.Typeflag = tar.TypeDir
	case fs.ModeSymlink:
		h.Typeflag = tar.TypeSymlink
		h.Linkname, err = os.Readlink(path)
	default:
		err = fmt.Errorf("%s is not a file, folder or symbolic link", name)
	}
	return h, err
}

// readArchive unpacks a checkpoint into the empty folder dir. The checkpoint is untrusted: another machine wrote it.
func readArchive(from io.Reader, dir string, unit jobs.Digest, limits *gridv1.ExecutorLimits) error {
	var owner jobs.Digest
	if _, err := io.ReadFull(from, owner[:]); err != nil {
		return err
	}
	if owner != unit {
		return errors.New("the checkpoint belongs to another unit or platform")
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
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
		if err := unpackEntry(root, h, archive); err != nil {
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
