package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/internal/replica"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
)

// office is a pool of nodes that share a job whose program some of them hold.
type office struct {
	*pool
	nodes  []*Node
	states []string
	stop   []func()
	job    jobs.JobID
	blob   jobs.Blob
	data   []byte
}

// inOffice runs f at a time of the day with so many agents, all of which know a job that lives for days. Nobody holds its program yet.
func inOffice(t *testing.T, agents int, clock [2]int, f func(*office)) {
	t.Helper()
	inPool(t, func(p *pool) {
		until(clock[0], clock[1]) // cheap while nobody is on
		o := &office{pool: p, data: bytes.Repeat([]byte("program "), 1000)}
		o.blob = jobs.Blob{Digest: jobs.DigestOf(o.data), Size: int64(len(o.data))}
		for i := range agents {
			o.nodes, o.states, o.stop = append(o.nodes, nil), append(o.states, o.folder(firstAddress)), append(o.stop, nil)
			o.on(i)
		}
		defer func() {
			for i := range o.nodes {
				o.off(i)
			}
		}()
		p.within(3*time.Minute, "all are reachable", func() bool { return reachable(o.nodes...) })
		job, offer := p.job(func(m *manifest.Manifest) {
			m.Program, m.Units, m.Expires = o.blob, 10, m.Created.Add(20*24*time.Hour)
		})
		o.job = job
		for _, n := range o.nodes {
			if _, refused, err := n.Store.Add(p.t.Context(), []records.WithChains{offer}, false); err != nil || len(refused) > 0 {
				t.Fatal(refused, err)
			}
		}
		f(o)
	})
}

func (n *Node) isSelf(m peer.Member) bool { return m.ID == n.ID() }

func (o *office) on(i int) {
	o.t.Helper()
	o.nodes[i], o.stop[i] = o.serve(i+1, o.states[i])
}

// awaitConnected waits until the pool consists of these nodes, and the others answer calls of the first. Gossip alone does not show
// that: a handshake that began while a node was stopping blocks calls to it until it times out.
func (o *office) awaitConnected(caller *Node, others ...*Node) {
	o.t.Helper()
	isSilent := func(m peer.Member) bool {
		_, err := caller.Client.Have(o.t.Context(), o.job, []jobs.Blob{o.blob}, m)
		return err != nil
	}
	o.within(3*time.Minute, "the nodes are connected", func() bool {
		return reachable(append([]*Node{caller}, others...)...) &&
			!slices.ContainsFunc(peer.Sources(caller.ID(), o.blob.Digest, caller.Members()), isSilent)
	})
}

// off has some go off at one moment: one after the other, the last holder that is on could be given company.
func (o *office) off(who ...int) {
	var stops sync.WaitGroup
	for _, i := range who {
		if o.nodes[i] != nil {
			stops.Go(func() {
				o.stop[i]()
				o.nodes[i] = nil
			})
		}
	}
	stops.Wait()
}

// place gives the program to those who should hold it, and returns them.
func (o *office) place() []int {
	o.t.Helper()
	var who []int
	for _, m := range peer.Holders(o.blob.Digest, o.nodes[0].Members(), peer.Copies) {
		for i, n := range o.nodes {
			if n.isSelf(m) {
				o.must(n.Blobs.Put(blobs.For(o.job), o.blob, bytes.NewReader(o.data)))
				who = append(who, i)
			}
		}
	}
	return who
}

// holders returns who of those who are on has the program.
func (o *office) holders() []int {
	var who []int
	for i, n := range o.nodes {
		if n != nil && n.Blobs.Holds(o.job, o.blob.Digest) {
			who = append(who, i)
		}
	}
	return who
}

func (o *office) path(i int) string {
	return filepath.Join(o.states[i], blobsFolder, o.blob.Digest.String())
}

// neglect has nobody read the program for days at those who hold it.
func (o *office) neglect(who []int) {
	o.t.Helper()
	for _, i := range who {
		o.off(i)
		old := time.Now().Add(-replica.ScrubAfter - time.Hour)
		refs, err := filepath.Glob(filepath.Join(o.states[i], blobsFolder, "refs", "*"+o.blob.Digest.String()+"*"))
		o.must(err)
		for _, name := range refs {
			o.must(os.Chtimes(name, old, old))
		}
		o.on(i)
	}
}

// moved returns how many bytes were moved to repair by those who are on.
func (o *office) moved() int64 {
	sum := int64(0)
	for _, n := range o.nodes {
		if n != nil {
			sum += n.replicator.Budget.Moved()
		}
	}
	return sum
}

// until sleeps until it is so late.
func until(hour, minute int) {
	now := time.Now().Local()
	at := time.Date(now.Year(), now.Month(), now.Day(), hour, minute, 0, 0, time.Local)
	if !at.After(now) {
		at = at.AddDate(0, 0, 1)
	}
	time.Sleep(time.Until(at))
}

// TestI16SecondCopyIsAdded: two of three holders go. Within ten minutes there are two copies again, at any time of the
// day, and while it is still believed that the others come back there is no third.
func TestI16SecondCopyIsAdded(t *testing.T) {
	testenv.Slow(t)
	inOffice(t, 6, [2]int{16, 55}, func(o *office) {
		who := o.place()
		time.Sleep(30 * time.Minute)
		if got := o.moved(); got != 0 {
			t.Fatalf("%d bytes were moved when nothing was wrong", got)
		}
		o.off(who[0], who[1])
		o.within(10*time.Minute, "two copies are online", func() bool { return len(o.holders()) == 2 })
		until(20, 0)
		if got := o.holders(); len(got) != 2 || o.moved() > 2*o.blob.Size {
			t.Errorf("%v have it, %d bytes were moved", got, o.moved())
		}
		// After 120 h, which are cheap while all are off, the others are not believed any more.
		var rest []int
		for i, n := range o.nodes {
			if n != nil {
				rest = append(rest, i)
			}
		}
		o.off(rest...)
		time.Sleep(121 * time.Hour)
		for _, i := range rest {
			o.on(i)
		}
		o.within(15*time.Minute, "three copies", func() bool { return len(o.holders()) == 3 })
	})
}

// TestI16CopyThatNobodyKnowsOf: the only copy lies where no steward expects one, since word of it was lost.
func TestI16CopyThatNobodyKnowsOf(t *testing.T) {
	inOffice(t, 6, [2]int{10, 0}, func(o *office) {
		all := peer.Holders(o.blob.Digest, o.nodes[0].Members(), len(o.nodes))
		for _, n := range o.nodes {
			if n.isSelf(all[len(all)-1]) {
				o.must(n.Blobs.Put(blobs.For(o.job), o.blob, bytes.NewReader(o.data)))
			}
		}
		o.within(15*time.Minute, "two copies are online", func() bool { return len(o.holders()) >= 2 })
	})
}

// hangs is a way to peers that take calls and do not answer.
type hangs struct{ grpc.ClientConnInterface }

func (h hangs) Conn(string, jobs.KeyID) (grpc.ClientConnInterface, error) { return h, nil }

func (hangs) Invoke(ctx context.Context, _ string, _, _ any, _ ...grpc.CallOption) error {
	<-ctx.Done()
	return jobs.Errorf(jobs.Unavailable, "%w", ctx.Err())
}

// oneHangs is a way to peers of which one hangs.
type oneHangs struct {
	*rpc.Dialer
	id jobs.AgentID
}

func (o oneHangs) Conn(addr string, expect jobs.KeyID) (grpc.ClientConnInterface, error) {
	if expect == o.id {
		return hangs{}, nil
	}
	return o.Dialer.Conn(addr, expect)
}

// TestRoomIsMadeBesideAHungPeer: a blob that two others have goes in the time that one waits for its room, though who is
// asked first does not answer.
func TestRoomIsMadeBesideAHungPeer(t *testing.T) {
	inOffice(t, 4, [2]int{11, 0}, func(o *office) {
		a, hung := o.nodes[0], o.nodes[3].ID()
		for i := 0; peer.Sources(a.ID(), o.blob.Digest, a.Members())[0].ID != hung; i++ {
			o.data = fmt.Append(nil, "program ", i)
			o.blob = jobs.Blob{Digest: jobs.DigestOf(o.data), Size: int64(len(o.data))}
		}
		for _, n := range o.nodes[:3] {
			o.must(n.Blobs.Put(blobs.Claim{Job: o.job, Kind: blobs.Cached}, o.blob, bytes.NewReader(o.data)))
		}
		options := a.janitor.JanitorOptions
		options.Peers = blobs.NewClient(a.Blobs, oneHangs{a.Dialer, hung}, a.Identity().Key)
		e, _ := a.Blobs.Entry(o.blob.Digest)
		ctx, cancel := context.WithTimeout(o.t.Context(), replica.MakeRoomTimeout)
		defer cancel()
		o.must(replica.NewJanitor(options).EvictBlob(ctx, e))
	})
}

// TestRestartedStewardAddsNothing: who stewards anew after a restart knows of a holder that was off before, as long as its
// copy counts.
func TestRestartedStewardAddsNothing(t *testing.T) {
	testenv.Slow(t)
	inOffice(t, 5, [2]int{10, 0}, func(o *office) {
		who := o.place()
		time.Sleep(15 * time.Minute) // who was here is on disk
		o.off(who[0])
		o.off(0, 1, 2, 3, 4)
		for i := range o.nodes {
			if i != who[0] {
				o.on(i)
			}
		}
		time.Sleep(3 * time.Hour)
		if got := o.moved(); got != 0 || len(o.holders()) != 2 {
			t.Errorf("%d bytes were moved for one PC that is off, %d have it", got, len(o.holders()))
		}
	})
}

// TestAttack15EveningAndMorning: in the evening one holder goes off, then all do, in the morning they come back. Nothing
// moves: a copy counts where its PC is off, and who is off cannot be asked for one.
func TestAttack15EveningAndMorning(t *testing.T) {
	testenv.Slow(t)
	inOffice(t, 4, [2]int{17, 30}, func(o *office) {
		who := o.place()
		until(18, 0)
		o.off(who[0])
		until(20, 30)
		if got := o.moved(); got != 0 || len(o.holders()) != 2 {
			t.Errorf("%d bytes were moved for one PC that is off, %d have it", got, len(o.holders()))
		}
		o.off(who[1:]...)
		until(8, 30)
		if got := o.moved(); got != 0 {
			t.Errorf("%d bytes were moved in the night", got)
		}
		for _, i := range who {
			o.on(i)
		}
		until(11, 0)
		if got := o.moved(); got != 0 || len(o.holders()) != 3 {
			t.Errorf("%d bytes were moved in the morning, %d have it", got, len(o.holders()))
		}
	})
}

// TestRushHour: what is not urgent waits for the end of the hours at which PCs go off and on.
func TestRushHour(t *testing.T) {
	testenv.Slow(t)
	inOffice(t, 4, [2]int{17, 1}, func(o *office) {
		who := o.place()
		o.must(o.nodes[who[2]].Blobs.Delete(o.blob.Digest)) // there never was a third
		until(19, 20)
		if got := o.holders(); len(got) != 2 || o.moved() != 0 {
			t.Errorf("%v have it, %d bytes were moved", got, o.moved())
		}
		until(19, 30)
		o.within(time.Hour, "three copies", func() bool { return len(o.holders()) == 3 })
	})
}

// TestI16AgentsWithoutRoom: neither the steward nor who should get the next copy has room. Another has, however much of
// the budget the blob takes.
func TestI16AgentsWithoutRoom(t *testing.T) {
	for name, seconds := range map[string]int64{"small": 1, "large": 200} {
		t.Run(name, func(t *testing.T) {
			inOffice(t, 5, [2]int{10, 0}, func(o *office) {
				members := o.nodes[0].Members()
				steward := peer.Stewards(jobs.ShardID{Job: o.job}, members)[0]
				ranked := slices.DeleteFunc(peer.Holders(o.blob.Digest, members, len(members)), func(m peer.Member) bool { return m.ID == steward.ID })
				for _, n := range o.nodes {
					n.replicator.Budget.Rate = o.blob.Size / seconds
					switch n.ID() {
					case steward.ID, ranked[0].ID:
						n.Blobs.SetQuota(1)
					case ranked[1].ID:
						o.must(n.Blobs.Put(blobs.For(o.job), o.blob, bytes.NewReader(o.data)))
					}
				}
				o.within(10*time.Minute, "two copies are online", func() bool { return len(o.holders()) == 2 })
			})
		})
	}
}

// TestI16LargeBlobsByDay: while owners need the network a large blob takes long, gets there, and others do not wait for it.
func TestI16LargeBlobsByDay(t *testing.T) {
	testenv.Slow(t)
	inOffice(t, 6, [2]int{10, 0}, func(o *office) {
		small := []byte("small")
		o.data = make([]byte, 80<<20)
		_, _ = rand.NewChaCha8([32]byte{}).Read(o.data) // It never fails. Zeros would be compressed.
		o.blob = jobs.Blob{Digest: jobs.DigestOf(o.data), Size: int64(len(o.data))}
		job, offer := o.pool.job(func(m *manifest.Manifest) {
			m.Program, m.Stdin = jobs.Blob{Digest: jobs.DigestOf(small), Size: int64(len(small))}, o.blob
		})
		o.job = job
		for _, n := range o.nodes {
			n.Throttle.Set(64<<10, 5<<20)
			_, _, err := n.Store.Add(t.Context(), []records.WithChains{offer}, false)
			o.must(err)
		}
		members := o.nodes[0].Members()
		steward := peer.Stewards(jobs.ShardID{Job: job}, members)[0]
		var have []int // neither the steward nor who gets the large one
		for _, m := range peer.Holders(o.blob.Digest, members, len(members)) {
			if m.ID != steward.ID {
				have = append(have, slices.IndexFunc(o.nodes, func(n *Node) bool { return n.isSelf(m) }))
			}
		}
		have = have[2:]
		o.must(o.nodes[have[0]].Blobs.Put(blobs.For(job), o.blob, bytes.NewReader(o.data)))
		for _, i := range have {
			o.must(o.nodes[i].Blobs.Put(blobs.For(job), jobs.Blob{Digest: jobs.DigestOf(small), Size: int64(len(small))}, bytes.NewReader(small)))
		}
		time.Sleep(9 * time.Minute) // it is on its way
		o.off(have[1])
		o.off(have[2])
		o.within(10*time.Minute, "two copies of the small one are online", func() bool {
			n := 0
			for _, x := range o.nodes {
				if x != nil && x.Blobs.Has(jobs.DigestOf(small)) {
					n++
				}
			}
			return n >= 2
		})
		if len(o.holders()) > 1 {
			t.Error("the large one did not take long")
		}
		o.within(time.Hour, "two copies of the large one are online", func() bool { return len(o.holders()) >= 2 })
	})
}

// TestP6ScrubRepairs: a bit flips on one disk. When nobody has read the blob for days that is found, and the blob is
// fetched again as it was kept.
func TestP6ScrubRepairs(t *testing.T) {
	inOffice(t, 4, [2]int{11, 0}, func(o *office) {
		who := o.place()
		victim := who[1]
		before, _ := o.nodes[victim].Blobs.Entry(o.blob.Digest)
		rotten := bytes.Clone(o.data)
		rotten[17] ^= 8
		o.must(os.WriteFile(o.path(victim), rotten, 0o600))
		o.neglect(who)
		o.within(10*time.Minute, "all are read", func() bool {
			for _, i := range who {
				if e, here := o.nodes[i].Blobs.Entry(o.blob.Digest); !here || time.Since(e.Verified) > time.Hour {
					return false
				}
			}
			return true
		})
		if data, err := os.ReadFile(o.path(victim)); err != nil || !bytes.Equal(data, o.data) {
			t.Errorf("the rotten file is as it was: %v", err)
		}
		after, _ := o.nodes[victim].Blobs.Entry(o.blob.Digest)
		if len(before.Claims) != 1 || len(after.Claims) != 1 || after.Claims[0].Claim != before.Claims[0].Claim {
			t.Errorf("it was kept for %v and is for %v", before.Claims, after.Claims)
		}
		// That it was right is on disk.
		good := who[0]
		o.off(good)
		o.on(good)
		if e, _ := o.nodes[good].Blobs.Entry(o.blob.Digest); time.Since(e.Verified) > time.Hour {
			t.Error("after a restart it is read again")
		}
	})
}

// TestUnreadableBlobIsReplaced: a holder found that its disk does not give it a blob any more. It has the bytes from another,
// and until then nobody relies on it.
func TestUnreadableBlobIsReplaced(t *testing.T) {
	inOffice(t, 4, [2]int{11, 0}, func(o *office) {
		victim := o.place()[1]
		n := o.nodes[victim]
		o.must(os.Remove(o.path(victim)))
		o.must(os.Symlink(filepath.Base(o.path(victim)), o.path(victim))) // to itself
		if err := n.Blobs.Verify(t.Context(), o.blob.Digest); err == nil || n.Blobs.Vouches(o.job, o.blob.Digest) {
			t.Errorf("it vouches for what it cannot read: %v", err)
		}
		o.within(5*time.Minute, "it has the bytes again", func() bool { return n.Blobs.Vouches(o.job, o.blob.Digest) })
		if data, err := os.ReadFile(o.path(victim)); err != nil || !bytes.Equal(data, o.data) {
			t.Errorf("the file is as it was: %v", err)
		}
	})
}

// TestUnreadableBlobIsLeftAlone: the last copy, which the disk does not give, is tried again soon, and then once an hour.
func TestUnreadableBlobIsLeftAlone(t *testing.T) {
	inOffice(t, 1, [2]int{11, 0}, func(o *office) {
		o.place()
		n, path := o.nodes[0], o.path(0)
		o.must(errors.Join(os.Rename(path, path+".good"), os.Symlink(filepath.Base(path), path))) // to itself
		if n.Blobs.Verify(t.Context(), o.blob.Digest) == nil {
			t.Error("it was read")
		}
		time.Sleep(5 * time.Minute)
		o.must(os.Rename(path+".good", path))
		time.Sleep(30 * time.Minute)
		if n.Blobs.Vouches(o.job, o.blob.Digest) {
			t.Error("it was read again within the hour")
		}
		o.within(time.Hour, "it is read again", func() bool { return n.Blobs.Vouches(o.job, o.blob.Digest) })
	})
}

// TestP6LastCopyStays: what others have not got for sure is not let go of, however full the disk; what two others have is.
func TestP6LastCopyStays(t *testing.T) {
	inOffice(t, 4, [2]int{11, 0}, func(o *office) {
		who := o.place()
		extra := slices.IndexFunc(o.nodes, func(n *Node) bool { return !n.Blobs.Holds(o.job, o.blob.Digest) })
		n := o.nodes[extra]
		cached := blobs.Claim{Job: o.job, Kind: blobs.Cached}
		o.must(n.Blobs.Put(cached, o.blob, bytes.NewReader(o.data)))
		e, _ := n.Blobs.Entry(o.blob.Digest)
		o.off(who[0])
		o.off(who[1])
		if err := n.janitor.EvictBlob(o.t.Context(), e); jobs.KindOf(err) != jobs.Unavailable || !n.Blobs.Holds(o.job, o.blob.Digest) {
			t.Errorf("with one other copy: %v", err)
		}
		o.on(who[0])
		o.awaitConnected(n, o.nodes[who[0]], o.nodes[who[2]])
		if err := n.janitor.EvictBlob(o.t.Context(), e); err != nil || n.Blobs.Has(o.blob.Digest) {
			t.Errorf("with two others: %v", err)
		}
	})
}

// TestTrim: when a PC is back and there is a copy too many, the one goes that belongs elsewhere.
func TestTrim(t *testing.T) {
	inOffice(t, 5, [2]int{11, 0}, func(o *office) {
		who := o.place()
		extra := slices.IndexFunc(o.nodes, func(n *Node) bool { return !n.Blobs.Holds(o.job, o.blob.Digest) })
		o.must(o.nodes[extra].Blobs.Put(blobs.For(o.job), o.blob, bytes.NewReader(o.data)))
		o.neglect(append(who, extra))
		o.within(10*time.Minute, "three copies", func() bool { return len(o.holders()) == 3 })
		if got := o.holders(); !slices.Equal(got, slices.Sorted(slices.Values(who))) {
			t.Errorf("%v have it, not %v", got, who)
		}
	})
}

// TestP6HoldersMakeRoomAtOnce: all who have a program need room at the same time. None relies on another that may let go of
// it too, and where they were sent the same blob one of them does, as two others have it.
func TestP6HoldersMakeRoomAtOnce(t *testing.T) {
	inOffice(t, 6, [2]int{11, 0}, func(o *office) {
		belongs := peer.Holders(o.blob.Digest, o.nodes[0].Members(), peer.Copies)
		have := slices.DeleteFunc(slices.Clone(o.nodes), func(n *Node) bool { return slices.ContainsFunc(belongs, n.isSelf) })
		left := func(makeRoom func(*Node)) int {
			for _, n := range have {
				o.must(n.Blobs.Put(blobs.Claim{Job: o.job, Kind: blobs.Cached}, o.blob, bytes.NewReader(o.data)))
				n.Blobs.SetQuota(o.blob.Size)
			}
			var work sync.WaitGroup
			for _, n := range have {
				work.Go(func() { makeRoom(n) })
			}
			work.Wait()
			for _, n := range have {
				n.Blobs.SetQuota(0)
			}
			time.Sleep(replica.MakeRoomBackoff)
			return len(o.holders())
		}
		const rounds = 10
		made := 0
		for range rounds {
			if n := left(func(n *Node) { n.janitor.Evict(o.t.Context(), o.blob.Size) }); n < 2 {
				t.Errorf("in step: %d copies are left", n)
			}
			switch n := left(func(n *Node) { n.Blobs.MakeRoom(o.blob.Size) }); {
			case n < 2:
				t.Errorf("%d copies are left", n)
			case n == 2:
				made++
			}
		}
		if made < rounds/2 {
			t.Errorf("only %d of %d times one of them made room", made, rounds)
		}
	})
}

// TestTrimLeavesWhatIsInUse: an agent may run units for days of a program that it has for others, and that belongs
// elsewhere by now.
func TestTrimLeavesWhatIsInUse(t *testing.T) {
	inOffice(t, 5, [2]int{11, 0}, func(o *office) {
		who := o.place()
		extra := slices.IndexFunc(o.nodes, func(n *Node) bool { return !n.Blobs.Holds(o.job, o.blob.Digest) })
		o.must(o.nodes[extra].Blobs.Put(blobs.For(o.job), o.blob, bytes.NewReader(o.data)))
		o.busy = func() []jobs.JobID { return []jobs.JobID{o.job} }
		o.neglect(append(who, extra))
		o.within(10*time.Minute, "it is read", func() bool {
			e, here := o.nodes[extra].Blobs.Entry(o.blob.Digest)
			return !here || time.Since(e.Verified) < time.Hour
		})
		time.Sleep(time.Minute)
		if _, err := os.Stat(o.path(extra)); err != nil {
			t.Errorf("units of the job run here, and: %v", err)
		}
	})
}

// small starts the first node again, with a quota, and waits until others reach it.
func (o *office) small(quota int64) *Node {
	o.t.Helper()
	o.off(0)
	o.quota = quota
	o.on(0)
	n := o.nodes[0]
	o.within(time.Minute, "it is reachable", func() bool { return reachable(n) })
	return n
}

// TestRoomIsMade: on a disk that gets full others' checkpoints go, and no pack of this peer's own.
func TestRoomIsMade(t *testing.T) {
	inOffice(t, 1, [2]int{11, 0}, func(o *office) {
		n := o.small(10 << 20)
		put := func(c blobs.Claim, name string) jobs.Blob {
			data := bytes.Repeat([]byte(name), 1<<20/len(name))
			b := jobs.Blob{Digest: jobs.DigestOf(data), Size: int64(len(data))}
			o.must(n.Blobs.Put(c, b, bytes.NewReader(data)))
			return b
		}
		var own, theirs []jobs.Blob
		for i := range 5 {
			own = append(own, put(blobs.Claim{Job: o.job, Kind: blobs.Own}, fmt.Sprintf("own %d", i)))
			c := blobs.Claim{Job: o.job, Kind: blobs.Checkpoint, Author: jobs.AgentID{9, byte(i)}, Unit: uint64(i)}
			theirs = append(theirs, put(c, fmt.Sprintf("checkpoint %d", i)))
			time.Sleep(time.Second)
		}
		o.within(3*time.Minute, "there is room", func() bool { return n.Blobs.Room() >= 15<<20/10 })
		for i, b := range own {
			if !n.Blobs.Has(b.Digest) || n.Blobs.Has(theirs[i].Digest) != (i >= 2) {
				t.Errorf("pack %d: %v, checkpoint: %v", i, n.Blobs.Has(b.Digest), n.Blobs.Has(theirs[i].Digest))
			}
		}
	})
}

// TestDeadJobsMakeRoom: a program that a live job needs takes the place of those of jobs that were cancelled, at once, and of
// those that have expired for certain, whoever asked this peer to keep them. The coordinator does that too.
func TestDeadJobsMakeRoom(t *testing.T) {
	testenv.Slow(t)
	for _, role := range []peer.Role{peer.Agent, peer.Coordinator} {
		t.Run(role.String(), func(t *testing.T) {
			inPool(t, func(p *pool) {
				p.role, p.quota = role, 10<<20
				n, stop := p.serve(1, p.folder())
				defer stop()
				time.Sleep(time.Minute) // until it counts as reachable
				add := func(o records.WithChains) {
					_, refused, err := n.Store.Add(t.Context(), []records.WithChains{o}, false)
					if err != nil || len(refused) > 0 {
						t.Fatal(refused, err)
					}
				}
				job := func(lives time.Duration) jobs.JobID {
					id, offer := p.job(func(m *manifest.Manifest) { m.Expires = m.Created.Add(lives) })
					add(offer)
					return id
				}
				put := func(job jobs.JobID, name string) error {
					data := bytes.Repeat([]byte(name), 4<<20)
					return n.Blobs.Put(blobs.For(job), jobs.Blob{Digest: jobs.DigestOf(data), Size: int64(len(data))}, bytes.NewReader(data))
				}
				expiring, cancelled, live := job(2*time.Hour), job(100*time.Hour), job(101*time.Hour)
				p.must(errors.Join(put(expiring, "e"), put(cancelled, "c")))
				refused := func(when, name string) {
					t.Helper()
					if err := put(live, name); jobs.KindOf(err) != jobs.Exhausted || n.Blobs.Usage().Blobs != 2 {
						t.Errorf("%s: %v, %d blobs are here", when, err, n.Blobs.Usage().Blobs)
					}
					time.Sleep(replica.MakeRoomBackoff)
				}
				refused("with both live", "1")
				operator := p.authority.Role(peer.Operator, "")
				cancel := record.Cancel{Job: cancelled}
				offer := records.WithChains{Chains: [][][]byte{operator.Chain}}
				offer.Envelope = record.Sign(record.TypeCancel, cancel.Encode(), operator.Key)
				add(offer)
				p.must(put(live, "1"))
				refused("with one cancelled and replaced", "2")
				time.Sleep(2*time.Hour + 30*time.Minute)
				if role == peer.Agent { // The coordinator's copies are only spares.
					refused("while the date may be wrong", "2")
					time.Sleep(25 * time.Hour)
				}
				p.must(put(live, "2"))
				refused("with both live again", "3")
			})
		})
	}
}

// TestP6QuotaShrinks: with less room, or none at all, what others have goes within minutes and nothing else comes; the last
// copies stay.
func TestP6QuotaShrinks(t *testing.T) {
	testenv.Slow(t)
	for name, quota := range map[string]int64{"less": 4 << 20, "none": 1} {
		t.Run(name, func(t *testing.T) {
			inOffice(t, 4, [2]int{11, 0}, func(o *office) {
				who := o.place()
				extra := slices.IndexFunc(o.nodes, func(n *Node) bool { return !n.Blobs.Holds(o.job, o.blob.Digest) })
				n := o.nodes[extra]
				last := bytes.Repeat([]byte("nobody else has it"), 1<<18)
				b := jobs.Blob{Digest: jobs.DigestOf(last), Size: int64(len(last))}
				cached := blobs.Claim{Job: o.job, Kind: blobs.Cached}
				o.must(errors.Join(n.Blobs.Put(cached, b, bytes.NewReader(last)), n.Blobs.Put(cached, o.blob, bytes.NewReader(o.data))))
				o.awaitConnected(n, o.nodes[who[0]], o.nodes[who[1]], o.nodes[who[2]])
				n.Blobs.SetQuota(quota)
				o.within(3*time.Minute, "what others have is gone", func() bool { return !n.Blobs.Has(o.blob.Digest) })
				time.Sleep(time.Hour)
				if !n.Blobs.Has(b.Digest) || n.Blobs.Room() >= b.Size {
					t.Errorf("the last copy is here: %v, and %d bytes are free", n.Blobs.Has(b.Digest), n.Blobs.Room())
				}
				if err := n.Blobs.Put(cached, o.blob, bytes.NewReader(o.data)); jobs.KindOf(err) != jobs.Exhausted {
					t.Errorf("it comes again: %v", err)
				}
				n.Blobs.SetQuota(0)
				o.must(n.Blobs.Put(cached, o.blob, bytes.NewReader(o.data)))
			})
		})
	}
}

// TestP2DiskOfTheOwner: the owner fills the disk, and the grid makes room though its quota is not used up; also where nothing
// can be written any more.
func TestP2DiskOfTheOwner(t *testing.T) {
	for name, full := range map[string]bool{"little is left": false, "nothing is left": true} {
		t.Run(name, func(t *testing.T) {
			inOffice(t, 4, [2]int{11, 0}, func(o *office) {
				who := o.place()
				extra := slices.IndexFunc(o.nodes, func(n *Node) bool { return !n.Blobs.Holds(o.job, o.blob.Digest) })
				o.off(extra)
				var free atomic.Int64
				free.Store(1 << 40)
				o.quota, o.free = 1<<40, func() (int64, int64, error) { return free.Load(), free.Load() + 100<<20, nil }
				o.write = func() error {
					if full && free.Load() < 0 {
						return errors.New("no space left on device")
					}
					return nil
				}
				o.on(extra)
				n := o.nodes[extra]
				o.must(n.Blobs.Put(blobs.Claim{Job: o.job, Kind: blobs.Cached}, o.blob, bytes.NewReader(o.data)))
				o.awaitConnected(n, o.nodes[who[0]], o.nodes[who[1]], o.nodes[who[2]])
				free.Store(-1)
				if err := n.Blobs.Put(blobs.Claim{Job: o.job, Kind: blobs.Own}, jobs.Blob{Digest: jobs.DigestOf(nil)}, bytes.NewReader(nil)); full != (err != nil) {
					t.Fatalf("a write to the disk: %v", err)
				}
				o.within(3*time.Minute, "what others have is gone", func() bool { return !n.Blobs.Has(o.blob.Digest) })
				theirs, own := blobs.Claim{Job: o.job, Kind: blobs.Cached}, blobs.Claim{Job: o.job, Kind: blobs.Own}
				if err := n.Blobs.Put(theirs, o.blob, bytes.NewReader(o.data)); jobs.KindOf(err) != jobs.Exhausted {
					t.Errorf("it comes again: %v", err)
				}
				if err := n.Blobs.Put(own, o.blob, bytes.NewReader(o.data)); !full && err != nil {
					t.Errorf("a result of what runs here: %v", err)
				}
			})
		})
	}
}

// TestRoomIsMadeAtOnce: a blob that comes when the quota is full takes the place of others' checkpoints there and then,
// and no place of what nobody else has.
func TestRoomIsMadeAtOnce(t *testing.T) {
	inOffice(t, 1, [2]int{11, 0}, func(o *office) {
		n := o.small(10 << 20)
		put := func(c blobs.Claim, name string, mib int) error {
			data := bytes.Repeat([]byte(name), mib<<20/len(name))
			return n.Blobs.Put(c, jobs.Blob{Digest: jobs.DigestOf(data), Size: int64(len(data))}, bytes.NewReader(data))
		}
		theirs := blobs.Claim{Job: o.job, Kind: blobs.Checkpoint, Author: jobs.AgentID{9}}
		own := blobs.Claim{Job: o.job, Kind: blobs.Own}
		o.must(errors.Join(put(theirs, "their checkpoint", 2), put(own, "one's own", 7)))
		begun := time.Now()
		o.must(put(own, "another", 2))
		if n.Blobs.Usage().Blobs != 2 || time.Since(begun) > replica.MakeRoomTimeout {
			t.Errorf("%d blobs are here, after %v", n.Blobs.Usage().Blobs, time.Since(begun))
		}
		if err := put(own, "a third", 2); jobs.KindOf(err) != jobs.Exhausted || n.Blobs.Usage().Blobs != 2 {
			t.Errorf("where nothing may go: %v, %d blobs are here", err, n.Blobs.Usage().Blobs)
		}
		o.must(n.Blobs.Drop(func(_ jobs.Digest, c blobs.Claim) bool { return c == own })) // so that checkpoints fit
		o.must(errors.Join(put(own, "again", 8), put(theirs, "their next one", 2)))
		if err := put(own, "too soon", 2); jobs.KindOf(err) != jobs.Exhausted {
			t.Errorf("right after a try that was of no use there is another: %v", err)
		}
		time.Sleep(replica.MakeRoomBackoff)
		o.must(put(own, "now", 2))
	})
}

// TestP11CheckpointsOfOneSubmitter: another agent's checkpoints take a quarter of a holder's disk, those of a submitter's
// jobs a half of it; the author hears why no more are taken.
func TestP11CheckpointsOfOneSubmitter(t *testing.T) {
	inOffice(t, 2, [2]int{11, 0}, func(o *office) {
		o.off(1)
		o.quota = 16 << 20
		o.on(1)
		author, holder := o.nodes[0], o.nodes[1]
		o.awaitConnected(author, holder)
		data := make([]byte, 2<<20)
		save := func(unit uint64) error {
			data[0] = byte(unit)
			b := jobs.Blob{Digest: jobs.DigestOf(data), Size: int64(len(data))}
			u := jobs.UnitID{Job: o.job, Unit: unit}
			o.must(author.Blobs.Put(author.Client.OwnCheckpoint(u), b, bytes.NewReader(data)))
			_, err := author.Client.PlaceCheckpoint(o.t.Context(), blobs.Parts{Unit: u, Blobs: []jobs.Blob{b}}, author.Members())
			return err
		}
		o.must(errors.Join(save(0), save(1)))
		if err := save(2); err == nil || !strings.Contains(err.Error(), "checkpoints of agent "+author.ID().Short()) {
			t.Errorf("a third of an author: %v", err)
		}
		other := blobs.Claim{Job: o.job, Kind: blobs.Checkpoint, Author: jobs.AgentID{9}}
		put := func(name byte) error {
			data[0] = name
			return holder.Blobs.Put(other, jobs.Blob{Digest: jobs.DigestOf(data), Size: int64(len(data))}, bytes.NewReader(data))
		}
		o.must(errors.Join(put('a'), put('b')))
		other.Author = jobs.AgentID{8}
		if err := put('c'); err == nil || !strings.Contains(err.Error(), "for submitter") {
			t.Errorf("a fifth of a submitter: %v", err)
		}
	})
}

// TestP11BlobsOfOneAgent: what one agent brings as a live job's inputs and packs, though nothing names it, leaves a quarter
// of a holder's disk to others, also after the holder was off.
func TestP11BlobsOfOneAgent(t *testing.T) {
	inOffice(t, 2, [2]int{11, 0}, func(o *office) {
		restart := func() {
			o.off(1)
			o.on(1)
			o.awaitConnected(o.nodes[0], o.nodes[1])
		}
		o.quota = 16 << 20
		restart()
		data := make([]byte, 2<<20)
		bring := func(kind blobs.Kind, name byte) error {
			data[0] = name
			b, c := jobs.Blob{Digest: jobs.DigestOf(data), Size: int64(len(data))}, blobs.Claim{Job: o.job, Kind: kind}
			from := o.nodes[0]
			o.must(from.Blobs.Put(c, b, bytes.NewReader(data)))
			_, err := from.Client.Place(o.t.Context(), c, b, slices.DeleteFunc(from.Members(), from.isSelf))
			return err
		}
		for i := range byte(3) {
			o.must(errors.Join(bring(blobs.Input, 'a'+i), bring(blobs.Pack, 'A'+i)))
		}
		for range 2 {
			for _, kind := range []blobs.Kind{blobs.Input, blobs.Pack} {
				if err := bring(kind, 'z'); err == nil || !strings.Contains(err.Error(), "blobs from agent "+o.nodes[0].ID().Short()) {
					t.Errorf("more than three quarters, as kind %d: %v", kind, err)
				}
			}
			restart()
		}
		o.must(o.nodes[1].Blobs.Put(blobs.For(o.job), o.blob, bytes.NewReader(o.data)))
	})
}

// TestAbandonedCheckpointsGo: 120 h after the last one of a unit its checkpoints go, once the clock has shown that for a day.
func TestAbandonedCheckpointsGo(t *testing.T) {
	inOffice(t, 1, [2]int{11, 0}, func(o *office) {
		n := o.nodes[0]
		c := blobs.Claim{Job: o.job, Kind: blobs.Checkpoint, Author: jobs.AgentID{9}}
		o.must(n.Blobs.Put(c, o.blob, bytes.NewReader(o.data)))
		o.off(0)
		refs, err := filepath.Glob(filepath.Join(o.states[0], blobsFolder, "refs", "*"))
		o.must(err)
		old := time.Now().Add(2*time.Hour - blobs.CheckpointTerm)
		for _, name := range refs {
			o.must(os.Chtimes(name, old, old))
		}
		o.on(0)
		n = o.nodes[0]
		time.Sleep(25 * time.Hour)
		if !n.Blobs.Has(o.blob.Digest) {
			t.Error("gone too early")
		}
		time.Sleep(4 * time.Hour)
		if n.Blobs.Has(o.blob.Digest) {
			t.Error("still here")
		}
	})
}

// report has the first node report a unit, as its report of that number, with a pack that it has and receipts of others.
// It returns who of those who are on have the pack.
func (o *office) report(counter uint64, data []byte, receipts ...*Node) (have func() []int) {
	o.t.Helper()
	pack := jobs.Blob{Digest: jobs.DigestOf(data), Size: int64(len(data))}
	author := o.nodes[0]
	o.must(author.Blobs.Put(blobs.Claim{Job: o.job, Kind: blobs.Own}, pack, bytes.NewReader(data)))
	report := record.Report{
		Job: o.job, Author: author.ID(), Counter: counter, Runtime: "r 1", Platform: "linux/amd64", Pack: pack,
		Bundles: []record.BundleReport{{Units: []record.UnitReport{{Outcome: jobs.DigestOf(nil)}}}},
	}
	offer := records.WithChains{Chains: [][][]byte{author.Identity().Chain}}
	offer.Envelope = record.Sign(record.TypeReport, report.Encode(), author.Identity().Key)
	for _, n := range receipts {
		r := record.Receipt{Holder: n.ID(), Blob: pack, Job: o.job}
		offer.Receipts = append(offer.Receipts, record.Sign(record.TypeReceipt, r.Encode(), n.Identity().Key))
		offer.Chains = append(offer.Chains, n.Identity().Chain)
	}
	_, refused, err := author.Store.Add(o.t.Context(), []records.WithChains{offer}, false)
	if err != nil || len(refused) > 0 {
		o.t.Fatal(refused, err)
	}
	return func() (list []int) {
		for i, n := range o.nodes {
			if n != nil && n.Blobs.Holds(o.job, pack.Digest) {
				list = append(list, i)
			}
		}
		return list
	}
}

// TestI16OldReceipts: who becomes a shard's first steward asks those whom receipts name whether they still have the pack.
func TestI16OldReceipts(t *testing.T) {
	inOffice(t, 6, [2]int{11, 0}, func(o *office) {
		have := o.report(1, []byte("pack"), o.nodes[1], o.nodes[2])
		o.within(10*time.Minute, "two copies are online", func() bool { return len(have()) >= 2 })
	})
}

// TestI16ManyAtOnce: however many blobs turn out to have lost their copies at once, the budget is used to make up for all.
func TestI16ManyAtOnce(t *testing.T) {
	inOffice(t, 6, [2]int{11, 0}, func(o *office) {
		packs := make([]func() []int, 40)
		var reports sync.WaitGroup // They share a commit: without a worker, a node offers a shard to its stewards only once.
		for i := range packs {
			reports.Go(func() {
				packs[i] = o.report(uint64(1+i), bytes.Repeat([]byte{byte(i)}, 100_000), o.nodes[1], o.nodes[2])
			})
		}
		reports.Wait()
		few := func() bool {
			return slices.ContainsFunc(packs, func(have func() []int) bool { return len(have()) < 2 })
		}
		if !few() {
			t.Fatal("nothing is to be repaired")
		}
		o.within(10*time.Minute, "two copies of each are online", func() bool { return !few() })
	})
}

// TestPacksAreRepaired: the pack of a report that lost its holders is given to another, who signs for it.
func TestPacksAreRepaired(t *testing.T) {
	inOffice(t, 5, [2]int{11, 0}, func(o *office) {
		have := o.report(1, []byte("pack"))
		o.within(5*time.Minute, "the holders have the pack", func() bool { return len(have()) >= 2 })
		for _, i := range have() {
			if i != 0 && len(have()) > 1 {
				o.off(i)
			}
		}
		o.within(10*time.Minute, "two copies are online", func() bool { return len(have()) >= 2 })
	})
}

// TestUnitInputsAreEvicted: a cached input of a running job may go only after the units that pinned it have ended.
func TestUnitInputsAreEvicted(t *testing.T) {
	inOffice(t, 4, [2]int{10, 0}, func(o *office) {
		holders := o.place()
		i := slices.IndexFunc(o.nodes, func(n *Node) bool { return !n.Blobs.Has(o.blob.Digest) })
		o.off(i)
		o.busy, o.quota = func() []jobs.JobID { return []jobs.JobID{o.job} }, o.blob.Size
		o.on(i)
		n := o.nodes[i]
		o.must(n.Blobs.Put(blobs.Claim{Job: o.job, Kind: blobs.Cached}, o.blob, bytes.NewReader(o.data)))
		time.Sleep(time.Minute)
		expect := func(when string, copies int) {
			if n.janitor.Evict(o.t.Context(), 1); len(o.holders()) != copies {
				o.t.Fatalf("%s: %d copies, expected %d", when, len(o.holders()), copies)
			}
		}
		expect("as a shared input", len(holders)+1)
		first, second := n.Blobs.Pin(o.job, o.blob.Digest), n.Blobs.Pin(o.job, o.blob.Digest)
		first()
		expect("while a unit runs", len(holders)+1)
		second()
		expect("after both units", len(holders))
	})
}
