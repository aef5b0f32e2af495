package envcache

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"idlegrid/jobs"
)

const (
	blockSize = 4096
	// maxCounted caps sizes far above any quota, so that sparse files cannot overflow the sum.
	maxCounted = 1 << 60
)

type scanDepth bool

const (
	metadataOnly scanDepth = false
	withContent  scanDepth = true
)

// treeSummary describes the files below a folder.
type treeSummary struct {
	bytes    int64       // in whole blocks
	metadata jobs.Digest // of paths, modes, sizes and modification times
	content  jobs.Digest // of relative paths, modes, file contents and link targets; only valid after withContent
}

// scan summarises dir without following links. Files that disappear during the scan are left out.
func scan(ctx context.Context, dir string, depth scanDepth) (treeSummary, error) {
	var bytes int64
	metadata, content, buffer := sha256.New(), sha256.New(), make([]byte, 128<<10)
	err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return ignoreMissing(err)
		}
		blocks := max(min(info.Size(), maxCounted)-1, 0)/blockSize + 1
		bytes = min(bytes+blocks*blockSize, maxCounted)
		fmt.Fprintf(metadata, "%s\x00%d %d %d\n", path, info.Mode(), info.Size(), info.ModTime().UnixNano())
		if depth == withContent {
			fmt.Fprintf(content, "%s\x00%d\n", path[len(dir):], info.Mode())
			if err := writeContent(content, path, info, buffer); err != nil {
				return err
			}
		}
		return context.Cause(ctx)
	})
	return treeSummary{bytes, jobs.Digest(metadata.Sum(nil)), jobs.Digest(content.Sum(nil))}, err
}

func writeContent(w io.Writer, path string, info fs.FileInfo, buffer []byte) error {
	if info.Mode()&fs.ModeSymlink != 0 {
		target, err := os.Readlink(path)
		fmt.Fprintf(w, "%s\x00", target)
		return err
	}
	if !info.Mode().IsRegular() {
		return nil
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	fmt.Fprintln(w, info.Size())
	_, err = io.CopyBuffer(w, io.LimitReader(f, info.Size()), buffer)
	return err
}
