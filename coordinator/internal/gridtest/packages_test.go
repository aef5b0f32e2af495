package gridtest_test

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

func TestFailedPackageCheckStopsOnlyJobsWithPackages(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		var works atomic.Bool
		g.Agents[0].SandboxChecks = func() executor.SandboxChecks {
			if works.Load() {
				return executor.SandboxChecks{{Required: true}, {Err: errors.New("no null device")}}
			}
			return executor.SandboxChecks{{Required: true, Err: errors.New("denied")}}
		}
		allowNative(g, func() error { return nil })
		expectTested := func(want ...string) {
			reply, err := inventoryClient(g).Platforms(g.T.Context(), &gridv1.InventoryRequest{})
			if err != nil || len(reply.GetNative()) != 1 || !slices.Equal(reply.GetPackagesTested(), want) {
				t.Errorf("platforms: %v, %v; want packages on %q", reply, err, want)
			}
		}
		g.Submit(2, nativeJob(0, 64<<20)).Await(time.Minute)
		list, err := manifest.EncodeInputs([]manifest.Input{{
			Path: manifest.PackageFolder(jobs.Platform()) + "00000/a.conda", Role: manifest.RolePackage, Blob: g.User.AddFile([]byte("a")),
		}})
		if err != nil {
			t.Fatal(err)
		}
		j := g.Submit(2, nativeJob(0, 64<<20), func(m *manifest.Manifest) { m.Inputs, m.Features = g.User.AddFile(list), []string{"roles"} })
		time.Sleep(10 * time.Minute)
		if g.Started() != 2 || j.Done() {
			t.Errorf("%d units have started; the job with packages is done: %v", g.Started(), j.Done())
		}
		expectTested()
		agent := g.Agents[0].Node()
		conn, err := g.Coordinator.Node().Dialer.Conn(agent.Address(), agent.ID())
		if err != nil {
			t.Fatal(err)
		}
		reply, err := gridv1.NewSchedulingClient(conn).Obstacles(g.T.Context(), &gridv1.WaitingRequest{Jobs: [][]byte{j.ID[:]}})
		if !slices.Equal(reply.GetObstacles(), []gridv1.Obstacle{gridv1.Obstacle_OBSTACLE_SANDBOX}) {
			t.Errorf("obstacles: %v, %v", reply, err)
		}
		works.Store(true)
		if j.Await(time.Minute); j.Accepted() != 2 {
			t.Errorf("%d units succeeded", j.Accepted())
		}
		time.Sleep(peer.CheckInEvery)
		expectTested(jobs.Platform())
	})
}

func TestPCsThatCannotInstallFailNoUnit(t *testing.T) {
	gridtest.Run(t, 4, func(g *gridtest.Grid) {
		for _, m := range g.Agents[1:] {
			m.FailPreparing(&executor.UnusableError{Failure: jobs.Failure{Kind: jobs.FailureInput, Text: "the post-link script failed"}})
		}
		g.Work(gridtest.Takes(time.Second))
		j := g.Submit(200, func(m *manifest.Manifest) { m.Retries, m.MaxFailures = 2, manifest.HoldIfFirstFail })
		if took := j.Await(time.Hour); j.Accepted() != 200 || took > 5*time.Minute {
			t.Errorf("%d units succeeded in %s", j.Accepted(), took)
		}
	})
}

func TestPCsWithoutScriptsTryAJobOnlyOnce(t *testing.T) {
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		var attempts atomic.Int32
		g.Prepare(func(*executor.Program) error {
			attempts.Add(1)
			return executor.ErrNoScripts
		})
		g.Work(gridtest.Takes(time.Second))
		j := g.Submit(20, func(m *manifest.Manifest) { m.MaxFailures = manifest.HoldIfFirstFail })
		if time.Sleep(time.Hour); attempts.Load() != 3 || j.Done() {
			t.Errorf("%d attempts to install; the job is done: %v", attempts.Load(), j.Done())
		}
		g.Prepare(func(*executor.Program) error { return nil })
		other := g.Submit(20)
		if other.Await(time.Minute); other.Accepted() != 20 {
			t.Errorf("%d units of another job succeeded", other.Accepted())
		}
		if j.Await(6 * time.Hour); j.Accepted() != 20 {
			t.Errorf("%d units succeeded once scripts worked", j.Accepted())
		}
	})
}
