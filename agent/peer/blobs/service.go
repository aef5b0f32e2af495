package blobs

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/metadata"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/failpoint"
	"idlegrid/agent/peer/identity"
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// MaxHave is how many digests one Have may ask for.
	MaxHave = 1000
	// MaxRelease is how many units one Release may name.
	MaxRelease = 1000
	// maxKeep is how many blobs the author of a checkpoint may need beside the one it puts, which bounds how many
	// it has here of a unit: two checkpoints have four, and three while one takes another's place.
	maxKeep = 8
	// maxReread is how large a blob may be that is read again when it comes once more: on a busy disk that takes as long as
	// the sender waits for. Larger ones are taken to be as they were; they are read once a week.
	maxReread = 16 << 20
	// trustedForSending is how long a verified blob is sent without checking it again. The receiver verifies it in any case.
	trustedForSending = time.Minute
)

// Policy says who may do what with a job's blobs. Its errors go to the caller as they are. It is asked with
// callers whose role may use the method at all, and before any byte moves.
type Policy interface {
	// MayRead allows the caller to see which blobs of the job are here, and their bytes.
	MayRead(caller identity.Caller, job jobs.JobID) error
	// MayWrite allows the caller to store b as the claim says; it also holds the job's and the peer's limits.
	MayWrite(caller identity.Caller, c Claim, b jobs.Blob) error
}

// ReadObserver is an optional extension of Policy.
type ReadObserver interface {
	// Reading is called when a caller starts to download a whole blob, and done with the result.
	Reading(caller identity.Caller, job jobs.JobID, d jobs.Digest) (done func(error))
}

// ServiceOptions are what a Service needs; Throttle, Fetch and Fetcher are optional.
type ServiceOptions struct {
	Store    Store
	Policy   Policy
	Key      ed25519.PrivateKey // signs receipts
	Throttle *Throttle          // of what travels; nil: no bound
	// Allow returns who calls, or refuses a caller whose role may not use the method (rpc.Allow).
	Allow func(ctx context.Context, method string) (identity.Caller, error)
	// Fetch stores a blob that another agent has; see Client.Forward.
	Fetch func(ctx context.Context, c Claim, b jobs.Blob, source jobs.AgentID) error
	// Fetcher is the client that Fetch uses. Progress reports its downloads, and Announce uses its tracker.
	Fetcher *Client
}

// Service is the server's side of the Blobs protocol.
type Service struct {
	gridv1.UnimplementedBlobsServer
	o     ServiceOptions
	limit limiter
	links links
	puts  sync.Map // from the putKey of a running Put to its *runningPut
}

type runningPut struct {
	meter       *meter
	isForwarded bool
}

type putKey struct {
	caller jobs.KeyID
	digest jobs.Digest
}

// NewService returns a service on a store, which the caller closes after the server has stopped.
func NewService(o ServiceOptions) *Service { return &Service{o: o} }

// Get streams a blob that is kept for the job, or is arriving for it. It checks the blob, unless it has just verified it or
// resumes far into it: bytes that have changed on the disk end in an error of kind Corrupt, and the blob is gone from the store.
func (s *Service) Get(req *gridv1.GetRequest, stream gridv1.Blobs_GetServer) error {
	caller, err := s.o.Allow(stream.Context(), gridv1.Blobs_Get_FullMethodName)
	if err != nil {
		return err
	}
	job, err := jobs.JobIDFromBytes(req.GetJob())
	if err != nil {
		return jobs.Errorf(jobs.Invalid, "get blob: job: %w", err)
	}
	d, err := jobs.DigestFromBytes(req.GetDigest())
	if err != nil {
		return jobs.Errorf(jobs.Invalid, "get blob: %w", err)
	}
	if err := s.o.Policy.MayRead(caller, job); err != nil {
		return err
	}
	if req.GetWait() {
		if err := s.awaitDownload(arrivalKey{job, d}, req.GetResume()); err != nil {
			return err
		}
	}
	open := func(context.Context) (io.ReadCloser, int64, error) { return s.o.Store.Open(d) }
	if !s.o.Store.Holds(job, d) {
		arriving := arrivalIn(s.o.Store, job, d)
		if arriving == nil || !arriving.isAheadOf(req.GetResume()) {
			return notHere(d)
		}
		open = arriving.open
	}
	leave, err := s.limit.enter(caller.ID, s.o.Throttle.places())
	if err != nil {
		return err
	}
	defer leave()
	out := outgoing{ctx: stream.Context(), resume: req.GetResume(), to: s.links.to(caller.ID).receiverOfGet(req, stream)}
	if req.GetRange() != nil {
		return s.sendRange(d, req, out)
	}
	done := func(error) {}
	if observer, ok := s.o.Policy.(ReadObserver); ok {
		done = observer.Reading(caller, job, d)
	}
	err = s.send(caller.ID, d, open, out)
	done(err)
	return err
}

// opener returns a blob's bytes and their number.
type opener func(context.Context) (io.ReadCloser, int64, error)

// outgoing is the reply to a Get.
type outgoing struct {
	ctx    context.Context // of the stream
	resume int64           // bytes that the reader has already
	to     receiver
}

// send streams a blob.
func (s *Service) send(caller jobs.KeyID, d jobs.Digest, open opener, out outgoing) error {
	r, size, err := open(out.ctx)
	if err != nil {
		return err
	}
	leave, err := s.limit.read(caller, jobs.Blob{Digest: d, Size: size})
	if err != nil {
		return errors.Join(err, r.Close())
	}
	defer leave()
	// Reading a long start of the blob would keep the reader waiting.
	var check *checker
	if out.resume <= maxReread && !isRecentlyVerified(s.o.Store, d, trustedForSending) {
		check = damageChecker(s.o.Store, d)
	}
	err = s.stream(r, size, check, out)
	if cerr := r.Close(); err == nil {
		err = cerr
	}
	if err == nil && check != nil && !check.matches() || jobs.KindOf(err) == jobs.Corrupt {
		return s.o.Store.Verify(context.WithoutCancel(out.ctx), d) // reads it again, and deletes it if the disk was at fault
	}
	return err
}

// stream sends the size bytes of r, except those that the reader has. It writes all of them to check, unless that is nil.
func (s *Service) stream(r io.Reader, size int64, check *checker, out outgoing) error {
	resume := out.resume
	if resume < 0 || resume > 0 && resume >= size {
		return jobs.Errorf(jobs.Invalid, "cannot resume at offset %d of %d bytes", resume, size)
	}
	if check != nil {
		r = io.TeeReader(r, check)
	}
	if err := skipTo(r, resume); errors.Is(err, io.EOF) {
		return jobs.Errorf(jobs.Corrupt, "the blob ends before its %d bytes", size)
	} else if err != nil {
		return err
	}
	return sendChunks(newPace(out.ctx, s.o.Throttle), r, size-resume, out.to)
}

// Have tells which blobs are kept for the job, and stay.
func (s *Service) Have(ctx context.Context, req *gridv1.HaveRequest) (*gridv1.HaveReply, error) {
	caller, err := s.o.Allow(ctx, gridv1.Blobs_Have_FullMethodName)
	if err != nil {
		return nil, err
	}
	if len(req.GetDigests()) > MaxHave {
		return nil, jobs.Errorf(jobs.Invalid, "have: %d digests, expected at most %d", len(req.GetDigests()), MaxHave)
	}
	job, err := jobs.JobIDFromBytes(req.GetJob())
	if err != nil {
		return nil, jobs.Errorf(jobs.Invalid, "have: job: %w", err)
	}
	if err := s.o.Policy.MayRead(caller, job); err != nil {
		return nil, err
	}
	digests := make([]jobs.Digest, len(req.GetDigests()))
	for i, raw := range req.GetDigests() {
		if digests[i], err = jobs.DigestFromBytes(raw); err != nil {
			return nil, jobs.Errorf(jobs.Invalid, "have: entry %d: %w", i, err)
		}
	}
	if req.GetReuse() {
		if err := s.reuseAll(caller, job, digests); err != nil {
			return nil, err
		}
	}
	have := make([]bool, len(digests))
	for i, d := range digests {
		have[i] = s.o.Store.Vouches(job, d)
	}
	return &gridv1.HaveReply{Have: have}, nil
}

// Put stores a blob and answers with a receipt once the bytes are durable and verified. Those of a blob that is kept for the
// job already need not come; a small one is read again instead.
func (s *Service) Put(stream gridv1.Blobs_PutServer) error {
	caller, err := s.o.Allow(stream.Context(), gridv1.Blobs_Put_FullMethodName)
	if err != nil {
		return err
	}
	in := &incoming{pace: newPace(stream.Context(), s.o.Throttle), next: func(buffer []byte) (chunk, error) { return receiveChunk(stream, buffer) }}
	h, err := readHeader(in.pace, stream, caller.ID)
	if err != nil {
		return err
	}
	if err := s.o.Policy.MayWrite(caller, h.claim, h.blob); err != nil {
		return err
	}
	if caller.Role == peer.Agent {
		h.claim.Author = caller.ID
	}
	end, err := s.beginPut(caller, h, in.pace.meter)
	if err != nil {
		return err
	}
	defer end()
	if err := stream.SendHeader(metadata.Pairs(compressionHeader, s.o.Throttle.wantedCompression().String())); err != nil {
		return err
	}
	if err := s.store(stream.Context(), h, in); err != nil {
		return err
	}
	failpoint.Hit("blob.receipt")
	receipt := makeReceipt(s.o.Key, h.claim.Job, h.blob)
	return stream.SendAndClose(&gridv1.PutReply{Receipt: receipt.ToProto()})
}

// beginPut takes a transfer place, and lets Progress report the Put until end is called. A forwarded Put takes no place: peers
// that fetch from each other would otherwise use up the places that their downloads need.
func (s *Service) beginPut(caller identity.Caller, h header, m *meter) (end func(), err error) {
	leave := func() {}
	if !h.isForwarded() {
		leave, err = s.limit.enter(caller.ID, s.o.Throttle.places())
	} else if caller.Role != peer.Coordinator || h.claim.Kind != Input {
		err = jobs.Errorf(jobs.Denied, "only the coordinator may name the source of a blob, and only of an input")
	}
	if err != nil {
		return nil, err
	}
	key, put := putKey{caller.ID, h.blob.Digest}, &runningPut{m, h.isForwarded()}
	s.puts.Store(key, put)
	return func() {
		s.puts.CompareAndDelete(key, put)
		leave()
	}, nil
}

// Progress reports how much of the caller's running Put of a blob has arrived.
func (s *Service) Progress(ctx context.Context, req *gridv1.PutProgressRequest) (*gridv1.PutProgressReply, error) {
	caller, err := s.o.Allow(ctx, gridv1.Blobs_Progress_FullMethodName)
	if err != nil {
		return nil, err
	}
	d, err := jobs.DigestFromBytes(req.GetDigest())
	if err != nil {
		return nil, jobs.Errorf(jobs.Invalid, "progress: %w", err)
	}
	value, _ := s.puts.Load(putKey{caller.ID, d})
	put, isRunning := value.(*runningPut)
	if !isRunning {
		return &gridv1.PutProgressReply{}, nil
	}
	m := put.meter
	if put.isForwarded && s.o.Fetcher != nil {
		value, _ = s.o.Fetcher.downloads.Load(d) // It may be a download for a unit, for which the Put's own fetch waits.
		if download, ok := value.(*meter); ok {
			m = download
		}
	}
	return &gridv1.PutProgressReply{Received: m.received.Load()}, nil
}

func (s *Service) store(ctx context.Context, h header, r io.Reader) error {
	if h.blob.Size <= maxReread && s.o.Store.Holds(h.claim.Job, h.blob.Digest) {
		// Where it has rotted, or cannot be read, Put below asks for its bytes.
		_ = s.o.Store.Verify(ctx, h.blob.Digest)
	}
	if s.reuse(ctx, h) {
		return nil
	}
	if h.isForwarded() {
		return s.fetchForPut(ctx, h)
	}
	if err := s.o.Store.Put(h.claim, h.blob, r); err != nil || h.claim.Kind != Checkpoint {
		return err
	}
	if ctx.Err() != nil { // The author has given up, and may have stored a newer checkpoint here since.
		return context.Cause(ctx)
	}
	return supersede(s.o.Store, h.claim, append(h.keep, h.blob.Digest))
}

// Release drops the caller's checkpoints of units that are done.
func (s *Service) Release(ctx context.Context, req *gridv1.ReleaseRequest) (*gridv1.ReleaseReply, error) {
	caller, err := s.o.Allow(ctx, gridv1.Blobs_Release_FullMethodName)
	if err != nil {
		return nil, err
	}
	if len(req.GetUnits()) > MaxRelease {
		return nil, jobs.Errorf(jobs.Invalid, "release: %d units, expected at most %d", len(req.GetUnits()), MaxRelease)
	}
	job, err := jobs.JobIDFromBytes(req.GetJob())
	if err != nil {
		return nil, jobs.Errorf(jobs.Invalid, "release: job: %w", err)
	}
	return &gridv1.ReleaseReply{}, release(s.o.Store, job, caller.ID, req.GetUnits())
}

// release removes an author's checkpoints of units.
func release(s Store, job jobs.JobID, author jobs.AgentID, units []uint64) error {
	return s.Drop(func(_ jobs.Digest, c Claim) bool {
		return c.Kind == Checkpoint && c.Job == job && c.Author == author && slices.Contains(units, c.Unit)
	})
}

// header is the first message of a Put.
type header struct {
	claim Claim
	blob  jobs.Blob
	keep  []jobs.Digest // of a checkpoint: what its author needs besides
	// source, unless zero, is the agent from which the receiver fetches the bytes.
	source jobs.AgentID
}

func (h header) isForwarded() bool { return !h.source.IsZero() }

func (h header) toProto() *gridv1.PutHeader {
	p := &gridv1.PutHeader{Job: h.claim.Job[:], Blob: record.BlobToProto(h.blob), Kind: gridv1.BlobKind(h.claim.Kind), Unit: h.claim.Unit}
	p.Keep = jobs.IDsToProto(h.keep)
	if h.isForwarded() {
		p.Source = h.source[:]
	}
	return p
}

// headerFromProto reads what the author sent.
func headerFromProto(p *gridv1.PutHeader, author jobs.KeyID) (header, error) {
	var h header
	var err error
	if h.claim.Job, err = jobs.JobIDFromBytes(p.GetJob()); err != nil {
		return header{}, fmt.Errorf("job: %w", err)
	}
	if h.blob, err = record.BlobFromProto(p.GetBlob()); err == nil {
		err = checkName(h.claim.Job, h.blob)
	}
	if err != nil {
		return header{}, err
	}
	switch p.GetKind() {
	case gridv1.BlobKind_BLOB_KIND_UNSPECIFIED:
	case gridv1.BlobKind_BLOB_KIND_PACK:
		h.claim.Kind = Pack
	case gridv1.BlobKind_BLOB_KIND_CHECKPOINT:
		h.claim.Kind, h.claim.Author, h.claim.Unit = Checkpoint, author, p.GetUnit()
	default:
		return header{}, jobs.Errorf(jobs.Invalid, "unknown kind %d", p.GetKind())
	}
	if len(p.GetSource()) > 0 {
		if h.source, err = jobs.KeyIDFromBytes(p.GetSource()); err != nil {
			return header{}, fmt.Errorf("source: %w", err)
		}
	}
	if n := len(p.GetKeep()); n > maxKeep {
		return header{}, jobs.Errorf(jobs.Invalid, "%d blobs to keep, expected at most %d", n, maxKeep)
	}
	if h.keep, err = lists.TryMap(p.GetKeep(), jobs.DigestFromBytes); err != nil {
		return header{}, fmt.Errorf("to keep: %w", err)
	}
	return h, nil
}

// readHeader reads the first message of a Put.
func readHeader(p *pace, stream gridv1.Blobs_PutServer, author jobs.KeyID) (header, error) {
	m, err := awaitStep(p, stream.Recv)
	if errors.Is(err, io.EOF) {
		return header{}, jobs.Errorf(jobs.Invalid, "put blob: no header")
	}
	if err != nil {
		return header{}, err
	}
	if m.GetHeader() == nil || len(m.GetData()) > 0 || len(m.GetZstd()) > 0 {
		return header{}, jobs.Errorf(jobs.Invalid, "put blob: the first message must be the header alone")
	}
	h, err := headerFromProto(m.GetHeader(), author)
	if err != nil {
		return header{}, jobs.Errorf(jobs.Invalid, "put blob: %w", err)
	}
	return h, nil
}

// receiveChunk receives a chunk, which the codec of package rpc puts into buffer.
func receiveChunk(stream gridv1.Blobs_PutServer, buffer []byte) (chunk, error) {
	m := &gridv1.PutRequest{Data: buffer}
	if err := stream.RecvMsg(m); err != nil {
		return chunk{}, err
	}
	if m.GetHeader() != nil {
		return chunk{}, jobs.Errorf(jobs.Invalid, "put blob: a second header")
	}
	return chunk{data: m.GetData(), zstd: m.GetZstd()}, nil
}

// makeReceipt signs that the key's owner keeps the blob for the job.
func makeReceipt(key ed25519.PrivateKey, job jobs.JobID, b jobs.Blob) record.Envelope {
	holder := identity.KeyIDOf(key.Public().(ed25519.PublicKey)) // an ed25519.PrivateKey has no other
	r := record.Receipt{Holder: holder, Blob: b, Job: job}
	return record.Sign(record.TypeReceipt, r.Encode(), key)
}
