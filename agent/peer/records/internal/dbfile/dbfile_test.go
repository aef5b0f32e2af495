package dbfile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/bbolt"

	"idlegrid/jobs"
)

var bucket = []byte("values")

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func put(key string) func(*bbolt.Tx) error {
	return func(tx *bbolt.Tx) error { return tx.Bucket(bucket).Put([]byte(key), []byte("value")) }
}

func has(t *testing.T, d *DB, key string) (found bool) {
	t.Helper()
	must(t, d.View(func(tx *bbolt.Tx) error {
		found = tx.Bucket(bucket).Get([]byte(key)) != nil
		return nil
	}))
	return found
}

// openFilled returns a file whose bucket has a branch page, and its log.
func openFilled(t *testing.T) (*DB, *bytes.Buffer) {
	t.Helper()
	log := &bytes.Buffer{}
	d, err := Open(Options{Path: filepath.Join(t.TempDir(), "test.db"), Buckets: [][]byte{bucket}, NoSync: true, Log: slog.New(slog.NewTextHandler(log, nil))})
	must(t, err)
	t.Cleanup(func() { must(t, d.Close()) })
	must(t, d.Update(func(tx *bbolt.Tx) (err error) {
		for i := range 2000 {
			err = cmp.Or(err, put(fmt.Sprint(i))(tx))
		}
		return err
	}))
	return d, log
}

func TestABugLeavesTheFileInUse(t *testing.T) {
	var maps struct{ missing map[int]int }
	for name, bug := range map[string]func(*bbolt.Tx){
		"a nil map":              func(*bbolt.Tx) { maps.missing[0] = 1 },
		"a nil bucket in bbolt":  func(tx *bbolt.Tx) { tx.Bucket([]byte("missing")).Get([]byte("1")) },
		"an assertion of bbolt":  func(tx *bbolt.Tx) { tx.Rollback() },
		"a write to the mapping": func(tx *bbolt.Tx) { tx.Bucket(bucket).Get([]byte("1"))[0] = 0 },
	} {
		d, log := openFilled(t)
		for _, transaction := range []boltTransaction{d.View, d.Update, d.Batch} {
			log.Reset()
			err := transaction(func(tx *bbolt.Tx) error {
				if tx.Writable() {
					must(t, put("rolled back")(tx))
				}
				bug(tx)
				return nil
			})
			if !strings.Contains(jobs.HintOf(err), "bug") || d.Damage() != nil || !strings.Contains(log.String(), "dbfile_test.go") {
				t.Fatalf("%s: %v, with the log %s", name, err, log)
			}
		}
		if must(t, d.Update(put("later"))); has(t, d, "rolled back") || !has(t, d, "later") {
			t.Errorf("%s: wrong content", name)
		}
	}
}

func TestAPanicOnADamagedPageIsDamage(t *testing.T) {
	const pageHeader, branchElement = 16, 16
	for name, offset := range map[string]int64{"the header": 0, "a key that scans do not read": pageHeader + branchElement} {
		d, _ := openFilled(t)
		must(t, d.View(func(tx *bbolt.Tx) error {
			_, err := d.file.WriteAt(bytes.Repeat([]byte{0xf5}, 8), int64(tx.Bucket(bucket).Root())*d.pageSize+offset)
			return err
		}))
		if err := d.Update(put("0")); !errors.Is(err, ErrDamaged) {
			t.Fatalf("%s: %v", name, err)
		}
		<-d.Damaged()
		if err := d.ReleasePages(); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: the next transaction gave %v", name, err)
		}
	}
}

func TestErrorsOfTheSystemAreNoDamage(t *testing.T) {
	d, _ := openFilled(t)
	must(t, d.Close())
	if err := d.prefetch(d.pageSize); !errors.Is(err, fs.ErrClosed) || d.Damage() != nil {
		t.Errorf("a failed read gave %v", err)
	}
}

func TestATruncatedFileIsDamaged(t *testing.T) {
	for _, halfPages := range []int64{1, 3, 4, 9} {
		d, _ := openFilled(t)
		must(t, errors.Join(d.Close(), os.Truncate(d.o.Path, halfPages*d.pageSize/2)))
		if _, err := Open(d.o); !errors.Is(err, ErrDamaged) {
			t.Errorf("%d half pages: %v", halfPages, err)
		}
	}
}

func TestABatchSucceedsOrFailsTogether(t *testing.T) {
	for _, outcome := range []error{nil, errors.New("failed")} {
		synctest.Test(t, func(t *testing.T) {
			d, _ := openFilled(t)
			var writers sync.WaitGroup
			visibleAfterCommit := false
			for _, change := range []func(*bbolt.Tx) error{
				func(tx *bbolt.Tx) error {
					d.AfterCommit(func() { visibleAfterCommit = outcome != nil || has(t, d, "new") })
					return put("new")(tx)
				},
				func(*bbolt.Tx) error { return outcome },
			} {
				writers.Go(func() {
					if err := d.Grouped(change); !errors.Is(err, outcome) {
						t.Errorf("got %v, want %v", err, outcome)
					}
				})
				synctest.Wait()
			}
			writers.Wait()
			must(t, d.Update(put("next")))
			if want := outcome == nil; has(t, d, "new") != want || visibleAfterCommit != want {
				t.Errorf("%v: AfterCommit saw %t", outcome, visibleAfterCommit)
			}
		})
	}
}

func TestAfterCommitRunsBeforeTheNextWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, _ := openFilled(t)
		var writers sync.WaitGroup
		var order []int
		for i := range 3 {
			writers.Go(func() {
				must(t, d.Update(func(tx *bbolt.Tx) error {
					id := tx.ID()
					d.AfterCommit(func() {
						time.Sleep(time.Duration(3-i) * time.Second)
						order = append(order, id)
					})
					return nil
				}))
			})
			synctest.Wait()
		}
		if writers.Wait(); len(order) != 3 || !slices.IsSorted(order) {
			t.Errorf("the order is %v", order)
		}
	})
}

func TestAPanicAfterACommitEndsTheProcess(t *testing.T) {
	const variable = "DBFILE_TEST_PATH"
	o := Options{Path: os.Getenv(variable), Buckets: [][]byte{bucket}, Log: slog.New(slog.DiscardHandler)}
	if o.Path != "" {
		d, err := Open(o)
		must(t, err)
		catchPanic(func() {
			d.Update(func(tx *bbolt.Tx) error {
				d.AfterCommit(func() { panic("planted") })
				return put("committed")(tx)
			})
		})
		return
	}
	o.Path = filepath.Join(t.TempDir(), "test.db")
	t.Setenv(variable, o.Path)
	if out, err := exec.Command(os.Args[0], "-test.run="+t.Name()).CombinedOutput(); err == nil || !bytes.Contains(out, []byte("planted")) {
		t.Errorf("the process ended with %v: %s", err, out)
	}
	d, err := Open(o)
	must(t, err)
	defer d.Close()
	if !has(t, d, "committed") {
		t.Error("the commit is lost")
	}
}
