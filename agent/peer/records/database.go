package records

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"idlegrid/jobs"
)

// database is a bbolt file whose damage is reported as an error. bbolt itself panics on a damaged file, sometimes while it
// holds a lock, so that every later call would block for ever. After the first sign of damage, bbolt is not called again.
type database struct {
	path     string
	bolt     *bbolt.DB
	file     *os.File // bbolt's own
	pageSize int64
	groups   bool          // see Options.GroupCommits
	size     atomic.Int64  // of the file when it was last checked
	mapped   atomic.Int64  // see countMapped
	writer   chan struct{} // holds a token during a write, so that other writers wait here and not inside bbolt
	panicked atomic.Bool   // bbolt may still hold a lock
	broken   chan struct{} // closed when damage is set

	mu     sync.Mutex // guards everything below
	damage error
	batch  *batch // that writers can still join
	budget commitBudget
}

// openDB opens and verifies the bbolt file. Its lock is what keeps two programs off one state folder.
func openDB(path string) (*database, error) {
	d := &database{path: path, writer: make(chan struct{}, 1), broken: make(chan struct{})}
	err := d.guard(d.open)
	if err == nil {
		err = d.View(d.verify)
	}
	if err == nil {
		if err = errors.Join(d.Update(createBuckets), syncName(path)); err != nil {
			err = fmt.Errorf("prepare records %s: %w", path, err)
		}
	}
	if err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

func (d *database) open() (err error) {
	_, statErr := os.Stat(d.path)
	d.bolt, err = bbolt.Open(d.path, 0o600, &bbolt.Options{
		Timeout: time.Second, FreelistType: bbolt.FreelistMapType,
		OpenFile: func(name string, flag int, mode os.FileMode) (*os.File, error) {
			file, err := os.OpenFile(name, flag, mode)
			if d.file == nil { // bbolt also calls this to copy the database
				d.file = file
			}
			return file, err
		},
	})
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return jobs.WithHint(jobs.Errorf(jobs.Exists, "%s is in use by another process", d.path),
			"each agent and coordinator needs a state folder of its own; stop the other one or name another with --state")
	case isSystemError(err):
		if errors.Is(statErr, fs.ErrNotExist) {
			_ = os.Remove(d.path) // a full disk took a part of it, which no later start could read
		}
		return jobs.WithHint(fmt.Errorf("open records: %w", err), "the state folder must be one that this user may write to")
	case err != nil:
		return d.markDamaged(err)
	}
	d.pageSize = int64(d.bolt.Info().PageSize)
	return nil
}

// guard calls bbolt, unless the file is known to be damaged. A panic, or a fault in the mapped file, counts as damage.
func (d *database) guard(call func() error) (err error) {
	if err := d.Damage(); err != nil {
		return err
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			d.panicked.Store(true)
			err = d.markDamaged(fmt.Errorf("%v", p))
		}
	}()
	return call()
}

// markDamaged records the first sign of damage, and returns the error for it.
func (d *database) markDamaged(cause error) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.damage == nil {
		d.damage = jobs.WithHint(jobs.Errorf(jobs.Corrupt, "%s %w: %w", d.path, ErrDamaged, cause),
			"an agent or coordinator sets the file aside when it starts, and recovers the records from its peers")
		close(d.broken)
	}
	return d.damage
}

// Damage returns the damage that was found, or nil.
func (d *database) Damage() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.damage
}

// transact runs f in a transaction of bbolt's View or Update, after the checks that are cheap enough for every transaction.
func (d *database) transact(run func(func(*bbolt.Tx) error) error, f func(*bbolt.Tx) error) error {
	return d.guard(func() error {
		if err := d.checkFile(); err != nil {
			return err
		}
		return run(func(tx *bbolt.Tx) error {
			if err := tx.ForEach(checkBucketHeader); err != nil {
				return d.markDamaged(err)
			}
			return f(tx)
		})
	})
}

// lookupBytes is the argument of countMapped for an access at a random key, which reads a whole page.
const lookupBytes = 2 << 10

// countMapped counts an access to a value, and releases the file's mapped pages when they may have grown large. Otherwise reading
// all records would leave the whole file in this process's resident memory.
func (d *database) countMapped(tx *bbolt.Tx, bytes int) error {
	const (
		most = 8 << 20
		// The system maps this much around each page that is read. A page holds about 2 kB of entries, and the next page of a scan
		// can be anywhere in the file.
		aroundPage   = 64 << 10
		keyAndHeader = 100
	)
	if d.mapped.Add(int64(bytes+min(aroundPage, (bytes+keyAndHeader)*aroundPage/lookupBytes))) < most {
		return nil
	}
	d.mapped.Store(0)
	return releasePages(tx)
}

// View runs a transaction that reads.
func (d *database) View(read func(*bbolt.Tx) error) error { return d.transact(d.bolt.View, read) }

// Update runs a transaction that writes.
func (d *database) Update(change func(*bbolt.Tx) error) error {
	d.writer <- struct{}{}
	defer func() { <-d.writer }()
	return d.transact(d.bolt.Update, change)
}

// Close closes the file. After a panic in bbolt, the file stays mapped until the process ends.
func (d *database) Close() error {
	d.writer <- struct{}{}
	defer func() { <-d.writer }()
	switch {
	case d.panicked.Load():
		return d.file.Close()
	case d.bolt != nil:
		return d.bolt.Close()
	}
	return nil
}
