package envcache

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"idlegrid/agent/peer/durable"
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
	visit := func(path string, info fs.FileInfo) error {
		blocks := max(min(info.Size(), maxCounted)-1, 0)/blockSize + 1
		bytes = min(bytes+blocks*blockSize, maxCounted)
		line := append(append(buffer[:0], path...), 0)
		for _, number := range [...]int64{int64(info.Mode()), info.Size(), info.ModTime().UnixNano()} {
			line = binary.LittleEndian.AppendUint64(line, uint64(number))
		}
		metadata.Write(line)
		if depth == withContent {
			fmt.Fprintf(content, "%s\x00%d\n", path[len(dir):], info.Mode())
			if err := writeContent(content, path, info, buffer); err != nil {
				return err
			}
		}
		return context.Cause(ctx)
	}
	root, err := os.Lstat(dir)
	if err == nil {
		err = walk(dir, root, visit)
	} else {
		err = durable.IgnoreMissing(err)
	}
	return treeSummary{bytes, jobs.Digest(metadata.Sum(nil)), jobs.Digest(content.Sum(nil))}, err
}

// walk visits files in the order of filepath.Walk, on which receipts depend. It is faster, because it lets the system look up each
// file relative to its open folder.
func walk(path string, info fs.FileInfo, visit func(string, fs.FileInfo) error) error {
	if !info.IsDir() {
		return visit(path, info)
	}
	folder, err := os.Open(path)
	if err != nil {
		return durable.IgnoreMissing(err)
	}
	children, err := folder.Readdir(-1)
	if err := errors.Join(err, folder.Close()); err != nil {
		return durable.IgnoreMissing(err)
	}
	if err := visit(path, info); err != nil {
		return err
	}
	slices.SortFunc(children, func(a, b fs.FileInfo) int { return strings.Compare(a.Name(), b.Name()) })
	for _, child := range children {
		childPath := path + string(filepath.Separator) + child.Name()
		if runtime.GOOS == "windows" { // The sizes and times in its folder listings can be out of date.
			if child, err = os.Lstat(childPath); errors.Is(err, fs.ErrNotExist) {
				continue
			} else if err != nil {
				return err
			}
		}
		if err := walk(childPath, child, visit); err != nil {
			return err
		}
	}
	return nil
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
