package records

import (
	"slices"

	"idlegrid/jobs"
)

// room is what an account has of its limit. Of an author who says more than that, the records with the lowest IDs stay.
// So peers that were told different things by one who floods agree once they have compared, and then have nothing more
// to tell each other. Nobody who is honest comes near the limit.
type room struct {
	used    uint64
	limit   uint64
	records []charged // sorted by ID
}

// charged is a record in an account.
type charged struct {
	id   jobs.Digest
	cost uint64
}

func (r *room) find(id jobs.Digest) (int, bool) {
	return slices.BinarySearchFunc(r.records, id, func(c charged, id jobs.Digest) int { return c.id.Compare(id) })
}

// taken returns how much of the limit a new record cannot have: what goes before it, or all that is used where nothing
// gives way, since it is the peer's own.
func (r *room) taken(a accepted, self jobs.AgentID) (sum uint64) {
	switch {
	case r == nil:
		return 0
	case r.used+a.cost <= a.limit, a.account.author == self:
		return r.used
	}
	i, _ := r.find(a.id)
	for _, c := range r.records[:i] {
		sum += c.cost
	}
	return sum
}

// quotas is the accounts of one job that have records.
type quotas map[account]*room

func (q quotas) add(id jobs.Digest, c charge) {
	if c.cost == 0 {
		return
	}
	if q[c.account] == nil {
		q[c.account] = &room{limit: c.limit}
	}
	r := q[c.account]
	i, _ := r.find(id)
	r.records, r.used = slices.Insert(r.records, i, charged{id, c.cost}), r.used+c.cost
}

func (q quotas) remove(id jobs.Digest, from account) {
	r := q[from]
	if r == nil {
		return
	}
	if i, ok := r.find(id); ok {
		r.used -= r.records[i].cost
		r.records = slices.Delete(r.records, i, i+1)
	}
	if r.used == 0 {
		delete(q, from)
	}
}

// usedInShards returns how much an account of reports has used, and how much its author has used in the job's other shards.
func (q quotas) usedInShards(of account, shards uint32) (here, elsewhere uint64) {
	for n := range shards {
		switch r := q[account{shard: n, author: of.author}]; {
		case r == nil:
		case n == of.shard:
			here = r.used
		default:
			elsewhere += r.used
		}
	}
	return here, elsewhere
}
