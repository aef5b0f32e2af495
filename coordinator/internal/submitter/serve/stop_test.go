package serve

import (
	"errors"
	"testing"
	"time"

	"idlegrid/agent"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

func TestUnitThatIsStoppedBetweenAttemptsKeepsItsFailure(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		g.Work(func(gridtest.Unit) gridtest.Result {
			return gridtest.Result{Takes: 2 * time.Minute, Failure: jobs.Failure{Kind: jobs.FailureTrap, Text: "bad"}}
		})
		submitted := g.Submit(1, func(m *manifest.Manifest) { m.Retries, m.Timeout = 2, time.Hour })
		time.Sleep(3 * time.Minute)
		g.Agents[0].SetAllotment(agent.Allotment{GiveBack: true})
		time.Sleep(time.Minute)
		client, err := g.User.Connect()
		if err != nil {
			g.T.Fatal(err)
		}
		_, err = client.Publisher.StopUnits(g.T.Context(), records.Job{ID: submitted.ID, Manifest: submitted.Manifest}, []uint64{0})
		if err = errors.Join(err, client.Close()); err != nil {
			g.T.Fatal(err)
		}
		s := gridSession(g)
		s.attach("a", submitted.ID.String())
		if e := s.finish("a", "incomplete", 0, 1)[0]; !e.Stopped || e.Failure.Text != "bad" {
			g.T.Errorf("%+v", e)
		}
	})
}
