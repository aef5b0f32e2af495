package gridclient_test

import (
	"sync"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/sleepers"
	"idlegrid/jobs"
)

func check(g *gridtest.Grid, err error) {
	g.T.Helper()
	if err != nil {
		g.T.Fatal(err)
	}
}

func connect(g *gridtest.Grid) *gridclient.Client {
	g.T.Helper()
	c, err := g.User.Connect()
	check(g, err)
	g.T.Cleanup(func() { check(g, c.Close()) })
	return c
}

func TestRefreshRecoversFromAnExpiredCertificate(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		c := connect(g)
		g.Agents[0].Stop()
		g.Coordinator.Stop()
		time.Sleep(identity.CertificateLife + time.Hour)
		if err := c.Refresh(g.T.Context()); jobs.KindOf(err) != jobs.Unavailable {
			g.T.Errorf("while the coordinator is off: %v", err)
		}
		g.Coordinator.Start()
		for range 3 {
			time.Sleep(time.Minute)
			if err := c.Refresh(g.T.Context()); err != nil {
				g.T.Error(err)
			}
		}
	})
}

// The coordinator accepts only eight connections with an expired certificate from one host.
func TestSimultaneousCommandsRenewOneLogin(t *testing.T) {
	gridtest.Run(t, 0, func(g *gridtest.Grid) {
		login := g.User.Login()
		g.Coordinator.Stop()
		time.Sleep(identity.CertificateLife + time.Hour)
		g.Coordinator.Start()
		var commands sync.WaitGroup
		for range 30 {
			commands.Go(func() {
				c, err := gridclient.Open(g.T.Context(), login)
				if err == nil {
					err = c.Close()
				}
				if err != nil {
					g.T.Error(err)
				}
			})
		}
		commands.Wait()
	})
}

// The holders are gone without notice, as after an unannounced sleep, so requests to them time out.
func TestBlobReaderWithSilentHolders(t *testing.T) {
	for name, test := range map[string]struct {
		silent    int
		forStatus bool
	}{
		"the next holder supplies the blob": {silent: 1},
		"the coordinator supplies the blob": {silent: 3},
		"a status gets it too":              {silent: 3, forStatus: true},
	} {
		t.Run(name, func(t *testing.T) {
			gridtest.Run(t, 3, func(g *gridtest.Grid) {
				j := g.Submit(1)
				time.Sleep(time.Minute)
				c, blob, ctx := connect(g), j.Manifest.Program, g.T.Context()
				for _, holder := range peer.Holders(blob.Digest, c.Members(), 3)[:test.silent] {
					g.Machine(holder).Cut()
				}
				if test.forStatus {
					ctx = sleepers.WithoutWaking(ctx)
				}
				start := time.Now()
				data, err := c.Files.BlobReader(ctx, j.ID)(blob)
				if took := time.Since(start); err != nil || jobs.DigestOf(data) != blob.Digest || took > 7*time.Second {
					g.T.Errorf("%d bytes after %s: %v", len(data), took, err)
				}
			})
		})
	}
}

func TestUnchangedLesseesAreNotSentAgain(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(time.Hour))
		j, c := g.Submit(10), connect(g)
		expect := func(lessees int, same bool) {
			time.Sleep(2 * time.Minute)
			check(g, c.RefreshPool(g.T.Context()))
			shard := jobs.ShardID{Job: j.ID}
			reply, err := c.Progress.Summary(g.T.Context(), shard, peer.Stewards(shard, c.Members())[0])
			if err != nil || len(reply.GetLessees()) != lessees || reply.GetSameLessees() != same {
				g.T.Errorf("expected %d lessees, unchanged %t: %v, %v", lessees, same, reply, err)
			}
		}
		expect(1, false)
		expect(1, true)
		g.Add(peer.AlwaysOn).Start()
		expect(2, false)
		expect(2, true)
	})
}
