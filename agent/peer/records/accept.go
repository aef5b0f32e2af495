package records

import (
	"cmp"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records/internal/stored"
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// maxSigners bounds signatures and chains on one record: a manifest has two of each.
const maxSigners = 4

// maxReceipts bounds the receipts with one report.
const maxReceipts = 8

// maxLater bounds the payload of a record of an unknown type, in bytes.
const maxLater = 16 << 10

// Record is what is stored and forwarded.
type Record struct {
	Envelope record.Envelope
	Receipts []record.Envelope // of a report: the holders' receipts for its pack
}

// WithChains is a record in transit, with the certificate chains of its signers if the receiver may lack them.
type WithChains struct {
	Record
	Chains [][][]byte
}

// Refusal says why a record was not kept.
type Refusal struct {
	ID     jobs.Digest
	Reason string
	Final  bool // offering it again will not help
}

func refusal(id jobs.Digest, err error) Refusal {
	return Refusal{ID: id, Reason: jobs.Outside(err), Final: final(err)}
}

// final reports whether an error can never become a yes.
func final(err error) bool {
	switch jobs.KindOf(err) {
	case jobs.Unavailable, jobs.Exhausted, jobs.NotFound, jobs.Internal:
		return false
	default:
		return true
	}
}

// payload is one of *manifest.Manifest, *record.Report, *record.Ruling, *record.Cancel, *record.Seal, *record.Fetched,
// *record.Control, *record.Stop, later.
type payload any

// later is a record of a type that this version does not know. It is kept and handed on byte for byte, within a bound
// of its own, and means nothing here.
type later struct{}

// accepted is a verified record.
type accepted struct {
	Record
	id         jobs.Digest
	job        jobs.JobID
	key        stored.Key
	payload    payload
	fresh      bool
	newAuthors map[jobs.KeyID]author

	// A manifest has none of these.
	charge
	submitter  jobs.KeyID // of the job
	reservedIn *wholeJob  // whose quota has the charge
}

func (a accepted) scope() Scope {
	if r, ok := a.payload.(*record.Report); ok {
		return Scope{Shard: jobs.ShardID{Job: a.job, Shard: r.Shard}, Reports: true}
	}
	return Scope{}
}

// decodePayload reads what the envelope says it is, without looking at signatures.
func decodePayload(r Record, id jobs.Digest) (accepted, error) {
	a := accepted{Record: r, id: id}
	var k stored.Kind
	var shard uint32
	var err error
	switch r.Envelope.Type {
	case record.TypeManifest:
		var m *manifest.Manifest
		m, err = manifest.Decode(r.Envelope.Payload)
		k, a.job, a.payload = stored.KindManifest, jobs.JobID(a.id), m
	case record.TypeReport:
		var p *record.Report
		if p, err = record.DecodeReport(r.Envelope.Payload); err == nil {
			k, a.job, a.payload, shard = stored.KindReport, p.Job, p, p.Shard
		}
	case record.TypeRuling:
		var p *record.Ruling
		if p, err = record.DecodeRuling(r.Envelope.Payload); err == nil {
			k, a.job, a.payload = stored.KindRuling, p.Job, p
		}
	case record.TypeCancel:
		var p *record.Cancel
		if p, err = record.DecodeCancel(r.Envelope.Payload); err == nil {
			k, a.job, a.payload = stored.KindCancel, p.Job, p
		}
	case record.TypeSeal:
		var p *record.Seal
		if p, err = record.DecodeSeal(r.Envelope.Payload); err == nil {
			k, a.job, a.payload = stored.KindSeal, p.Job, p
		}
	case record.TypeFetched:
		var p *record.Fetched
		if p, err = record.DecodeFetched(r.Envelope.Payload); err == nil {
			k, a.job, a.payload = stored.KindFetched, p.Job, p
		}
	case record.TypeControl:
		var p *record.Control
		if p, err = record.DecodeControl(r.Envelope.Payload); err == nil {
			k, a.job, a.payload = stored.KindControl, p.Job, p
		}
	case record.TypeStop:
		var p *record.Stop
		if p, err = record.DecodeStop(r.Envelope.Payload); err == nil {
			k, a.job, a.payload = stored.KindStop, p.Job, p
		}
	case record.TypeReceipt, record.TypeCheckpoint:
		err = jobs.Errorf(jobs.Invalid, "%s cannot be stored as a record", r.Envelope.Type)
	default:
		if len(r.Envelope.Payload) > maxLater {
			err = jobs.Errorf(jobs.Unsupported, "record of %d bytes, of type %.80q, which this version does not know: it keeps such of %d bytes at most",
				len(r.Envelope.Payload), r.Envelope.Type, maxLater)
			break
		}
		k, a.payload = stored.KindLater, later{}
		a.job, err = record.JobOf(r.Envelope.Payload)
	}
	a.key = stored.KeyOf(a.job, k, shard, a.id)
	return a, err
}

// decodeOffer checks an offer's bounds and chains, but not its signatures.
func (s *Store) decodeOffer(o WithChains) (accepted, error) {
	if len(o.Envelope.Signatures) > maxSigners || len(o.Chains) > maxSigners || len(o.Receipts) > maxReceipts {
		return accepted{}, jobs.Errorf(jobs.Invalid, "record with %d signatures, %d chains, %d receipts is over the bounds",
			len(o.Envelope.Signatures), len(o.Chains), len(o.Receipts))
	}
	for _, r := range o.Receipts {
		if len(r.Payload) > record.MaxReceipt {
			return accepted{}, jobs.Errorf(jobs.Invalid, "receipt of %d bytes, expected at most %d", len(r.Payload), record.MaxReceipt)
		}
	}
	a, err := decodePayload(o.Record, o.Envelope.ID())
	if err != nil {
		return accepted{}, err
	}
	if err := s.learnChains(&a, o.Chains); err != nil {
		return accepted{}, err
	}
	if _, isReport := a.payload.(*record.Report); !isReport {
		a.Receipts = nil // nobody looks at them, and they count for no account
	}
	return a, nil
}

// verify checks the signatures and the content of a decoded offer, whichever peer has brought it.
func (s *Store) verify(a *accepted, now time.Time) error {
	if m, ok := a.payload.(*manifest.Manifest); ok {
		return cmp.Or(s.verifyManifest(a, m, now), s.checkRoomForJob())
	}
	job, err := s.live(a.job, now)
	if err != nil {
		return err
	}
	if r, ok := a.payload.(*record.Report); ok {
		return s.verifyReport(a, r, job, now)
	}
	return s.verifyStatement(a, job.Job)
}

// learnChains verifies the offered chains that are not known yet. Most are: every record brings its author's,
// and to verify one takes twice as long as to verify the record.
func (s *Store) learnChains(a *accepted, chains [][][]byte) error {
	a.newAuthors = map[jobs.KeyID]author{}
	for _, chain := range chains {
		if s.authors.hasChain(a.Envelope, chain) {
			continue
		}
		who, err := verifyChain(chain, s.o.Root)
		if err != nil {
			return err
		}
		if _, known := s.authors.get(who.ID); !known {
			a.newAuthors[who.ID] = who
		}
	}
	return nil
}

// signer checks the signature by id and returns who that is. A record whose signer's chain is not here may
// be offered again with it.
func (s *Store) signer(a *accepted, id jobs.KeyID) (author, error) {
	if err := a.Envelope.Verify(id); err != nil {
		return author{}, err
	}
	if who, ok := a.newAuthors[id]; ok {
		return who, nil
	}
	who, ok := s.authors.get(id)
	if !ok {
		return author{}, jobs.Errorf(jobs.NotFound, "no certificate of signer %s is known here", id.Short())
	}
	return who, nil
}

func (s *Store) verifyManifest(a *accepted, m *manifest.Manifest, now time.Time) error {
	if pastTime(m, now) {
		return jobs.Errorf(jobs.Expired, "job %s expired on %s", a.job.Short(), m.Expires.Format(time.DateTime))
	}
	who, err := s.signer(a, m.Submitter)
	if err != nil {
		return err
	}
	if who.Role != peer.Submitter {
		return jobs.Errorf(jobs.Denied, "job %s is signed by the %s %s, expected a submitter", a.job.Short(), who.Role, who.ID.Short())
	}
	return s.verifyAdmission(a)
}

func (s *Store) checkRoomForJob() error {
	if live, _ := s.unarchived.count(); live >= MaxJobs && !s.o.Reader { // A reader archives nothing.
		return jobs.Errorf(jobs.Exhausted, "%d live jobs are known here, no room for more", live)
	}
	return nil
}

// verifyAdmission looks for the coordinator's countersignature.
func (s *Store) verifyAdmission(a *accepted) error {
	for _, sig := range a.Envelope.Signatures {
		who, err := s.signer(a, sig.Signer())
		if err != nil {
			return err
		}
		if who.Role == peer.Coordinator {
			return nil
		}
	}
	return jobs.Errorf(jobs.Denied, "job %s was not admitted by a coordinator", a.job.Short())
}

func (s *Store) verifyStatement(a *accepted, job Job) (err error) {
	switch p := a.payload.(type) {
	case later:
		err = s.verifyLater(a, job.Manifest)
	case *record.Cancel, *record.Control:
		err = s.verifyCancel(a, job.Manifest)
	case *record.Stop:
		if last := p.Units[len(p.Units)-1]; last >= job.Manifest.Units {
			return jobs.Errorf(jobs.Invalid, "stop of unit %d, the job has %d", last, job.Manifest.Units)
		}
		err = s.verifyCancel(a, job.Manifest)
	case *record.Ruling:
		if last := p.Units[len(p.Units)-1].Unit; last >= job.Manifest.Units {
			return jobs.Errorf(jobs.Invalid, "ruling on unit %d, the job has %d", last, job.Manifest.Units)
		}
		_, err = s.signer(a, job.Manifest.Submitter)
	default:
		_, err = s.signer(a, job.Manifest.Submitter)
	}
	if err != nil {
		return err
	}
	a.chargeTo(job.Manifest)
	return nil
}

// verifyLater checks that one who has to do with the job signed, and nobody else with them, as for a cancel. What
// they may say, a version that knows the type looks at.
func (s *Store) verifyLater(a *accepted, m *manifest.Manifest) error {
	who, err := s.onlySigner(a)
	if err != nil {
		return err
	}
	if who.Role == peer.Submitter && who.ID != m.Submitter {
		return jobs.Errorf(jobs.Denied, "record about job %s by the submitter %s, who is not its own", a.job.Short(), who.ID.Short())
	}
	return nil
}

// onlySigner returns who alone signed a record.
func (s *Store) onlySigner(a *accepted) (author, error) {
	if n := len(a.Envelope.Signatures); n != 1 {
		return author{}, jobs.Errorf(jobs.Invalid, "%s with %d signatures, expected one", a.Envelope.Type, n)
	}
	return s.signer(a, a.Envelope.Signatures[0].Signer())
}

// verifyCancel checks that the job's submitter or an operator signed, and nobody else with them: whose account
// the record counts for must not depend on what somebody added.
func (s *Store) verifyCancel(a *accepted, m *manifest.Manifest) error {
	who, err := s.onlySigner(a)
	if err != nil {
		return err
	}
	if who.ID != m.Submitter && who.Role != peer.Operator {
		return jobs.Errorf(jobs.Denied, "cancel of job %s by the %s %s, expected its submitter or an operator",
			a.job.Short(), who.Role, who.ID.Short())
	}
	if isLate(s.Revoked(), who.ID, m) {
		return jobs.Errorf(jobs.Denied, "cancel of job %s by %s, who was revoked before there was the job", a.job.Short(), who.ID.Short())
	}
	return nil
}

// live returns a job that may get records.
func (s *Store) live(id jobs.JobID, now time.Time) (*summary, error) {
	switch job, err := s.Query().summary(id); {
	case err != nil:
		return nil, err
	case job == nil:
		return nil, errNoJob(id)
	case pastTime(job.Manifest, now):
		return nil, jobs.Errorf(jobs.Expired, "job %s has expired", id.Short())
	default:
		return job, nil
	}
}

func (s *Store) verifyReport(a *accepted, r *record.Report, job *summary, now time.Time) error {
	who, err := s.signer(a, r.Author)
	if err != nil {
		return err
	}
	if who.Role != peer.Agent {
		return jobs.Errorf(jobs.Denied, "report by the %s %s, expected an agent", who.Role, who.ID.Short())
	}
	if group := job.Manifest.Group; !group.Admits(who.ID) {
		return jobs.Errorf(jobs.Denied, "report by agent %s, which is not in group %s", who.ID.Short(), group.Name)
	}
	if err := unitsExist(job.Manifest, r); err != nil {
		return err
	}
	a.chargeTo(job.Manifest)
	switch {
	case r.Author == s.o.Self || s.o.Reader:
		return nil
	case job.over():
		a.Receipts = nil // Holders take no more packs of a job that is cancelled or sealed, and no reader needs them.
		return nil
	case r.Pack.IsZero():
		a.Receipts = nil
		return job.verifyStops(r)
	}
	return cmp.Or(job.verifyStops(r), s.verifyReceipts(a, r, now))
}

// unitsExist checks that the report speaks of this job's shard only.
func unitsExist(m *manifest.Manifest, r *record.Report) error {
	if r.Shard >= m.Shards() {
		return jobs.Errorf(jobs.Invalid, "report of shard %d, the job has %d", r.Shard, m.Shards())
	}
	firstBundle, bundles := m.ShardRange(r.Shard)
	for _, b := range r.Bundles {
		if b.Bundle < firstBundle || b.Bundle >= firstBundle+bundles {
			return jobs.Errorf(jobs.Invalid, "report of bundle %d, which is not in shard %d", b.Bundle, r.Shard)
		}
		first, n := m.BundleUnits(b.Bundle)
		for _, u := range b.Units {
			if u.Unit < first || u.Unit >= first+n {
				return jobs.Errorf(jobs.Invalid, "report of unit %d, which is not in bundle %d", u.Unit, b.Bundle)
			}
		}
	}
	first, end := firstBundle*uint64(m.Bundle), (firstBundle+bundles)*uint64(m.Bundle)
	for _, l := range r.LostRuns {
		if l.Unit < first || l.Unit >= min(end, m.Units) {
			return jobs.Errorf(jobs.Invalid, "report of a run of unit %d, which is not in shard %d", l.Unit, r.Shard)
		}
	}
	return nil
}

func recordToProto(r Record, chains [][][]byte) *gridv1.Record {
	p := stored.Record(r).ToProto()
	for _, c := range chains {
		p.Chains = append(p.Chains, &gridv1.Chain{Certificates: c})
	}
	return p
}

func offerFromProto(p *gridv1.Record) (WithChains, error) {
	if len(p.GetReceipts()) > maxReceipts || len(p.GetChains()) > maxSigners {
		return WithChains{}, jobs.Errorf(jobs.Invalid, "record with %d receipts and %d chains is over the bounds", len(p.GetReceipts()), len(p.GetChains()))
	}
	r, err := stored.FromProto(p)
	if err != nil {
		return WithChains{}, err
	}
	return WithChains{Record: Record(r), Chains: lists.Map(p.GetChains(), (*gridv1.Chain).GetCertificates)}, nil
}
