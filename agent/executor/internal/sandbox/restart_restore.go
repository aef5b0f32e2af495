//go:build linux || windows

package sandbox

import (
	"archive/tar"
	"cmp"
	"errors"
	"io"
	"os"
	"strings"
)

// restore applies the request's checkpoint, if any, to the fresh workspace, and repeats the output that it holds.
func (r *restartRun) restore() error {
	if len(r.request.GetResume()) == 0 {
		return nil
	}
	f, err := r.openCheckpoint()
	if err != nil {
		return err
	}
	defer f.Close()
	r.resumedFrom = f.Name()
	var folders []*tar.Header
	err = readEntries(f, r.identity(), r.load.GetLimits(), func(h *tar.Header, content io.Reader) error {
		switch {
		case h.Name == stdoutEntry:
			return r.replay(content, r.sendStdout)
		case h.Name == stderrEntry:
			return r.replay(content, r.sendStderr)
		case h.Typeflag == tar.TypeDir:
			folders = append(folders, h)
		case h.PAXRecords[openRecord] != "":
			_, name, _ := strings.Cut(h.Name, "/")
			r.unflushed = append(r.unflushed, name)
		}
		return r.inArea(*h, func(root *os.Root, h *tar.Header) error {
			if err := root.RemoveAll(h.Name); err != nil || h.Typeflag == typeDeleted {
				return err
			}
			return unpackEntry(root, h, content)
		})
	})
	for _, h := range folders { // Unpacking has changed their times, and a program may resume from its newest folder.
		err = cmp.Or(err, r.inArea(*h, func(root *os.Root, h *tar.Header) error { return root.Chtimes(h.Name, h.ModTime, h.ModTime) }))
	}
	return err
}

// inArea calls do with the area of an archive entry, and with a header whose name is relative to it.
func (r *restartRun) inArea(h tar.Header, do func(*os.Root, *tar.Header) error) error {
	for _, a := range r.workspace.areas() {
		if name, found := strings.CutPrefix(h.Name, a.name+"/"); found {
			root, err := os.OpenRoot(a.visible)
			if err != nil {
				return err
			}
			h.Name = name
			return errors.Join(do(root, &h), root.Close())
		}
	}
	return errors.New("the checkpoint has a file outside the unit's folders")
}

func (r *restartRun) replay(output io.Reader, send func([]byte) error) error {
	return splitPieces(output, r.buf, func(piece []byte, _ bool) error { return send(piece) })
}
