package gridclient_test

import (
	"errors"
	"os"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/gridclient/download"
)

func TestDamagedCopiesOfAPackAreNotUsed(t *testing.T) {
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		for _, test := range []struct{ position, holders int }{{0, 1}, {20, 1}, {-1, 1}, {0, 3}, {20, 3}, {-1, 3}} { // length, index, outcome
			j := g.Submit(1)
			j.Await(time.Minute)
			time.Sleep(time.Minute)
			c, ctx := connect(g), g.T.Context()
			check(g, c.Jobs.LoadNamed(ctx, j.ID.String()))
			job, err := c.Jobs.Store.Job(j.ID)
			check(g, err)
			tries, err := c.Progress.Tries(ctx, job, 0, false)
			check(g, err)
			pack, intact, damaged := tries[0].From.Pack.Digest, 0, 0
			for _, holder := range peer.Holders(pack, c.Members(), 3) {
				file, err := g.Machine(holder).Node().Blobs.Path(pack)
				if err != nil {
					continue
				}
				if damaged == test.holders {
					intact++
					continue
				}
				data, err := os.ReadFile(file)
				check(g, err)
				data[(test.position+len(data))%len(data)] ^= 1
				check(g, errors.Join(os.Chmod(file, 0o600), os.WriteFile(file, data, 0o600)))
				damaged++
			}
			o, err := c.Files.Outcome(ctx, job, 0, tries[0])
			if test.holders == 1 && (err != nil || o.Digest() != tries[0].Outcome) || test.holders > 1 && !errors.As(err, &download.UnfetchedError{}) {
				g.T.Errorf("%+v, with %d intact copies: %v", test, intact, err)
			}
			if errors.Is(err, download.ErrHoldersOff) {
				g.T.Errorf("%+v: all PCs are on, but: %v", test, err)
			}
		}
	})
}

func TestPackOnPCsThatAreOff(t *testing.T) {
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		j := g.Submit(1)
		j.Await(time.Minute)
		c, ctx := connect(g), g.T.Context()
		check(g, c.Jobs.LoadNamed(ctx, j.ID.String()))
		job, err := c.Jobs.Store.Job(j.ID)
		check(g, err)
		tries, err := c.Progress.Tries(ctx, job, 0, false)
		check(g, err)
		for _, m := range g.Agents {
			m.Cut()
		}
		for _, after := range []time.Duration{0, 5 * time.Minute} { // At first, the pool still lists them.
			time.Sleep(after)
			check(g, c.RefreshPool(ctx))
			if _, err := c.Files.Outcome(ctx, job, 0, tries[0]); !errors.Is(err, download.ErrHoldersOff) {
				g.T.Errorf("after %s: %v", after, err)
			}
		}
	})
}
