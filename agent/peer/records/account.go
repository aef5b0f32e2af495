package records

import (
	"idlegrid/agent/peer"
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
	shard  jobs.ShardID
	author jobs.KeyID
	kind   kind // zero: reports
}

// charge sets which account a record of the job m counts for, how much it counts, and how much the account
// may hold. The measure is units spoken of, since that is what a ledger takes memory for, or bytes where a
// record has more of them than its units explain: fields that this version does not know are kept, too. A
// manifest is not charged: MaxJobs counts those.
func (a *accepted) charge(m *manifest.Manifest) {
	a.account = account{shard: jobs.ShardID{Job: a.job}, author: m.Submitter, kind: kind(a.key[32])}
	a.cost, a.limit = 1, spare+timesOver*m.Units
	size := len(a.Envelope.Payload)
	switch p := a.payload.(type) {
	case *record.Report:
		a.account = account{shard: a.scope().Shard, author: p.Author}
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
		a.account.author, a.account.kind = a.Envelope.Signatures[0].Signer(), kindLater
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

// reserve counts a record that is about to be kept, or refuses it for want of room. What it takes the room of goes when
// it is kept, see displace; this peer's own reports are its journal, and stay.
func (s *Store) reserve(a accepted) error {
	if err := s.roomOfBystander(a); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.used[a.account]; a.cost > 0 && r.taken(a, s.o.Self)+a.cost > a.limit {
		return tooMuch(a)
	}
	s.count(a)
	return nil
}

// tooMuch refuses a record for good: an account gets no emptier while its job lives.
func tooMuch(a accepted) error {
	return jobs.Errorf(jobs.Denied, "%s says more of %s than its limit of %d units", a.account.author.Short(), a.account.shard, a.limit)
}

// roomOfBystander refuses a report of a shard that this peer neither stewards nor worked for, where it has of its
// author all that one shard may have already: a job may have hundreds of shards, and whoever keeps one of them must
// not be made to keep them all.
func (s *Store) roomOfBystander(a accepted) error {
	r, ok := a.payload.(*record.Report)
	if !ok || r.Author == s.o.Self || s.o.Reader {
		return nil
	}
	s.mu.Lock()
	used, here := s.usedOfJob[a.account.ofJob()], s.used[a.account]
	s.mu.Unlock()
	if used+a.cost <= a.limit || here != nil && here.used == used { // nothing of other shards
		return nil
	}
	shard, members := a.account.shard, s.o.Members()
	for _, m := range append(peer.Stewards(shard, members), Keepers(s.ShardTally(shard).GetKeepers(), members)...) {
		if m.ID == s.o.Self {
			return nil
		}
	}
	return jobs.Errorf(jobs.Exhausted, "%s has spoken of %d units of the job here, and %s has other stewards",
		r.Author.Short(), used, a.account.shard)
}

// ofJob is the account of the same author for all shards of the job.
func (a account) ofJob() account {
	a.shard.Shard = 0
	return a
}

// count adds a record to its account; the caller holds the lock or is alone.
func (s *Store) count(a accepted) {
	if a.cost == 0 {
		return
	}
	if s.used[a.account] == nil {
		s.used[a.account] = &room{limit: a.limit}
	}
	s.used[a.account].add(charged{a.id, a.cost})
	s.usedOfJob[a.account.ofJob()] += a.cost
}

// release takes a record out of its account again; the caller holds the lock.
func (s *Store) release(a accepted) {
	r := s.used[a.account]
	if r == nil {
		return
	}
	r.remove(a.id)
	if r.used == 0 {
		delete(s.used, a.account)
	}
	of := a.account.ofJob()
	s.usedOfJob[of] -= min(a.cost, s.usedOfJob[of])
	if s.usedOfJob[of] == 0 {
		delete(s.usedOfJob, of)
	}
}
