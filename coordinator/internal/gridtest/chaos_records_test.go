package gridtest_test

import (
	"bytes"
	"slices"
	"time"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/encoding/protowire"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// keptPast is how long records outlive the expiry of their job (I9).
	keptPast = 72 * time.Hour
	// forgetTime is how long a peer takes to delete them that was off until then: it confirms its clock in 25 hours, and
	// sweeps every ten minutes.
	forgetTime = 25*time.Hour + 20*time.Minute
)

// laterVersion gives the stewards of a job that runs what a peer of a later version would: a word of its submitter, of which
// they know neither the type nor the last field.
func (c *chaos) laterVersion() (end func(), lasts time.Duration, ok bool) {
	w, stewards, ok := c.target()
	if !ok || c.expiresSoon(w) || slices.ContainsFunc(stewards, func(m *gridtest.Machine) bool { return !c.knows(m, w) }) {
		return nil, 0, false
	}
	payload := (&record.Cancel{Job: w.ID}).Encode() // each record names its job first
	payload = protowire.AppendString(protowire.AppendTag(payload, 15, protowire.BytesType), "for those who can read it")
	said := record.Sign("application/vnd.idlegrid.later.v9", payload, w.By.Identity.Key)
	for _, m := range stewards {
		m.Give(records.WithChains{Record: records.Record{Envelope: said}, Chains: [][][]byte{w.By.Identity.Chain}})
	}
	c.said = append(c.said, said)
	return func() {}, 0, true
}

// checkSaid looks that beside manifests and rulings every peer has what submitters said, byte for byte, and nothing else:
// one seal of a job (I4), and what its version does not know (I22). Records of jobs that expire meanwhile may be gone.
func (c *chaos) checkSaid() {
	for _, m := range append(c.On(), c.Coordinator) {
		missing := slices.Clone(c.said)
		for _, o := range c.common(m) {
			e := o.Envelope
			if e.Type == record.TypeManifest || e.Type == record.TypeRuling {
				continue
			}
			i := slices.IndexFunc(missing, func(said record.Envelope) bool { return bytes.Equal(said.Encode(), e.Encode()) })
			if i < 0 {
				c.t.Errorf("I4, I22: %s has a record of type %s that nobody said so", m.IP, e.Type)
				continue
			}
			missing = slices.Delete(missing, i, i+1)
		}
		for _, e := range missing {
			job, _ := record.JobOf(e.Payload)
			if !slices.ContainsFunc(c.jobs, func(w *work) bool { return w.ID == job && c.expiresSoon(w) }) {
				c.t.Errorf("I4, I22: %s lacks a record of type %s of job %s", m.IP, e.Type, job.Short())
			}
		}
	}
}

// common returns what a machine has of the records that all peers keep.
func (c *chaos) common(m *gridtest.Machine) (all []records.WithChains) {
	for _, id := range testenv.Must(m.Node().Store.Query().IDs(records.Scope{})) {
		o, err := m.Node().Store.Get(id)
		if err != nil {
			c.t.Fatalf("%s: %v", m.IP, err)
		}
		all = append(all, o)
	}
	return all
}

// checkRevoked revokes an agent whose results count. Soon they do nowhere, and their units are run again (I11).
func (c *chaos) checkRevoked() {
	counted := c.authors()
	m, ok := pick(c.Rand, slices.DeleteFunc(c.On(), func(m *gridtest.Machine) bool { return !counted[m.Node().ID()] }))
	if !ok {
		c.t.Fatal("I11: no agent has a result that counts")
	}
	id := m.Node().ID()
	revoke(c.Grid, &gridv1.RevokeRequest{Key: id.String()})
	m.Stop()
	c.Eventually(spreads, "I11: nothing counts of the revoked "+m.IP, func() bool { return !c.authors()[id] })
	c.finishWork()
	for _, w := range c.jobs {
		if !w.over() && !w.lied { // a liar's word is the only one again
			w.Complete()
		}
	}
}

// authors returns the agents whose outcome of a live job's unit is the accepted one for anybody who is on.
func (c *chaos) authors() map[jobs.AgentID]bool {
	out := map[jobs.AgentID]bool{}
	for _, w := range c.jobs {
		if w.over() {
			continue
		}
		for _, m := range c.On() {
			for _, u := range c.units(m, w) {
				if u.Status == ledger.Accepted {
					out[u.From.Author] = true
				}
			}
		}
	}
	return out
}

// checkForgotten closes the office until all jobs have long expired. Then the coordinator and a few agents come back, are
// offered the old records once more, and delete all that they had (I9).
func (c *chaos) checkForgotten() {
	old, back := c.common(c.Coordinator), c.On()
	for _, m := range append(c.On(), c.Coordinator) {
		m.Stop()
	}
	last := slices.MaxFunc(c.jobs, func(a, b *work) int { return a.Manifest.Expires.Compare(b.Manifest.Expires) })
	time.Sleep(time.Until(last.Manifest.Expires.Add(keptPast)))
	c.Rand.Shuffle(len(back), func(i, j int) { back[i], back[j] = back[j], back[i] })
	back = append(back[:3], c.Coordinator)
	for _, m := range back {
		m.Start()
		if c.onDisk(m) == 0 {
			c.t.Errorf("%s has no record left before it could compare its clock", m.IP)
		}
	}
	time.Sleep(forgetTime)
	for _, m := range back {
		if _, refused, err := m.Node().Store.Add(c.t.Context(), old, false); err != nil || len(refused) != len(old) {
			c.t.Errorf("I9: %s refuses %d of %d records of jobs that have expired: %v", m.IP, len(refused), len(old), err)
		}
		if n, left := c.onDisk(m), m.Node().Blobs.List(); n > 0 || len(left) > 0 {
			c.t.Errorf("I9: %s keeps %d records of jobs that have expired, and these blobs: %+v", m.IP, n, left)
		}
	}
}

// onDisk counts the records in a machine's file, also those that it shows to nobody.
func (c *chaos) onDisk(m *gridtest.Machine) (n int) {
	err := m.Node().Store.DB().View(func(tx *bbolt.Tx) error {
		n = tx.Bucket([]byte("records")).Stats().KeyN
		return nil
	})
	if err != nil {
		c.t.Fatal(err)
	}
	return n
}
