package deliver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"idlegrid/coordinator/internal/submitter/results"
)

// needsSync reports whether the results must be safely on disk, usually because they are the only copy after a seal.
func (d *delivery) needsSync() bool {
	return d.options.Sync || d.Steps.Seal != SealNever && d.Complete()
}

// sync flushes all that the delivery has written, except the collected files, which userfolder.Collect has flushed.
func (d *delivery) sync(_ context.Context, folder *results.Folder) error {
	if !d.needsSync() {
		return nil
	}
	d.Stage = Filling
	o := &d.options
	if !o.Temporary { // A temporary folder is about to be deleted.
		if err := folder.Sync(); err != nil {
			return err
		}
	}
	if d.Stage = Exporting; o.Temporary || o.Concat || o.Follow {
		for _, file := range d.hooks.OutputFiles {
			if err := d.hooks.Flush.Output(file); err != nil {
				return err
			}
		}
	}
	if d.TableChanges == nil {
		return nil
	}
	return d.syncTableName()
}

// syncTableName makes the table's rename last. Its content was flushed before that.
func (d *delivery) syncTableName() error {
	dir, name := filepath.Split(d.options.Table)
	root, err := os.OpenRoot(cmp.Or(dir, "."))
	if errors.Is(err, fs.ErrPermission) { // A folder that the user may only write to cannot be flushed.
		return nil
	} else if err != nil {
		return fmt.Errorf("write %s to the disk: %w", d.options.Table, err)
	}
	return errors.Join(d.hooks.Flush.Files(root, []string{name}), root.Close())
}
