package records_test

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"
	"time"

	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

func (r *readable) tryListing(id *identity.Identity, scope *gridv1.Scope, l *gridv1.Listing) (ids []jobs.Digest, cursor []byte, err error) {
	stream, err := gridv1.NewRecordsClient(r.dial(id, r.to)).Pull(r.t.Context(), &gridv1.PullRequest{Scope: scope, Listing: l})
	for cursor = l.GetCursor(); err == nil; {
		var reply *gridv1.PullReply
		reply, err = stream.Recv()
		for _, raw := range reply.GetIds() {
			ids = append(ids, jobs.Digest(raw))
		}
		if reply.GetCursor() != nil {
			cursor = reply.GetCursor()
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return ids, cursor, err
}

func (r *readable) expectListed(subject string, id *identity.Identity, scope *gridv1.Scope, l *gridv1.Listing, want ...records.WithChains) []byte {
	r.t.Helper()
	got, cursor, err := r.tryListing(id, scope, l)
	if err != nil || !slices.EqualFunc(got, want, func(id jobs.Digest, o records.WithChains) bool { return id == o.Envelope.ID() }) {
		r.t.Errorf("%s: listed %v, %v; expected %d records", subject, got, err, len(want))
	}
	return cursor
}

func TestListingSelectsJobs(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		r := n.readable()
		add := func(name string, change func(*manifest.Manifest)) *theJob {
			time.Sleep(time.Second)
			j := n.job(change, func(m *manifest.Manifest) { m.Name = name })
			n.add(r.s, j.offer)
			return j
		}
		plain := func(*manifest.Manifest) {}
		older, fit := add("fit", plain), add("fit", plain)
		retry := add("fit-retry", func(m *manifest.Manifest) { *m = *m.RerunOf(fit.id, []uint64{1}) })
		check := add("fit-check", func(m *manifest.Manifest) { *m = *m.CheckOf(fit.id, []uint64{1}, []jobs.AgentID{{1}}) })
		lasting := add("plot", plain)
		expiring := add("plot", func(m *manifest.Manifest) { m.Expires = m.Created.Add(time.Minute) })
		first, second := add("sum", plain), add("sum", plain)
		n.add(r.s, fit.seal(), retry.cancel())
		family := []records.WithChains{fit.offer, fit.seal(), retry.offer, retry.cancel(), check.offer}
		for name, test := range map[string]struct {
			filter *gridv1.JobFilter
			want   []records.WithChains
		}{
			"no job":                  {&gridv1.JobFilter{}, nil},
			"the newest of a name":    {records.NameFilter("fit"), family},
			"a retry's name":          {records.NameFilter("fit-retry"), family},
			"a family":                {&gridv1.JobFilter{Families: [][]byte{fit.id[:]}}, family},
			"manifests":               {&gridv1.JobFilter{Families: [][]byte{fit.id[:]}, ManifestsOnly: true}, []records.WithChains{fit.offer, retry.offer, check.offer}},
			"a prefix and a name":     {records.NameFilter("sum", older.id.String()[:7]), []records.WithChains{older.offer, second.offer}},
			"too short a prefix":      {records.NameFilter(older.id.String()[:5], "", "\xff\xff\xff\xff\xff\xff"), nil},
			"the newest expires soon": {records.NameFilter("plot"), []records.WithChains{lasting.offer, expiring.offer}},
			"recent jobs and names":   {&gridv1.JobFilter{Recent: 2}, []records.WithChains{lasting.offer, expiring.offer, first.offer, second.offer}},
			"a colleague's name":      {records.NameFilter(r.foreign.manifest.Name, r.foreign.id.String()), nil},
			"a colleague's family":    {&gridv1.JobFilter{Families: [][]byte{r.foreign.id[:]}}, nil},
		} {
			r.expectListed(name, n.submitter, nil, &gridv1.Listing{Jobs: test.filter}, test.want...)
		}
		r.expectListed("an operator", n.operator, nil, &gridv1.Listing{Jobs: records.NameFilter("fit")}, family...)
		r.expectListed("all of a colleague's", n.rival, nil, &gridv1.Listing{}, r.foreign.offer)
		for _, bad := range []*gridv1.JobFilter{{Families: [][]byte{{1}}}, {IdPrefixes: make([]uint32, records.MaxJobs+1)}} {
			if _, _, err := r.tryListing(n.submitter, nil, &gridv1.Listing{Jobs: bad}); jobs.KindOf(err) != jobs.Invalid {
				t.Errorf("a bad filter: %v", err)
			}
		}
	})
}

func TestListingContinuesAfterItsCursor(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		r, j := n.readable(), n.job()
		shard, first, second := records.ShardToProto(j.shard(0)), j.offered(j.report()), j.offered(j.report())
		n.add(r.s, j.offer, first)
		cursor := r.expectListed("at first", n.submitter, shard, &gridv1.Listing{}, first)
		r.expectListed("nothing new", n.submitter, shard, &gridv1.Listing{Cursor: cursor})
		r.expectListed("a malformed cursor", n.submitter, shard, &gridv1.Listing{Cursor: []byte{1}}, first)
		if foreign := r.expectListed("a colleague", n.rival, shard, &gridv1.Listing{}); foreign != nil {
			t.Error("a colleague gets a cursor")
		}
		n.add(r.s, r.foreign.offered(r.foreign.report()))
		if again := r.expectListed("again", n.submitter, shard, &gridv1.Listing{}, first); !bytes.Equal(again, cursor) {
			t.Error("the cursor shows that the PC has added a report of another job")
		}
		n.add(r.s, second)
		r.expectListed("one more", n.submitter, shard, &gridv1.Listing{Cursor: cursor}, second)

		restarted := n.store()
		n.add(restarted, j.offer, first)
		r.to = n.serve("10.0.0.2", n.agents[3], records.NewService(restarted))
		r.expectListed("after a restart", n.submitter, shard, &gridv1.Listing{Cursor: cursor}, first)
	})
}
