package serve

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"idlegrid/jobs"
)

// flush queues a file or tree that the client has written. With Now, it also flushes all that is queued.
func (h *handle) flush() error {
	if h.Path != "" {
		if err := h.queueTree(); err != nil {
			return fmt.Errorf("list the files to flush: %w", err)
		}
	}
	if !h.Now {
		return nil
	}
	return h.server.unflushed.Flush()
}

func (h *handle) queueTree() error {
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
	h.server.unflushed.Add(root, names)
	return err
}
