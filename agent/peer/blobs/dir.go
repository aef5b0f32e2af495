package blobs

import (
	"crypto/rand"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"idlegrid/agent/peer/durable"
	"idlegrid/agent/peer/failpoint"
	"idlegrid/jobs"
)

const (
	// refs is the folder with an empty file for each claim: "<job>.<digest>", and what else refName says. The
	// time of a ref is when it was written or, unless it is a checkpoint's, when Scrub last found the blob intact.
	refs = "refs"
	// tempSuffix marks what a crash left half written.
	tempSuffix = ".tmp"
	// syncEvery is how many bytes of a blob may wait for the disk.
	syncEvery = 32 << 20
	// fileTime is the modification time of every blob's file, in Unix seconds: the start of 2022, as in WebAssembly units. Native
	// units get hard links to these files, and must not find one input newer than another because it arrived later.
	fileTime = 1640995200
)

// Dir is a Store in one folder: a file for each blob, named by its digest, and refs beside them. At most one
// Dir may be open on a folder; whoever owns the state folder sees to that.
//
// A blob counts from the moment its bytes, its name and its first ref are all synced. Whatever a crash
// leaves between is removed by the next OpenDir: temporary files, blobs without a ref, refs without a blob.
type Dir struct {
	Disk   *durable.Disk // written through; set before the first Put, or nil
	Shares Shares        // of others' blobs; set before the first Put
	// Throttle bounds how fast blobs are written and verified; set before the first Put, or nil.
	Throttle *Throttle
	// MakeRoom lets others go for a blob of so many bytes that does not fit; set before the first Put, or nil.
	MakeRoom func(size int64)

	*index
	root  *os.Root
	temps atomic.Uint64 // numbers the temporary files

	arrivals sync.Map // arrivalKey to *arrival

	names sync.Mutex // guards the names in the folder; the index has a lock of its own
	sync  *rounds    // of the names
}

var _ Store = (*Dir)(nil)

// OpenDir opens the store in the folder at path, which is made if it is not there. The quota, in bytes, is
// for the blobs together; zero means none.
func OpenDir(path string, quota int64) (*Dir, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return nil, fmt.Errorf("open blob store: %w", err)
	}
	if err := os.MkdirAll(filepath.Join(path, refs), 0o700); err != nil {
		return nil, jobs.WithHint(fmt.Errorf("open blob store: %w", err), "the state folder must be one that this user may write to")
	}
	root, err := os.OpenRoot(path)
	if err != nil {
		return nil, fmt.Errorf("open blob store: %w", err)
	}
	s := &Dir{index: newIndex(quota), root: root}
	s.sync = newRounds(func() error { return errors.Join(durable.SyncFolder(root, refs), durable.SyncFolder(root, ".")) })
	if err := s.load(); err != nil {
		return nil, errors.Join(fmt.Errorf("open blob store %s: %w", path, err), root.Close())
	}
	return s, nil
}

// Close closes the folder. Nothing needs to be written: what Put acknowledged is on disk.
func (s *Dir) Close() error { return s.root.Close() }

// Path returns the path of the blob's file, for an executor to read. Call Verify before.
func (s *Dir) Path(d jobs.Digest) (string, error) {
	if _, err := s.use(d); err != nil {
		return "", err
	}
	return filepath.Join(s.root.Name(), d.String()), nil
}

// Put implements Store.
func (s *Dir) Put(c Claim, b jobs.Blob, r io.Reader) error {
	f, err := s.find(c, b)
	if err != nil || f.claimed {
		return err
	}
	if f.job {
		return s.Keep(c, b)
	}
	arrived, err := s.admit(s.Shares, c, b)
	if err != nil {
		return err
	}
	defer arrived()
	if err := s.reserveMakingRoom(c, b.Size); err != nil {
		return err
	}
	fresh, err := s.receive(c, b, r)
	if !fresh {
		s.release(b.Size)
	}
	return s.explainFullDisk(err)
}

// reserveMakingRoom counts bytes against the quota, and evicts other blobs if that is needed.
func (s *Dir) reserveMakingRoom(c Claim, size int64) error {
	err := s.reserveFor(c, size, s.limit())
	if jobs.KindOf(err) == jobs.Exhausted && s.MakeRoom != nil && size <= s.limit() {
		s.MakeRoom(size + s.headroom(c))
		err = s.reserveFor(c, size, s.limit())
	}
	if own := c.Kind == Own || c.Kind == Checkpoint && c.Author == s.Shares.Self; own && jobs.KindOf(err) == jobs.Exhausted {
		err = s.reserveFor(c, size, s.within(s.own.Load()))
	}
	return err
}

func (s *Dir) explainFullDisk(err error) error {
	if !durable.IsDiskFull(err) {
		return err
	}
	// The folder is in a PathError, so that jobs.Outside keeps it from the peer that sent the blob.
	return jobs.WithHint(jobs.Errorf(jobs.Exhausted, "%w", &fs.PathError{Op: "write to", Path: s.root.Name(), Err: err}),
		"free space on that disk, or ask the machine's operator to")
}

// receive writes the bytes under a temporary name, verifies and names them. It reports whether the blob is
// new to the store.
func (s *Dir) receive(c Claim, b jobs.Blob, r io.Reader) (fresh bool, err error) {
	temp := s.tempName()
	relay, end := s.beginArrival(c, b, temp)
	defer end()
	crc, err := s.write(temp, b, r, relay)
	if err != nil {
		return false, errors.Join(err, s.removeFile(temp))
	}
	return s.commit(c, b, temp, crc)
}

// commit makes a synced temporary file a blob of the store, and reports whether the blob is new.
func (s *Dir) commit(c Claim, b jobs.Blob, temp string, crc uint32) (fresh bool, err error) {
	failpoint.Hit("blob.synced")
	if err := s.name(c, b, temp); err != nil {
		return false, errors.Join(err, s.removeFile(temp))
	}
	failpoint.Hit("blob.named")
	if fresh, err = s.settle(c, b); fresh {
		s.setCRC32C(b.Digest, crc)
	}
	return fresh, err
}

// steadyFile syncs as it goes: the sync at the end of a large blob would else keep the sender, who waits for
// a receipt, and the PC's owner waiting.
type steadyFile struct {
	*os.File
	disk     *durable.Disk
	unsynced int
}

func (f *steadyFile) Write(p []byte) (int, error) {
	n := 0
	err := f.disk.Do(func() (err error) {
		n, err = f.File.Write(p)
		f.unsynced += n
		if err == nil && f.unsynced >= syncEvery {
			f.unsynced = 0
			err = f.Sync()
		}
		return err
	})
	return n, err
}

// name gives a written blob its ref and its name. Two Puts of one blob may both come here, the later with the
// same bytes.
func (s *Dir) name(c Claim, b jobs.Blob, temp string) error {
	s.names.Lock()
	defer s.names.Unlock()
	if err := s.mark(c, b.Digest); err != nil {
		return err
	}
	failpoint.Hit("blob.marked")
	if s.readable(b.Digest) {
		return s.removeFile(temp) // the file there may be open, and some systems cannot replace it then
	}
	rename := func() error { return s.root.Rename(temp, b.Digest.String()) }
	if err := s.Disk.Do(func() error { return durable.RetryWhileOpen(rename) }); err != nil {
		return fmt.Errorf("name blob %s: %w", short(b.Digest), err)
	}
	s.saw(b.Digest, time.Now()) // if it took the place of one that could not be read
	return nil
}

func (s *Dir) tempName() string { return fmt.Sprintf("%d%s", s.temps.Add(1), tempSuffix) }

// write leaves a synced file with exactly b's bytes, or an error and perhaps a file.
func (s *Dir) write(temp string, b jobs.Blob, r io.Reader, relay *arrival) (crc uint32, err error) {
	crc, err = s.writeSynced(temp, func(w io.Writer) error {
		err := copyVerified(io.MultiWriter(w, relay), b, paced{Reader: r, throttle: s.Throttle})
		if err == nil {
			relay.verified()
			failpoint.Hit("blob.written")
		}
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("store blob %s: %w", short(b.Digest), err)
	}
	return crc, nil
}

// writeSynced creates a file, calls fill to write it, and syncs it. It returns the CRC-32C of the bytes.
func (s *Dir) writeSynced(temp string, fill func(io.Writer) error) (crc uint32, err error) {
	var f *os.File
	err = s.Disk.Do(func() (err error) {
		f, err = s.root.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		return err
	})
	if err != nil {
		return 0, err
	}
	sum := crc32.New(castagnoli)
	if err = fill(io.MultiWriter(&steadyFile{File: f, disk: s.Disk}, sum)); err == nil {
		err = s.Disk.Do(f.Sync)
	}
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	if err != nil {
		return 0, err
	}
	return sum.Sum32(), s.Disk.Do(func() error { return s.setFileTime(temp) })
}

func (s *Dir) setFileTime(name string) error {
	return s.root.Chtimes(name, time.Time{}, time.Unix(fileTime, 0))
}

// settle waits until the names are durable, and only then lets the index know the blob. It reports whether
// the blob is new to the store.
func (s *Dir) settle(c Claim, b jobs.Blob) (fresh bool, err error) {
	if err := s.Disk.Do(s.sync.join); err != nil {
		return false, err
	}
	return s.addSynced(c, b)
}

// addSynced adds a claim whose names are durable to the index.
func (s *Dir) addSynced(c Claim, b jobs.Blob) (fresh bool, err error) {
	s.names.Lock()
	defer s.names.Unlock()
	if _, err := s.root.Lstat(b.Digest.String()); err != nil {
		err := jobs.Errorf(jobs.Unavailable, "blob %s was deleted while it was stored: %w", short(b.Digest), err)
		return false, errors.Join(err, s.removeFile(refName(c, b.Digest)))
	}
	return s.add(c, b, time.Now()), nil
}

// Keep implements Store.
func (s *Dir) Keep(c Claim, b jobs.Blob) error {
	arrived, err := s.beginKeep(c, b)
	if arrived == nil {
		return err
	}
	defer arrived()
	_, err = s.settle(c, b)
	return err
}

// beginKeep writes the ref for a new claim. The caller settles it and then calls arrived, which is nil after an error or if the
// claim exists.
func (s *Dir) beginKeep(c Claim, b jobs.Blob) (arrived func(), err error) {
	f, err := s.find(c, b)
	if err != nil || f.claimed {
		return nil, err
	}
	if !f.here {
		return nil, notHere(b.Digest)
	}
	if arrived, err = s.admit(s.Shares, c, b); err != nil {
		return nil, err
	}
	if err := s.mark(c, b.Digest); err != nil {
		arrived()
		return nil, err
	}
	return arrived, nil
}

// mark writes a ref.
func (s *Dir) mark(c Claim, d jobs.Digest) error {
	err := s.Disk.Do(func() error {
		f, err := s.root.OpenFile(refName(c, d), os.O_WRONLY|os.O_CREATE, 0o600)
		if err == nil {
			err = f.Close()
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("keep blob %s for job %s: %w", short(d), c.Job.Short(), err)
	}
	return nil
}

// Delete implements Store. It syncs nothing: a blob that a crash brings back does no harm.
func (s *Dir) Delete(d jobs.Digest) error {
	s.names.Lock()
	defer s.names.Unlock()
	return s.remove(d)
}

// remove deletes the file, then its refs: refs without a blob are harmless, and a file that cannot be removed
// keeps its refs and is tried again. The caller holds s.names.
func (s *Dir) remove(d jobs.Digest) error {
	if err := s.removeFile(d.String()); err != nil {
		return err
	}
	claims := s.claimsOf(d)
	s.index.remove(d)
	var err error
	for _, c := range claims {
		err = errors.Join(err, s.removeFile(refName(c, d)))
	}
	return err
}

// probeBytes is about what a pack takes, so that a disk is not called good that has no room for one.
const probeBytes = 1 << 20

// Probe writes a file that means nothing, and removes it after it was on disk.
func (s *Dir) Probe() error {
	name := fmt.Sprintf("probe%s", tempSuffix)
	data := make([]byte, probeBytes)
	_, _ = rand.Read(data) // it never fails; bytes that cannot be compressed take their room
	return errors.Join(durable.WriteFile(s.root, name, data, 0o600), s.removeFile(name))
}

// Drop implements Store.
func (s *Dir) Drop(match func(jobs.Digest, Claim) bool) error {
	s.names.Lock()
	defer s.names.Unlock()
	var err error
	for d, claims := range s.matching(match) {
		for _, c := range claims {
			err = errors.Join(err, s.dropClaim(c, d))
		}
	}
	return err
}

// dropClaim removes a claim, and the blob with its last one. The caller holds s.names.
func (s *Dir) dropClaim(c Claim, d jobs.Digest) error {
	if s.isLast(c, d) {
		return s.remove(d)
	}
	if err := s.removeFile(refName(c, d)); err != nil {
		return err
	}
	s.drop(c, d)
	return nil
}

// removeFile removes a file that may be gone already.
func (s *Dir) removeFile(name string) error {
	return durable.IgnoreMissing(s.root.Remove(name))
}
