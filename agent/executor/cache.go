package executor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"idlegrid/agent/executor/internal/child"
	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"
)

const (
	// maxCached bounds the compiled programs that are kept, the last used ones, and maxCachedBytes their size together: a
	// compiled program is four times as large, and is no part of the disk that an owner allows for blobs.
	maxCached      = 32
	maxCachedBytes = 2 << 30
	// compiling is how the folder of a compilation begins while it is under way.
	compiling = "compiling-"
	// ofJob and a job's ID begin the folder of a confidential program.
	ofJob = "job-"
	// staleAfter is when such a folder was left by a process that was killed.
	staleAfter = 24 * time.Hour
)

// cache keeps compiled programs, a folder each, on disk. Several processes may use one folder: a compilation
// is renamed into its place when it is complete, and it does not matter whose wins.
type cache struct {
	dir   string
	log   *slog.Logger
	start func(context.Context) (*process, error)
	end   func(*process)
	turn  chan struct{} // one compilation at a time
}

// compiled returns the folder with the compiled program, verified. It compiles a program that is missing or damaged.
func (c *cache) compiled(ctx context.Context, prog *Program) (string, error) {
	// The folder also bears what rewrote and compiled it: after an update everything is compiled again.
	name := prog.Digest.String() + "-" + strings.ReplaceAll(Runtime(), " ", "-") + "-" + child.Rewriting
	if prog.Confidential {
		name = jobPrefix(prog) + name[len(prog.Digest.String()+"-"):] // A job has one program, and Windows limits paths.
	}
	dir := filepath.Join(c.dir, name)
	if found, err := touch(dir); found || err != nil {
		return dir, err
	}
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return "", context.Cause(ctx)
	}
	if found, err := touch(dir); found || err != nil {
		return dir, err
	}
	if _, err := os.Lstat(dir); err == nil {
		c.log.Info("a compiled program does not match its checksums, or has none; compiling it again", slog.Any("program", prog.Digest))
	}
	return dir, c.compile(ctx, prog, dir)
}

// touch reports whether the folder is there and intact, and makes it the last used one.
func touch(dir string) (bool, error) {
	if !matchesChecksums(dir) {
		return false, nil
	}
	now := time.Now()
	err := os.Chtimes(dir, now, now)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// compile compiles the program in a child of its own, since a compiler is code that runs on a stranger's
// bytes.
func (c *cache) compile(ctx context.Context, prog *Program, dir string) (err error) {
	if err := os.MkdirAll(c.dir, 0o700); err != nil {
		return fmt.Errorf("make the folder of compiled programs: %w", err)
	}
	if err := c.trim(); err != nil {
		return err
	}
	tmp, err := os.MkdirTemp(c.dir, compiling+jobPrefix(prog))
	if err != nil {
		return fmt.Errorf("compile a program: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(tmp)) }()
	p, err := c.start(ctx)
	if err != nil {
		return err
	}
	defer c.end(p)
	if err := p.loadModule(ctx, prog, loadOptions{cache: tmp, compileOnly: true}); err != nil {
		return err
	}
	if found, err := touch(dir); found || err != nil {
		return err // another process was faster
	}
	if err := errors.Join(writeChecksums(tmp), os.RemoveAll(dir)); err != nil {
		return fmt.Errorf("keep a compiled program: %w", err)
	}
	if err := durable.RetryWhileOpen(func() error { return os.Rename(tmp, dir) }); err != nil {
		if found, _ := touch(dir); !found {
			return fmt.Errorf("keep a compiled program: %w", err)
		}
	}
	return nil
}

// trim deletes what is left of broken compilations, and the least recently used programs beyond the bound.
// Children that run one of them have read it already.
func (c *cache) trim() error {
	entries, err := os.ReadDir(c.dir)
	if err != nil {
		return fmt.Errorf("list the compiled programs: %w", err)
	}
	var kept []fs.FileInfo
	sizes, sum := map[string]int64{}, int64(0)
	for _, e := range entries {
		info, err := e.Info()
		if err != nil {
			continue // another process has deleted it
		}
		if !strings.HasPrefix(e.Name(), compiling) {
			kept = append(kept, info)
			sizes[e.Name()] = c.sizeOf(e.Name())
			sum += sizes[e.Name()]
		} else if time.Since(info.ModTime()) > staleAfter {
			err = os.RemoveAll(filepath.Join(c.dir, e.Name()))
		}
		if err != nil {
			return fmt.Errorf("delete a broken compilation: %w", err)
		}
	}
	slices.SortFunc(kept, func(a, b fs.FileInfo) int { return cmp.Compare(a.ModTime().UnixNano(), b.ModTime().UnixNano()) })
	for len(kept) >= maxCached || sum > maxCachedBytes {
		sum -= sizes[kept[0].Name()]
		if err := os.RemoveAll(filepath.Join(c.dir, kept[0].Name())); err != nil {
			return fmt.Errorf("delete a compiled program: %w", err)
		}
		kept = kept[1:]
	}
	return nil
}

// jobPrefix returns the part of a folder's name by which purge finds a confidential program, or "" for another.
func jobPrefix(prog *Program) string {
	if !prog.Confidential {
		return ""
	}
	return ofJob + prog.Job.String() + "-"
}

// purge deletes the confidential programs of jobs that have ended.
func (c *cache) purge(isLive func(jobs.JobID) bool) error {
	entries, err := os.ReadDir(c.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		rest, isConfidential := strings.CutPrefix(strings.TrimPrefix(e.Name(), compiling), ofJob)
		text, _, _ := strings.Cut(rest, "-")
		if id, parseErr := jobs.ParseJobID(text); isConfidential && (parseErr != nil || !isLive(id)) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(c.dir, e.Name())))
		}
	}
	return err
}

// sizeOf returns the bytes of a compiled program's files, as far as they can be seen.
func (c *cache) sizeOf(name string) (size int64) {
	_ = filepath.WalkDir(filepath.Join(c.dir, name), func(_ string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return nil //nolint:nilerr // another process has deleted it
		}
		if info, err := e.Info(); err == nil {
			size += info.Size()
		}
		return nil
	})
	return size
}
