package local

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"idlegrid/agent/executor"
	"idlegrid/agent/stage"
	"idlegrid/jobs"
	"idlegrid/jobs/tempdir"
	"idlegrid/jobs/upload"
)

// Unit describes a unit for the executor. Its block of a split file is copied to a temporary folder, which release deletes.
func (j *Job) Unit(ctx context.Context, n uint64) (unit *executor.Unit, release func() error, err error) {
	if len(j.parts) == 0 {
		unit, err = j.Staged.Unit(ctx, n, nil)
		return unit, func() error { return nil }, err
	}
	folder, err := tempdir.New("", "blocks")
	if err != nil {
		return nil, nil, fmt.Errorf("make a folder for the unit's block: %w", err)
	}
	unit, err = j.Staged.Unit(ctx, n, func(whole stage.Fetch) stage.Fetch {
		return func(ctx context.Context, b jobs.Blob) (string, error) {
			part, isPart := j.parts[b]
			if !isPart {
				return whole(ctx, b)
			}
			path := filepath.Join(folder.Path, b.Digest.String())
			return path, copyPart(path, part)
		}
	})
	if err != nil {
		return nil, nil, errors.Join(err, folder.Remove())
	}
	return unit, folder.Remove, nil
}

func copyPart(path string, part upload.File) error {
	r, err := part.Open()
	if err != nil {
		return err
	}
	defer r.Close() // It is only read.
	w, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(w, r)
	return errors.Join(err, w.Close())
}
