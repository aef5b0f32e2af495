package serve

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"idlegrid/jobs"
)

// flushOrQueue flushes files at once if the request asks for that, and otherwise before the next seal.
func (h *handle) flushOrQueue(root *os.Root, names []string) error {
	if h.Now {
		return h.server.unflushed.Method.Files(root, names)
	}
	h.server.unflushed.Add(root, names)
	return nil
}

// flushTree handles a file or tree that the client has written.
func (h *handle) flushTree() error {
	top, err := filepath.Rel(h.Into, h.Path)
	if err != nil || !filepath.IsLocal(top) {
		return jobs.Errorf(jobs.Invalid, "%s is not inside %s", h.Path, h.Into)
	}
	root, err := os.OpenRoot(h.Into)
	if err != nil {
		return err
	}
	defer root.Close() // It is only read.
	var names []string
	err = fs.WalkDir(root.FS(), filepath.ToSlash(top), func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			names = append(names, name)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("list the files to flush: %w", err)
	}
	return h.flushOrQueue(root, names)
}
