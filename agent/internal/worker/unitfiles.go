package worker

import (
	"context"
	"crypto/sha256"
	"errors"
	"hash/crc32"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/durable"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/stage"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
	"idlegrid/jobs/record"
)

// maxScratchInputs bounds the bytes of one unit's packed files that are copied outside the disk quota.
const maxScratchInputs = 64 << 20

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// unitFiles supplies the own files of one unit. Whole blobs are pinned in the blob store while the unit runs, so a job's files need
// not fit on this machine all at once. Of a pack that is not here, only the unit's ranges are downloaded, to temporary files that
// need no disk sync.
//
// A native unit's sandbox gets copies in any case. So its packed files stay in their pack or share one temporary file, and the
// executor finds them by their extents.
type unitFiles struct {
	worker *Worker
	job    records.Job
	plan   *plan.Plan
	// avoidsPacks is set after a local pack was found damaged. Its repair deletes it, so no extent may point into it.
	avoidsPacks bool

	mu      sync.Mutex // guards the fields below
	bytes   int64      // reserved, of maxScratchInputs
	packs   map[jobs.Digest]*os.File
	shared  *os.File // the temporary file with extents
	scratch []string // all temporary files
	extents map[jobs.Digest]executor.Extent
	sources map[jobs.Digest]string // of the files that have extents
	unpins  []func()
}

var errDamagedPack = errors.New("a local pack is damaged")

// unit describes a unit for the executor.
func (f *unitFiles) unit(ctx context.Context, job *stage.Job, n uint64) (*executor.Unit, error) {
	u, err := job.Unit(ctx, n, f.before)
	for _, pack := range f.packs {
		err = errors.Join(err, pack.Close())
	}
	if f.shared != nil {
		err = errors.Join(err, closeInput(f.shared))
	}
	if err != nil {
		return nil, err
	}
	u.Extents = f.extents
	return u, nil
}

func closeInput(file *os.File) error {
	return errors.Join(file.Close(), os.Chtimes(file.Name(), time.Time{}, blobs.FileTime()))
}

func (f *unitFiles) usesExtents() bool { return f.job.Manifest.IsNative() }

// before returns a Fetch that tries a range first. fetch, which stores whole blobs, supplies everything else: other files, and
// those beyond maxScratchInputs. It also reports any lasting fault.
func (f *unitFiles) before(fetch stage.Fetch) stage.Fetch {
	return func(ctx context.Context, file jobs.Blob) (string, error) {
		if f.plan.IsShared(file) { // A unit's own file may have the content of a shared one.
			return fetch(ctx, file)
		}
		if path, ok := f.located(file); ok { // Standard input may be one of the inputs too.
			return path, nil
		}
		if ranges := f.plan.Ranges(file); len(ranges) == 1 {
			path, err := f.supplyRange(ctx, file, ranges[0])
			if err == nil || ctx.Err() != nil || errors.Is(err, errDamagedPack) {
				return path, err
			}
			f.worker.log.Debug("cannot copy a range; fetching its whole blob", "job", f.job.ID, "err", err)
		}
		f.pin(file)
		path, err := fetch(ctx, file)
		if err == nil {
			f.locate(file, path, 0, f.worker.o.Storage.Dir.CRC32C(file.Digest))
		}
		return path, err
	}
}

var errNoScratch = errors.New("the unit's files do not fit into the scratch folder")

func (f *unitFiles) supplyRange(ctx context.Context, file jobs.Blob, r manifest.Range) (string, error) {
	offset, ok := f.reserve(file.Size)
	if !ok {
		return "", errNoScratch
	}
	if pack := f.openPack(r.Blob); pack != nil {
		return pack.Name(), f.verifyInPack(pack, file, r.Offset)
	}
	return f.copyRange(ctx, blobs.Range{Within: r.Blob.Digest, Offset: r.Offset, Content: file}, offset)
}

// locate records where the executor finds a verified file.
func (f *unitFiles) locate(file jobs.Blob, path string, offset int64, crc uint32) {
	if !f.usesExtents() {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.extents == nil {
		f.extents, f.sources = map[jobs.Digest]executor.Extent{}, map[jobs.Digest]string{}
	}
	f.extents[file.Digest], f.sources[file.Digest] = executor.Extent{Offset: offset, Size: file.Size, CRC32C: crc}, path
}

func (f *unitFiles) located(file jobs.Blob) (path string, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	path, ok = f.sources[file.Digest]
	return path, ok
}

func (f *unitFiles) pin(file jobs.Blob) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.unpins = append(f.unpins, f.worker.o.Storage.Dir.Pin(f.job.ID, file.Digest))
}

// reserve returns a file's offset in the shared temporary file. One more byte is left after it, because a download of wrong bytes
// writes that much before it fails.
func (f *unitFiles) reserve(size int64) (offset int64, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.worker.o.Storage.Scratch == "" || size > maxScratchInputs-f.bytes {
		return 0, false
	}
	offset, f.bytes = f.bytes, f.bytes+size+1
	return offset, true
}

// verifyInPack locates a file in a pack that is stored here.
func (f *unitFiles) verifyInPack(pack *os.File, file jobs.Blob, offset int64) error {
	digest, crc := sha256.New(), crc32.New(castagnoli)
	_, err := record.SectionContent(pack, offset, file.Size).WriteTo(io.MultiWriter(digest, crc))
	if err != nil || jobs.Digest(digest.Sum(nil)) != file.Digest {
		return errors.Join(errDamagedPack, err)
	}
	f.locate(file, pack.Name(), offset, crc.Sum32())
	return nil
}

// openPack returns nil unless files can stay in the pack, which is stored here for the job and can be read.
func (f *unitFiles) openPack(b jobs.Blob) *os.File {
	f.mu.Lock()
	defer f.mu.Unlock()
	dir := f.worker.o.Storage.Dir
	if pack := f.packs[b.Digest]; pack != nil || !f.usesExtents() || f.avoidsPacks || !dir.Vouches(f.job.ID, b.Digest) {
		return pack
	}
	if !f.plan.IsShared(b) {
		f.unpins = append(f.unpins, dir.Pin(f.job.ID, b.Digest))
	}
	path, err := dir.Path(b.Digest)
	if err != nil {
		return nil
	}
	pack, err := os.Open(path)
	if err != nil {
		return nil
	}
	if f.packs == nil {
		f.packs = map[jobs.Digest]*os.File{}
	}
	f.packs[b.Digest] = pack
	return pack
}

// scratchFile returns the temporary file for a range.
func (f *unitFiles) scratchFile() (*os.File, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.shared != nil {
		return f.shared, nil
	}
	file, err := os.CreateTemp(f.worker.o.Storage.Scratch, "input-")
	if err != nil {
		return nil, err
	}
	if f.scratch = append(f.scratch, file.Name()); f.usesExtents() {
		f.shared = file
	}
	return file, nil
}

func (f *unitFiles) copyRange(ctx context.Context, r blobs.Range, offset int64) (_ string, err error) {
	o := &f.worker.o
	file, err := f.scratchFile()
	if err != nil {
		return "", err
	}
	if !f.usesExtents() {
		offset = 0
		defer func() { err = errors.Join(err, file.Truncate(r.Content.Size), closeInput(file)) }()
	}
	if !o.Storage.Dir.Holds(f.job.ID, r.Within) {
		defer f.worker.beginDownload(r.Content.Size)()
	}
	crc := crc32.New(castagnoli)
	remote, err := o.Storage.Blobs.CopyRange(ctx, f.job.ID, r, func() []peer.Member { return f.holdersFirst(r.Within) }, func() (io.Writer, error) {
		crc.Reset()
		return io.MultiWriter(io.NewOffsetWriter(file, offset), crc), nil
	})
	if err != nil {
		return "", err
	}
	if remote {
		o.Hooks.Moved(f.job, r.Content.Size, 0)
	}
	f.locate(r.Content, file.Name(), offset, crc.Sum32())
	return file.Name(), nil
}

// holdersFirst returns the members to ask for a range. Unlike a shared file, a pack is rarely on any agent but its holders.
func (f *unitFiles) holdersFirst(pack jobs.Digest) []peer.Member {
	members := f.worker.o.Pool.Members()
	self := f.worker.o.Author.ID
	holders := peer.Holders(pack, members, peer.Copies)
	isHolder := func(m peer.Member) bool {
		return slices.ContainsFunc(holders, func(h peer.Member) bool { return h.ID == m.ID })
	}
	var first, others []peer.Member
	for _, m := range peer.Sources(self, pack, members) {
		if isHolder(m) {
			first = append(first, m)
		} else {
			others = append(others, m)
		}
	}
	return append(first, others...)
}

// release is called after the unit has ended.
func (f *unitFiles) release() {
	for _, unpin := range f.unpins {
		unpin()
	}
	for _, path := range f.scratch {
		if err := durable.RetryWhileOpen(func() error { return os.Remove(path) }); err != nil {
			f.worker.log.Warn("cannot delete a unit's input; the next start of the agent will", "job", f.job.ID, "err", err)
		}
	}
}
