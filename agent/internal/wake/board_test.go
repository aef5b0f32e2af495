package wake

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"log/slog"
	"math/big"
	"net/netip"
	"path/filepath"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/bbolt"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/identity/identitytest"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

var quietLog = slog.New(slog.DiscardHandler)

// pool makes boards of one grid.
type pool struct {
	t       *testing.T
	grid    *identitytest.Grid
	revoked identity.Revocations
	count   int
}

func inPool(t *testing.T, test func(*pool)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(&pool{t: t, grid: identitytest.NewGrid(t)}) })
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

type noStorage struct{ Storage }

func (noStorage) ViewBucket([]byte, func(*bbolt.Bucket) error) error { return nil }

func (p *pool) board(class peer.Class) *Board {
	id := p.grid.Identity(identity.Grant{Role: peer.Agent, Class: class})
	v := identity.Voucher{Key: id.Key.Public().(ed25519.PublicKey), Role: peer.Agent, Class: class, NotAfter: time.Now().Add(identity.CertificateLife)}
	signature := must(p.grid.Voucher(v))
	p.count++
	address := fmt.Sprintf("10.0.1.%d:7745", p.count)
	return must(OpenBoard(BoardOptions{
		Key: id.Key, Address: func() string { return address }, Storage: noStorage{}, Log: quietLog,
		Voucher: func() (identity.Voucher, []byte) { return v, signature }, Revocations: func() identity.Revocations { return p.revoked },
		VerifyVoucher: func(v identity.Voucher, signature []byte) error {
			return identity.VerifyVoucher(v, signature, []ed25519.PublicKey{id.Issuer()}, v.NotAfter)
		},
	}))
}

// asleep returns the board of a PC that may be woken.
func (p *pool) asleep(jobs ...JobState) *Board {
	b, content := p.board(peer.Office), sleeper(p.count).Content
	content.Jobs = jobs
	must(b.Publish(content))
	return b
}

func (p *pool) revoke(id jobs.AgentID) {
	p.revoked = must(p.grid.Revoke(append(p.revoked.All(), identity.Revocation{Key: id, Since: time.Now()})))
}

// direct calls a peer's handlers without a network.
type direct struct {
	grpc.ClientConnInterface
	board *Board
	waker *Waker
}

func (d direct) Invoke(ctx context.Context, _ string, req, reply any, _ ...grpc.CallOption) (err error) {
	ctx = rpc.WithCaller(ctx, identity.Caller{Role: peer.Agent, NotAfter: time.Now().Add(time.Hour)})
	var answer proto.Message
	switch req := req.(type) {
	case *gridv1.CompareNoticesRequest:
		answer, err = noticesService{board: d.board}.Compare(ctx, req)
	case *gridv1.TradeNoticesRequest:
		answer, err = noticesService{board: d.board}.Trade(ctx, req)
	case *gridv1.SendPacketRequest:
		answer, err = d.waker.Send(ctx, req)
	case *gridv1.GreetRequest:
		answer = &gridv1.GreetReply{}
	}
	if err == nil {
		proto.Merge(reply.(proto.Message), answer)
	}
	return err
}

func (p *pool) sync(a, b *Board) {
	p.t.Helper()
	if err := a.Sync(p.t.Context(), direct{board: b}); err != nil {
		p.t.Fatal(err)
	}
}

func finished(open int64) JobState {
	return JobState{Job: KeyOf(testJob), Shards: map[uint32]Progress{0: {open: big.NewInt(open)}}}
}

func TestSyncKeepsTheNewestNotices(t *testing.T) {
	inPool(t, func(p *pool) {
		a, b, pc := p.board(peer.AlwaysOn), p.board(peer.AlwaysOn), p.asleep()
		for i := range 3 * maxTrade {
			p.sync([]*Board{a, b}[i%2], p.asleep())
		}
		p.sync(a, pc)
		must(pc.Publish(Content{}))
		p.sync(pc, b)
		p.sync(a, b)
		if len(a.all()) != 3*maxTrade+1 || !reflect.DeepEqual(digestOf(a.all()), digestOf(b.all())) || a.of(pc.self).Availability != nil {
			t.Errorf("%d and %d notices; the PC that woke has the offer %v", len(a.all()), len(b.all()), a.of(pc.self).Availability)
		}
	})
}

func TestOnlyAnInformedPeerEndsBeingOutdated(t *testing.T) {
	inPool(t, func(p *pool) {
		a, b := p.asleep(), p.asleep()
		a.Outdated.Store(true)
		b.Outdated.Store(true)
		if p.sync(a, b); !a.Outdated.Load() {
			t.Error("an outdated peer was enough")
		}
		b.Outdated.Store(false)
		if p.sync(a, b); a.Outdated.Load() {
			t.Error("it is still outdated")
		}
	})
}

func TestBoardRefuses(t *testing.T) {
	inPool(t, func(p *pool) {
		b := p.board(peer.AlwaysOn)
		resigned := func(pc *Board, change func(*gridv1.SleepNotice)) *gridv1.Envelope {
			var notice gridv1.SleepNotice
			must(0, proto.Unmarshal(pc.of(pc.self).envelope.Payload, &notice))
			change(&notice)
			return record.Sign(noticeType, must(proto.Marshal(&notice)), pc.o.Key).ToProto()
		}
		same := func(*gridv1.SleepNotice) {}
		if _, err := b.add(resigned(p.asleep(), same)); err != nil {
			t.Fatal(err)
		}
		altered, revoked, laptop := resigned(p.asleep(), same), p.asleep(), p.board(peer.Laptop)
		altered.Payload[len(altered.Payload)-1]++
		p.revoke(revoked.self)
		must(laptop.Publish(sleeper(0).Content))
		for name, e := range map[string]*gridv1.Envelope{
			"altered":               altered,
			"revoked":               resigned(revoked, same),
			"of another grid":       resigned((&pool{t: t, grid: identitytest.NewGrid(t)}).asleep(), same),
			"a laptop as office PC": resigned(laptop, func(n *gridv1.SleepNotice) { n.Class = gridv1.Class_CLASS_OFFICE }),
			"a foreign subnet":      resigned(p.asleep(), func(n *gridv1.SleepNotice) { n.Subnet = "10.9.0.0/24" }),
			"a long MAC address":    resigned(p.asleep(), func(n *gridv1.SleepNotice) { n.Offer.Mac = make([]byte, 80) }),
			"too large":             resigned(p.asleep(), func(n *gridv1.SleepNotice) { n.Offer.NativePlatform = string(make([]byte, maxNoticeBytes)) }),
			"empty":                 nil,
		} {
			if _, err := b.add(e); err == nil {
				t.Errorf("%s: accepted", name)
			}
		}
	})
}

func TestPCSupersedesItsForgottenNotice(t *testing.T) {
	inPool(t, func(p *pool) {
		pc, peerBoard := p.asleep(), p.board(peer.AlwaysOn)
		must(pc.Publish(Content{}))
		must(pc.Publish(sleeper(1).Content))
		p.sync(pc, peerBoard)
		restored := must(OpenBoard(pc.o))
		p.sync(restored, peerBoard)
		p.sync(restored, peerBoard)
		if offer := peerBoard.of(pc.self).Availability; offer != nil {
			t.Errorf("a PC that is awake may still be woken: %v", offer)
		}
	})
}

func TestBoardIsSaved(t *testing.T) {
	inPool(t, func(p *pool) {
		store := must(records.Open(records.Options{Path: filepath.Join(t.TempDir(), "db"), Root: p.grid.Root(), Reader: true, Members: func() []peer.Member { return nil }, Log: quietLog}))
		defer store.Close()
		b, kept, revoked := p.board(peer.Office), p.asleep(finished(0b10)), p.asleep()
		b.o.Storage = store
		p.sync(b, kept)
		p.sync(b, revoked)
		must(0, b.Save())
		p.revoke(revoked.self)
		must(0, b.Save())
		reopened := must(OpenBoard(b.o))
		if len(reopened.notices) != 1 || !reflect.DeepEqual(reopened.of(kept.self).Content, kept.Own()) {
			t.Errorf("after reopening: %v", reopened.notices)
		}
		time.Sleep(2 * identity.CertificateLife)
		if must(0, b.Save()); b.of(kept.self) == nil || len(b.all()) > 0 {
			t.Error("an expired notice must be unused, but stay while the date may be wrong")
		}
		for range 26 * time.Hour / records.SweepEvery {
			time.Sleep(records.SweepEvery)
			_, _, err := store.Sweep(time.Now())
			must(0, err)
		}
		if must(0, b.Save()); b.of(kept.self) != nil {
			t.Error("an expired notice stays")
		}
	})
}

func TestPCsAgreeOnTheirTurns(t *testing.T) {
	inPool(t, func(p *pool) {
		hub, laptop, subnet := p.board(peer.AlwaysOn), p.board(peer.Laptop), netip.MustParsePrefix("10.0.1.0/24")
		must(laptop.Publish(Content{Subnet: subnet}))
		pcs := []*Board{p.asleep(), p.asleep(), p.asleep()}
		for _, pc := range append(pcs, laptop) {
			p.sync(pc, hub)
		}
		turns := map[Turn]bool{}
		for _, pc := range pcs {
			p.sync(pc, hub)
			turns[pc.Turn(subnet)] = true
		}
		for rank := range 3 {
			if !turns[Turn{Subnet: subnet, Rank: rank, Of: 3}] {
				t.Errorf("no PC has turn %d: %v", rank, turns)
			}
		}
	})
}

func TestNoticeKeepsTheJobsThatFit(t *testing.T) {
	inPool(t, func(p *pool) {
		var many []JobState
		for n := range 5000 {
			many = append(many, JobState{Job: JobKey(n + 1), Stores: true, Shards: finished(0).Shards})
		}
		if kept := p.asleep(many...).Own().Jobs; len(kept) < 700 || len(kept) == len(many) || kept[0].Job != 1 {
			t.Errorf("%d jobs", len(kept))
		}
	})
}

func TestProgressCountsWhile(t *testing.T) {
	shard := jobs.ShardID{Job: testJob}
	for name, c := range map[string]struct {
		then func(p *pool, b, pc *Board)
		want bool
	}{
		"the PC is absent": {func(*pool, *Board, *Board) { time.Sleep(5 * 24 * time.Hour) }, true},
		"it stays away":    {func(*pool, *Board, *Board) { time.Sleep(6 * 24 * time.Hour) }, false},
		"it has just come": {func(_ *pool, b, pc *Board) { b.SeeMembers([]peer.Member{{ID: pc.self}}) }, true},
		"it is here": {func(_ *pool, b, pc *Board) {
			b.SeeMembers([]peer.Member{{ID: pc.self}})
			time.Sleep(deliveryTime)
			b.SeeMembers([]peer.Member{{ID: pc.self}, {ID: b.self}})
		}, false},
		"it is revoked":      {func(p *pool, _, pc *Board) { p.revoke(pc.self) }, false},
		"another is revoked": {func(p *pool, _, _ *Board) { p.revoke(id(1)) }, true},
	} {
		inPool(t, func(p *pool) {
			b, pc := p.board(peer.Office), p.asleep(finished(0))
			p.sync(b, pc)
			if c.then(p, b, pc); b.Progress(shard).Known() != c.want || b.DataOffline() != c.want || pc.Progress(shard).Known() {
				t.Errorf("%s: want %t", name, c.want)
			}
		})
	}
}

func TestProgressBeyondALedger(t *testing.T) {
	inPool(t, func(p *pool) {
		now := time.Now()
		m := &manifest.Manifest{Units: 9, Bundle: 2, Quorum: 1, Expires: now.Add(time.Hour)}
		ledgerWith := func(units ...uint64) *ledger.Ledger {
			led := ledger.New(ledger.TermsOf(testJob, m, 0))
			for _, unit := range units {
				report := &record.Report{Job: testJob, Author: id(1), Counter: unit + 1, Pack: jobs.Blob{Digest: jobs.Digest{1}, Size: 1}, Bundles: []record.BundleReport{{
					Bundle: unit / 2, Units: []record.UnitReport{{Unit: unit, Outcome: jobs.Digest{1}}},
				}}}
				must(led.AddReport(jobs.Digest{byte(unit)}, report))
			}
			return led
		}
		b := p.board(peer.Office)
		for _, led := range []*ledger.Ledger{ledgerWith(0, 1, 2, 3, 4), ledgerWith(6, 7, 8)} {
			p.sync(b, p.asleep(JobState{Job: KeyOf(testJob), Shards: map[uint32]Progress{0: ProgressOf(led, now)}}))
		}
		progress := b.Progress(jobs.ShardID{Job: testJob})
		if got := progress.Count(m, 0); got.GetOpen() != 9 || got.GetOffline() != 7 {
			t.Errorf("without a ledger: %v", got)
		}
		own := ledgerWith(0, 6, 7, 8)
		own.SetUnavailable(map[jobs.Digest]bool{{8}: true}) // A lost result must run again, whatever the notices say.
		if got, want := progress.Beyond(own, now), (Offline{Bundles: map[uint64]bool{0: true, 1: true}, Units: 3}); !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
		own.Revoke(id(1)) // So must a result of a revoked agent. Nothing is known against the units of the second bundle.
		if got, want := progress.Beyond(own, now), (Offline{Bundles: map[uint64]bool{1: true}, Units: 2}); !reflect.DeepEqual(got, want) {
			t.Errorf("after a revocation: got %+v, want %+v", got, want)
		}
	})
}

func FuzzDecodeNotice(f *testing.F) {
	content := sleeper(1).Content
	content.Jobs = []JobState{finished(5)}
	seed := contentToProto(content)
	seed.Address, seed.Class = "10.0.1.11:7745", gridv1.Class_CLASS_OFFICE
	f.Add(must(proto.Marshal(seed)))
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	f.Fuzz(func(t *testing.T, payload []byte) {
		n, err := decodeNotice(record.Sign(noticeType, payload, key))
		if err != nil {
			return
		}
		for _, purpose := range []Purpose{RunUnits, TakeJob, ReadRecords, ReadFiles} {
			s := newScene()
			s.Purpose, s.Work, s.Notices = purpose, Work{Waiting: 1}, []*Notice{n}
			if len(s.chosen()) > 0 && (n.voucher.Class != peer.Office || len(MagicPacket(n.Availability.MAC)) != 102) {
				t.Errorf("chose %+v", n)
			}
		}
	})
}
