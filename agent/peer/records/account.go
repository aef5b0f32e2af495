package records

import (
	"slices"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records/internal/archive"
	"idlegrid/agent/peer/records/internal/stored"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

const (
	// timesOver is how often an author may speak of a unit in each attempt: once, and once more where a lease
	// or an answer was lost.
	timesOver = 2
	// spare is what every author may say on top of that, for jobs of few units.
	spare = 1024
	// spareLater is what it may say of a job in records of unknown types, in cancels and in seals: everybody keeps those.
	spareLater = 64
	// unitBytes is what a record may have for each unit that it speaks of, lineages aside: honest ones have about half.
	// After the first failures agents keep their texts short enough for that (package worker).
	unitBytes = 256
	// originBytes is what a lineage has for each of its checkpoints, at most.
	originBytes = 48
)

// account is whose records are counted together: what an agent says of a shard or, under the job's shard 0,
// what the submitter or an operator says of the job, each kind of word by itself: no number of rulings takes the place
// of a cancel. Every author has its own, so that the flood of one never takes the room of another's honest records.
type account struct {
	shard  uint32
	author jobs.KeyID
	kind   stored.Kind // zero: reports
}

// charge is a record's part of a quota.
type charge struct {
	account     account
	cost, limit uint64
}

// chargeTo sets which account a record of the job m counts for, how much it counts, and how much the account
// may hold. The measure is units spoken of, since that is what a ledger takes memory for, or bytes where a
// record has more of them than its units explain: fields that this version does not know are kept, too. A
// manifest is not charged: MaxJobs counts those.
func (a *accepted) chargeTo(m *manifest.Manifest) {
	a.submitter, a.account = m.Submitter, account{author: m.Submitter, kind: a.key.Kind()}
	a.cost, a.limit = 1, spare+timesOver*m.Units
	size := len(a.Envelope.Payload)
	switch p := a.payload.(type) {
	case *record.Report:
		a.account = account{shard: p.Shard, author: p.Author}
		t := ledger.TermsOf(a.job, m, p.Shard)
		a.cost, a.limit = 1, spare+timesOver*t.MostAttempts()*t.Units
		units := uint64(len(p.LostRuns))
		for _, l := range p.LostRuns {
			size -= len(l.Lineage) * originBytes
		}
		for i := range p.Bundles {
			units += uint64(len(p.Bundles[i].Units))
			for _, u := range p.Bundles[i].Units {
				size -= len(u.Lineage) * originBytes
			}
		}
		a.cost = max(a.cost, units) // one without units counts as one
	case *record.Ruling:
		a.cost += uint64(len(p.Units))
	case *record.Fetched:
		a.cost = uint64(len(p.Packs))
	case later:
		a.account.author, a.account.kind = a.Envelope.Signatures[0].Signer(), stored.KindLater
		a.limit = spareLater
	case *record.Cancel:
		a.account.author = a.Envelope.Signatures[0].Signer()
		a.limit = spareLater
	case *record.Control, *record.Stop:
		a.account.author, a.limit = a.Envelope.Signatures[0].Signer(), maxControls
	case *record.Seal:
		a.limit = spareLater
	}
	a.cost = max(a.cost, uint64(max(size, 0))/unitBytes)
}

// reserve counts a record that is about to be written, or refuses it for lack of room. The records that it displaces go after the write.
func (s *Store) reserve(a *accepted) error {
	if a.cost == 0 {
		return nil
	}
	if err := s.checkBystanderQuota(a); err != nil {
		return err
	}
	return s.withWholeJob(a.job, func(job *wholeJob) error {
		if job.quotas[a.account].taken(*a, s.o.Self)+a.cost > a.limit {
			return tooMuch(*a)
		}
		job.quotas.add(a.id, a.charge)
		a.reservedIn = job
		return nil
	})
}

// release undoes reserve for a record that was not written. Another caller may have left it to this one to displace records.
func (a accepted) release() (displaced []stored.Key, err error) {
	if a.reservedIn != nil {
		a.reservedIn.set.with(a.job, func(job *wholeJob) {
			a.reservedIn.quotas.remove(a.id, a.account)
			displaced, err = job.displace(a.account)
		})
	}
	return displaced, err
}

// tooMuch refuses a record permanently: an account gets no emptier while its job lives.
func tooMuch(a accepted) error {
	return jobs.Errorf(jobs.Denied, "%s says more of %s than its limit of %d units", a.account.author.Short(), a.key.Shard(), a.limit)
}

// checkBystanderQuota limits an author's reports in the shards that this peer neither stewards nor keeps to one shard's quota in
// all. A job may have hundreds of shards, and a peer that keeps one of them must not be made to keep them all.
func (s *Store) checkBystanderQuota(a *accepted) error {
	r, ok := a.payload.(*record.Report)
	if !ok || r.Author == s.o.Self || s.o.Reader {
		return nil
	}
	var here, elsewhere uint64
	err := s.withWholeJob(a.job, func(job *wholeJob) error {
		here, elsewhere = job.quotas.usedInShards(a.account, job.Manifest.Shards())
		return nil
	})
	if err != nil || elsewhere == 0 || here+elsewhere+a.cost <= a.limit {
		return err
	}
	shard := a.key.Shard()
	tally, err := s.Query().ShardTally(shard)
	if err != nil {
		return err
	}
	isSelf := func(m peer.Member) bool { return m.ID == s.o.Self }
	if archive.IsKeeper(tally.GetKeepers(), s.o.Self) || slices.ContainsFunc(peer.Stewards(shard, s.o.Members()), isSelf) {
		return nil
	}
	return jobs.Errorf(jobs.Exhausted, "%s has spoken of %d units of the job here, and %s has other stewards", r.Author.Short(), here+elsewhere, shard)
}
