package gridtest_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"idlegrid/agent"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs/manifest"
)

// withFiles gives a job n inputs of 64 KiB, the same ones on every call.
func withFiles(t *testing.T, u *gridtest.User, n int) (func(*manifest.Manifest), []manifest.Input) {
	t.Helper()
	var inputs []manifest.Input
	for i := range n {
		inputs = append(inputs, manifest.Input{Path: fmt.Sprintf("%03d", i), Blob: u.AddFile(bytes.Repeat([]byte{byte(i)}, 64<<10))})
	}
	list, err := manifest.EncodeInputs(inputs)
	if err != nil {
		t.Fatal(err)
	}
	blob := u.AddFile(list)
	return func(m *manifest.Manifest) { m.Inputs = blob }, inputs
}

// Files travel once per submitter. Another submitter has to supply the bytes.
func TestSecondJobSendsNoFiles(t *testing.T) {
	const files, size = 16, 16 * 64 << 10
	gridtest.Run(t, 5, func(g *gridtest.Grid) {
		for i, c := range []struct {
			by   *gridtest.User
			sent int64 // copies uploaded
		}{{g.User, 1}, {g.User, 0}, {g.NewUser(peer.Submitter, "bob"), 1}} {
			change, inputs := withFiles(t, c.by, files)
			uploaded, seeded := g.Net.Sent(c.by.IP), g.Net.Sent(g.Coordinator.IP)
			j := c.by.Submit(1, change)
			uploaded, seeded = g.Net.Sent(c.by.IP)-uploaded, g.Net.Sent(g.Coordinator.IP)-seeded
			if uploaded/size != c.sent || c.sent == 0 && uploaded+seeded > size/8 || seeded/size > c.sent*peer.Copies {
				t.Errorf("job %d: %d bytes uploaded and %d seeded, for files of %d", i, uploaded, seeded, size)
			}
			for _, in := range inputs {
				holders := 0
				for _, m := range g.Agents {
					e, _ := m.Node().Blobs.Entry(in.Blob.Digest)
					if slices.ContainsFunc(e.Claims, func(h blobs.Held) bool { return h.Claim == blobs.For(j.ID) }) {
						holders++
					}
				}
				if holders != peer.Copies {
					t.Errorf("job %d: input %s has %d holders", i, in.Path, holders)
				}
			}
			j.Await(10 * time.Minute)
			j.Complete()
		}
	})
}

func TestDamagedFileIsUploadedAgain(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		first := g.User.SubmitProgram([]byte("program"), 1)
		file, err := g.Coordinator.Node().Blobs.Path(first.Manifest.Program.Digest)
		if err := errors.Join(err, os.WriteFile(file, []byte("damaged"), 0o600)); err != nil {
			t.Fatal(err)
		}
		g.User.SubmitProgram([]byte("program"), 2)
		if text, err := os.ReadFile(file); string(text) != "program" {
			t.Errorf("the coordinator has %q: %v", text, err)
		}
	})
}

// The only agent that may run the job finds all its files damaged. It must not back off once for each.
func TestAgentReplacesManyDamagedFilesAtOnce(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		var inputs []manifest.Input
		for i := range 20 {
			inputs = append(inputs, manifest.Input{Path: fmt.Sprint(i), Blob: g.User.AddFile(fmt.Append(nil, "input ", i))})
		}
		list, err := manifest.EncodeInputs(inputs)
		if err != nil {
			t.Fatal(err)
		}
		listed, pc := g.User.AddFile(list), g.Agents[0]
		pc.SetAllotment(agent.Allotment{})
		j := g.Submit(1, func(m *manifest.Manifest) { m.Inputs = listed })
		for _, in := range inputs {
			file, err := pc.Node().Blobs.Path(in.Blob.Digest)
			if err := errors.Join(err, os.WriteFile(file, []byte("damaged"), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		pc.SetAllotment(agent.Allotment{Slots: gridtest.Slots})
		j.Await(20 * time.Second)
	})
}
