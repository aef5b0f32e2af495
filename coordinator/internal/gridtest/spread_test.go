package gridtest_test

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/benchsize"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/testenv"
)

// spread is how a shared input reached the PCs of an office.
type spread struct {
	allBusy, done time.Duration // after the submission began; allBusy is 0 if the slots were never all in use
	mostCopies    float64       // that one PC sent
}

// measureSpread gives idle office PCs a job with one shared input and six units of 10 s for each slot.
func measureSpread(t *testing.T, pcs int, size int64) (s spread) {
	synctest.Test(t, func(t *testing.T) {
		g := gridtest.New(t)
		for range pcs {
			m := g.Add(peer.Office)
			m.Owner = &gridtest.Owner{}
			m.Start()
		}
		time.Sleep(6 * time.Minute) // until the owners count as away
		data := make([]byte, size)
		if _, err := rand.NewChaCha8([32]byte{}).Read(data); err != nil {
			t.Fatal(err)
		}
		list, err := manifest.EncodeInputs([]manifest.Input{{Path: "data", Blob: g.User.AddFile(data)}})
		if err != nil {
			t.Fatal(err)
		}
		g.Work(gridtest.Takes(10 * time.Second))
		slots, before, began := pcs*gridtest.Slots, sent(g), time.Now()
		for j := g.Submit(uint64(6*slots), func(m *manifest.Manifest) { m.Inputs = g.User.AddFile(list) }); !j.Done(); time.Sleep(time.Second) {
			if s.allBusy == 0 && g.Running() == slots {
				s.allBusy = time.Since(began)
			}
			if time.Since(began) > 20*time.Minute {
				t.Fatal("the job does not finish")
			}
		}
		s.done = time.Since(began)
		after := sent(g)
		for _, m := range g.Agents {
			s.mostCopies = max(s.mostCopies, copies(after[m]-before[m], size))
		}
		t.Logf("figure: %d PCs, %d MiB: all slots run after %.0f s, the job takes %.0f s; one PC sends at most %.1f copies, the coordinator %.1f",
			pcs, size>>20, s.allBusy.Seconds(), s.done.Seconds(), s.mostCopies, copies(after[g.Coordinator]-before[g.Coordinator], size))
	})
	return s
}

// BENCH_SCALE multiplies the number of PCs.
func TestSharedInputSpreadsThroughAnOffice(t *testing.T) {
	testenv.Nightly(t)
	s := measureSpread(t, benchsize.ScalePool(t, 40, benchsize.Room{Memory: 0.6, Files: 1.5}), 32<<20)
	if s.mostCopies > 6 || s.done > 85*time.Second {
		t.Errorf("one PC sent %.1f copies and the job took %s, expected at most 6 and 85 s", s.mostCopies, s.done)
	}
}

// Three holders serve two readers each, so half of the other twelve PCs get the input from a PC that is still receiving it.
func TestSharedInputIsRelayed(t *testing.T) {
	testenv.Slow(t)
	gridtest.Long(t)
	if s := measureSpread(t, 15, 16<<20); s.mostCopies > 2.5 || s.allBusy == 0 || s.allBusy > 11*time.Second {
		t.Errorf("one PC sent %.1f copies and all slots ran after %s, expected at most 2.5 and 11 s", s.mostCopies, s.allBusy)
	}
}
