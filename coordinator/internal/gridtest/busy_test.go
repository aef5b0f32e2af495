package gridtest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/rpc"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/collect"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/submitting"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/testenv"
	"idlegrid/jobs/upload"
)

// submitAndCollect does what gridctl parallel does with a job of one unit.
func submitAndCollect(ctx context.Context, login gridclient.Options, m *manifest.Manifest, program upload.File) (err error) {
	payload, err := m.Encode()
	if err != nil {
		return err
	}
	c, err := gridclient.Open(ctx, login)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	if _, err := c.Submitter.Submit(ctx, payload, map[jobs.Blob]submitting.Source{program.Blob: {Open: program.Open}}, submitting.Options{}); err != nil {
		return fmt.Errorf("submit: %w", err)
	}
	id := jobs.JobID(jobs.DigestOf(payload))
	j, err := job.Open(ctx, c, id.String(), job.Options{Observer: true})
	if err != nil {
		return err
	}
	var stored atomic.Int64
	sink := &collect.Func{Store: func(uint64, *results.Result) error { stored.Add(1); return nil }}
	if result, err := collect.Run(ctx, j, sink, collect.Options{Until: collect.Finished}); err != nil || stored.Load() != 1 {
		return fmt.Errorf("%d results: %w", stored.Load(), errors.Join(err, result.Undelivered))
	}
	admitted, err := c.Jobs.Store.Job(id)
	if err == nil {
		_, err = c.Publisher.Seal(ctx, admitted)
	}
	return err
}

// leaveConnections occupies, for five minutes, all but some of the connections that a machine allows the grid's user.
func leaveConnections(g *gridtest.Grid, m *gridtest.Machine, free int) {
	const maxByLogin = 256
	id := g.User.Identity
	for range maxByLogin - free {
		d := rpc.NewDialer(rpc.DialOptions{Identity: func() *identity.Identity { return id }, Root: id.Root, Dial: g.Net.Host(g.User.IP).Dial})
		g.T.Cleanup(d.Close)
		if err := rpc.Ping(g.T.Context(), d.WatchedConn(m.Node().Address(), m.Node().ID(), time.Second)); err != nil {
			g.T.Fatal(err)
		}
	}
}

func TestSimultaneousCommandsFromOneHost(t *testing.T) {
	for name, c := range map[string]struct {
		commands, logins int
		unitTime         time.Duration
		prepare          func(*gridtest.Grid)
	}{
		"small":         {commands: 24, logins: 1},
		"one login":     {commands: 60, logins: 1, unitTime: 5 * time.Second},
		"twenty logins": {commands: 60, logins: 20},
		"slow link":     {commands: 60, logins: 1, prepare: func(g *gridtest.Grid) { g.Net.AddLink("10.0.2.0/24", 500e3) }},
		"released limits": {commands: 60, logins: 1, unitTime: 15 * time.Second, prepare: func(g *gridtest.Grid) {
			for _, m := range append(g.On(), g.Coordinator) {
				leaveConnections(g, m, 32)
			}
		}},
		"relayed": {commands: 95, logins: 1, prepare: func(g *gridtest.Grid) {
			for _, m := range g.Agents {
				g.Net.Partition([]string{g.User.IP}, []string{m.IP})
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			if name != "small" {
				testenv.Nightly(t)
			}
			gridtest.Long(t)
			gridtest.Run(t, 3, func(g *gridtest.Grid) {
				g.Work(gridtest.Takes(c.unitTime))
				users, logins := []*gridtest.User{g.User}, []gridclient.Options{g.User.Login()}
				for i := 1; i < c.logins; i++ {
					u := g.NewUser(peer.Submitter, fmt.Sprint("user", i))
					u.IP = g.User.IP
					users, logins = append(users, u), append(logins, u.Login())
				}
				if c.prepare != nil {
					c.prepare(g)
				}
				ctx, cancel := context.WithTimeout(g.T.Context(), time.Hour)
				defer cancel()
				var commands sync.WaitGroup
				start := time.Now()
				for i := range c.commands {
					m, program := users[i%c.logins].NewManifest(1)
					commands.Go(func() {
						if err := submitAndCollect(ctx, logins[i%c.logins], m, program); err != nil {
							g.T.Errorf("command %d, after %v: %v", i, time.Since(start), err)
						}
					})
				}
				commands.Wait()
				g.T.Logf("%d commands took %v", c.commands, time.Since(start))
			})
		})
	}
}

func TestBusyCoordinatorIsNotReportedAsDown(t *testing.T) {
	gridtest.Long(t)
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		leaveConnections(g, g.Coordinator, 0)
		var notices []string
		login := g.User.Login()
		login.OnBusy = func(text string) { notices = append(notices, text) }
		m, program := g.User.NewManifest(1)
		err := submitAndCollect(g.T.Context(), login, m, program)
		text := fmt.Sprint(err)
		if !strings.HasPrefix(text, "submit: the coordinator is still busy after 2m") || !strings.Contains(text, "too many connections of this login") {
			g.T.Errorf("the error is: %v", err)
		}
		if len(notices) != 1 {
			g.T.Errorf("notices: %q", notices)
		}
	})
}
