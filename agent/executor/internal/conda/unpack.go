package conda

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
)

func (in *installer) unpack(ctx context.Context, m *metadata) error {
	if m.isNoarchPython() && in.python == nil {
		return errNoPython
	}
	err := walkPackage(ctx, m.source, payloadMember, func(header *tar.Header, content io.Reader) error {
		if first, _, _ := strings.Cut(header.Name, "/"); first == "info" {
			return nil
		}
		return in.unpackEntry(m, header, content)
	})
	if err != nil {
		return err
	}
	return in.writeEntryPoints(m)
}

func (in *installer) unpackEntry(m *metadata, header *tar.Header, content io.Reader) error {
	name := in.destination(m, header.Name)
	switch header.Typeflag {
	case tar.TypeXGlobalHeader:
		return nil
	case tar.TypeDir:
		return in.makeFolder(name)
	case tar.TypeSymlink:
		if onWindows {
			return fmt.Errorf("%s is a symbolic link, which units cannot create on Windows", header.Name)
		}
		// The target is resolved in the sandbox. os.Root refuses to write through a link that leaves the prefix.
		return in.create(name, 0, func() error { return in.root.Symlink(header.Linkname, name) })
	case tar.TypeLink:
		return in.link(in.destination(m, path.Clean(header.Linkname)), name)
	case tar.TypeReg, tar.TypeGNUSparse:
	default:
		return fmt.Errorf("unsupported file type %q", header.Typeflag)
	}
	mode := fs.FileMode(0o644)
	if header.Mode&0o111 != 0 || strings.HasPrefix(header.Name, "python-scripts/") {
		mode = 0o755
	}
	err := in.writeFile(name, header.Size, mode, func(w io.Writer) error {
		if p, ok := m.placeholders[header.Name]; ok && (!p.binary || !onWindows) { // Windows binaries are relocatable
			return p.replace(w, content, filepath.ToSlash(in.prefix))
		}
		_, err := io.Copy(w, content)
		return err
	})
	if err != nil {
		return err
	}
	// Python uses a shipped .pyc only if its source has the original modification time.
	return in.root.Chtimes(name, header.ModTime, header.ModTime)
}

func (in *installer) link(target, name string) error {
	err := in.create(name, 0, func() error { return in.root.Link(target, name) })
	return in.blameIfNeverCreated(target, err)
}

// blameIfNeverCreated marks an error that is caused by a file that no package contains. Any other missing file has vanished
// from this machine.
func (in *installer) blameIfNeverCreated(name string, err error) error {
	if IsMachineFault(err) && !in.files[name] {
		return fmt.Errorf("%w: %w", errNotInPackages, err)
	}
	return err
}

func (in *installer) writeFile(name string, size int64, mode fs.FileMode, write func(io.Writer) error) error {
	return in.create(name, size, func() error {
		f, err := in.root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
		if err != nil {
			return err
		}
		return errors.Join(write(f), f.Close())
	})
}

// create reserves space and calls createNew, which must fail if name exists. An existing file is then removed instead
// of overwritten, because it may be a link to another file.
func (in *installer) create(name string, size int64, createNew func() error) error {
	if err := in.reserve(size); err != nil {
		return err
	}
	if err := in.makeFolder(path.Dir(name)); err != nil {
		return err
	}
	in.files[name] = true
	if err := createNew(); !errors.Is(err, fs.ErrExist) {
		return err
	}
	if err := in.root.Remove(name); err != nil {
		return err
	}
	return createNew()
}

func (in *installer) makeFolder(name string) error {
	if in.folders[name] {
		return nil
	}
	for parent := name; !in.folders[parent]; parent = path.Dir(parent) {
		if err := in.reserve(0); err != nil {
			return err
		}
		in.folders[parent] = true
	}
	return in.root.MkdirAll(name, 0o755)
}

func (in *installer) writeScript(name, text string) error {
	return in.writeFile(name, int64(len(text)), 0o755, func(w io.Writer) error {
		_, err := io.WriteString(w, text)
		return err
	})
}

// path returns the absolute path of a file in the environment.
func (in *installer) path(name string) string { return filepath.Join(in.prefix, name) }
