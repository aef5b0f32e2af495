package seeding_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/blobs/blobstest"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/jobtest"
	"idlegrid/coordinator/internal/seeding"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// scene is a seeder and a pool that writes down what it is given.
type scene struct {
	*jobtest.Pool
	seeder *seeding.Seeder
	blobs  *blobs.Dir

	mu       sync.Mutex // guards everything below
	steps    []string   // push, blob and fresh, in order; pushes to several agents at once are one step
	pushed   map[string][]jobs.AgentID
	off      map[jobs.AgentID]bool
	sources  map[jobs.Digest]jobs.AgentID // of the blobs that were forwarded
	refuse   bool
	noHolder bool
	placing  func(context.Context) // what happens while a blob is on its way
}

func newScene(t *testing.T, agents int) *scene {
	s := &scene{
		Pool: jobtest.NewPool(t, agents), blobs: blobstest.NewStore(t, 0),
		pushed: map[string][]jobs.AgentID{}, off: map[jobs.AgentID]bool{}, sources: map[jobs.Digest]jobs.AgentID{},
	}
	s.Answer = s.answer
	s.restart()
	return s
}

func (s *scene) restart() {
	s.seeder = seeding.New(seeding.Options{
		Store: s.Store, Blobs: s.blobs, Holders: s, Dial: s.Dial, Members: s.Members,
		Log: slog.New(slog.DiscardHandler),
	})
}

func (s *scene) answer(to jobs.AgentID, method string, request any) (proto.Message, error) {
	push, ok := request.(*gridv1.PushRequest)
	if !ok || len(push.GetRecords()) != 1 {
		return nil, jobs.Errorf(jobs.Invalid, "%s with %v", method, request)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.off[to] {
		return nil, jobs.Errorf(jobs.Unavailable, "this agent is off")
	}
	if s.refuse {
		return &gridv1.PushReply{Refused: []*gridv1.Refusal{{Reason: "the clocks differ"}}}, nil
	}
	step := "push"
	if push.GetFresh() {
		step = "fresh"
	}
	s.note(step)
	s.pushed[step] = append(s.pushed[step], to)
	return nil, nil
}

// note writes a step down, unless it goes on.
func (s *scene) note(step string) {
	if n := len(s.steps); n == 0 || s.steps[n-1] != step {
		s.steps = append(s.steps, step)
	}
}

func (s *scene) Forward(ctx context.Context, job jobs.JobID, b jobs.Blob, members []peer.Member, o blobs.Forwarding) ([]record.Envelope, error) {
	s.mu.Lock()
	s.sources[b.Digest] = o.Source
	s.mu.Unlock()
	if s.placing != nil {
		s.placing(ctx)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.noHolder {
		return nil, jobs.Errorf(jobs.Unavailable, "no holder answers")
	}
	s.note(fmt.Sprintf("blob %d to %d, %d needed", b.Size, len(peer.Holders(b.Digest, members, peer.Copies)), peer.Needed(members)))
	return make([]record.Envelope, peer.Needed(members)), nil
}

// seed hands a job over. Where it goes to none of the agents that are here, it has to say why.
func (s *scene) seed(t *testing.T, job records.Job, want int) {
	t.Helper()
	n, why := s.seeder.Seed(t.Context(), job.ID, true)
	if n != want || (why != nil) != (want == 0 && len(s.Agents()) > 0) {
		t.Errorf("handed over to %d agents, expected %d: %v", n, want, why)
	}
}

// withInputs gives the job two inputs, one of them twice, whose list is in the store.
func (s *scene) withInputs(t *testing.T) records.Job {
	t.Helper()
	a, b := jobs.Blob{Digest: jobs.DigestOf([]byte("a")), Size: 1}, jobs.Blob{Digest: jobs.DigestOf([]byte("bb")), Size: 2}
	list, err := manifest.EncodeInputs([]manifest.Input{{Path: "a", Blob: a}, {Path: "b", Blob: b}, {Path: "c", Blob: a}})
	if err != nil {
		t.Fatal(err)
	}
	in := jobs.Blob{Digest: jobs.DigestOf(list), Size: int64(len(list))}
	job := s.Admit("inputs", func(m *manifest.Manifest) { m.Inputs = in })
	if err := s.blobs.Put(blobs.For(job.ID), in, bytes.NewReader(list)); err != nil {
		t.Fatal(err)
	}
	return job
}

// TestOrder hands a job over: the manifest first, or nobody would take its blobs, and the word that it is
// fresh last, when all that a unit needs is in place.
func TestOrder(t *testing.T) {
	s := newScene(t, 5)
	job := s.withInputs(t)
	s.seed(t, job, peer.Copies)
	size := job.Manifest.Inputs.Size
	blob := func(size int64) string { return fmt.Sprintf("blob %d to 3, 2 needed", size) }
	want := []string{"push", blob(7), blob(1), blob(size), blob(2), "fresh"}
	slices.Sort(s.steps[2:5]) // These are sent concurrently.
	if !slices.Equal(s.steps, want) {
		t.Errorf("steps %q, expected %q", s.steps, want)
	}
	stewards := peer.Stewards(jobs.ShardID{Job: job.ID}, s.Members())
	if len(s.pushed["fresh"]) != len(stewards) {
		t.Errorf("%d agents were told that it is fresh, expected %d stewards", len(s.pushed["fresh"]), len(stewards))
	}
	for _, m := range append(stewards, peer.Holders(job.Manifest.Program.Digest, s.Members(), peer.Copies)...) {
		if !slices.Contains(s.pushed["push"], m.ID) {
			t.Errorf("%s, a steward or holder, was not given the manifest", m.Address)
		}
	}
	s.seed(t, job, peer.Copies) // and not again
	if len(s.steps) != len(want) {
		t.Errorf("a job that was handed over is handed over again: %q", s.steps)
	}
}

func TestSmallPool(t *testing.T) {
	s := newScene(t, 1)
	s.seed(t, s.Admit("one", nil), 1)
	if want := []string{"push", "blob 7 to 1, 1 needed", "fresh"}; !slices.Equal(s.steps, want) {
		t.Errorf("steps %q, expected %q", s.steps, want)
	}
}

// TestFaults lets agents be off, refuse or hold nothing: as long as one steward has the job it goes on.
func TestFaults(t *testing.T) {
	s := newScene(t, 3)
	job := s.Admit("faults", nil)
	if n, why := s.seeder.Seed(t.Context(), jobs.JobID{1}, true); n != 0 || why == nil {
		t.Errorf("a job that nobody knows was handed over to %d, %v", n, why)
	}
	s.noHolder = true
	s.seed(t, job, 0)
	s.noHolder, s.refuse = false, true
	s.seed(t, job, 0)
	s.refuse = false
	for _, a := range s.Agents() {
		s.off[a.ID] = true
	}
	s.seed(t, job, 0)
	delete(s.off, s.Agents()[1].ID)
	s.seed(t, job, 1)
}

// TestP5EndedIsNotHandedOver ends a job before its hand-over, and another while a blob is on its way.
func TestP5EndedIsNotHandedOver(t *testing.T) {
	s := newScene(t, 3)
	gone, job := s.Admit("gone", nil), s.withInputs(t)
	s.Cancel(gone.ID)
	s.seed(t, gone, 0)
	if len(s.steps) > 0 {
		t.Errorf("of a cancelled job: %q", s.steps)
	}
	s.placing = func(ctx context.Context) {
		s.Cancel(job.ID)
		s.seeder.Ended(job.ID)
		if ctx.Err() == nil {
			t.Error("the blob is still on its way")
		}
	}
	s.seed(t, job, 0)
	s.placing = nil
	s.seed(t, job, 0)
	if want := []string{"push", "blob 7 to 3, 2 needed"}; !slices.Equal(s.steps, want) {
		t.Errorf("steps %q, expected %q", s.steps, want)
	}
}

// TestHandOverBesideAHungSteward: a steward that has gone just now, of which nobody has heard that yet, is not waited for
// until its calls fail.
func TestHandOverBesideAHungSteward(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t, 3)
		s.Hung = map[jobs.AgentID]bool{s.Agents()[0].ID: true}
		begun := time.Now()
		s.seed(t, s.Admit("evening", nil), 2)
		if took := time.Since(begun); took > 7*time.Second {
			t.Errorf("it took %s", took)
		}
	})
}

// TestLongHandOver: agents are sent to a job's holders for a minute, and not for as long as its last blob takes.
func TestLongHandOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t, 3)
		job := s.Admit("large", nil)
		s.placing = func(context.Context) {
			for at, want := range []bool{true, true, false} {
				if s.seeder.Busy(job.ID) != want {
					t.Errorf("after %d times 40 s agents get blobs here: %t", at, want)
				}
				time.Sleep(40 * time.Second)
			}
		}
		s.seed(t, job, 3)
		if s.seeder.Busy(job.ID) {
			t.Error("it is under way when it is done")
		}
	})
}

// TestLargeJobsOfOne: somebody's large jobs hold up their own, of which agents get the blobs here meanwhile, and nobody
// else's.
func TestLargeJobsOfOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t, 3)
		arrived := make(chan struct{})
		s.placing = func(context.Context) { <-arrived }
		var work sync.WaitGroup
		var last records.Job
		for n := range 5 {
			last = s.Admit(fmt.Sprint("large-", n), nil)
			work.Go(func() { s.seed(t, last, 3) })
			synctest.Wait()
		}
		s.placing = nil
		s.SubmitAs("bob")
		s.seed(t, s.Admit("small", nil), 3)
		if !s.seeder.Busy(last.ID) {
			t.Error("agents get the blobs of a new job here at once")
		}
		time.Sleep(time.Minute)
		if s.seeder.Busy(last.ID) {
			t.Error("nobody gives agents the blobs of a job that waits")
		}
		close(arrived)
		work.Wait()
	})
}

// TestRun admits a job while no agent is here.
func TestRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t, 2)
		agents := s.Agents()
		s.SetAgents(nil)
		known, lost := s.Admit("known", nil), s.withInputs(t)
		program := []byte("program")
		if err := s.blobs.Put(blobs.For(known.ID), known.Manifest.Program, bytes.NewReader(program)); err != nil {
			t.Fatal(err)
		}
		if err := blobs.Forget(s.blobs, lost.ID); err != nil { // as with the disk
			t.Fatal(err)
		}
		stop := s.start()
		synctest.Wait()
		s.seed(t, s.Admit("new", func(m *manifest.Manifest) { m.Program.Size = 8 }), 0)
		time.Sleep(time.Minute)
		synctest.Wait()
		if len(s.steps) != 0 {
			t.Errorf("without agents: %q", s.steps)
		}
		s.SetAgents(agents)
		time.Sleep(10 * time.Second)
		stop()
		// The two go side by side. The known job may have been lent by those who have it, and is not called fresh.
		blob, fresh := slices.Index(s.steps, "blob 8 to 2, 2 needed"), slices.Index(s.steps, "fresh")
		if blob < 0 || fresh < blob || len(s.pushed["fresh"]) != 2 || !slices.Contains(s.steps, "blob 7 to 2, 2 needed") {
			t.Errorf("steps %q, fresh to %d agents", s.steps, len(s.pushed["fresh"]))
		}
		for _, id := range []jobs.JobID{known.ID, lost.ID} {
			if n, why := s.seeder.Seed(t.Context(), id, false); n != 2 {
				t.Errorf("a job that was known was handed over to %d, %v", n, why)
			}
		}
		for _, step := range s.steps {
			if strings.Contains(step, "blob") && !strings.Contains(step, "blob 7") && !strings.Contains(step, "blob 8") {
				t.Errorf("%s, which is not here", step)
			}
		}
	})
}

// start runs the seeder until the returned function is called.
func (s *scene) start() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.seeder.Run(ctx)
	}()
	return func() {
		cancel()
		<-done
	}
}

func TestReusedBlobsAreNotPlacedAgain(t *testing.T) {
	for _, oneLacksThem := range []bool{false, true} {
		s := newScene(t, 3)
		job, a := s.withInputs(t), jobs.Blob{Digest: jobs.DigestOf([]byte("a")), Size: 1}
		if err := s.blobs.Put(blobs.For(jobs.JobID{1}), a, strings.NewReader("a")); err != nil {
			t.Fatal(err)
		}
		first := s.Agents()[0].ID
		s.Answer = func(to jobs.AgentID, method string, request any) (proto.Message, error) {
			if have, ok := request.(*gridv1.HaveRequest); ok && have.GetReuse() {
				return &gridv1.HaveReply{Have: []bool{!oneLacksThem || to != first}}, nil
			}
			return s.answer(to, method, request)
		}
		s.seed(t, job, 3)
		if slices.Contains(s.steps, "blob 1 to 3, 2 needed") != oneLacksThem || !slices.Contains(s.steps, "blob 2 to 3, 2 needed") {
			t.Errorf("one holder lacks the blob: %v; steps: %q", oneLacksThem, s.steps)
		}
	}
}

// withLargeFiles admits a job with one small shared file, and files of 20 MiB for single units, whose digests are {2, n}.
func (s *scene) withLargeFiles(t *testing.T, files int) records.Job {
	t.Helper()
	const size = 20 << 20
	inputs := []manifest.Input{{Path: "shared", Blob: jobs.Blob{Digest: jobs.Digest{1}, Size: 1}}}
	for n := range files {
		blob := jobs.Blob{Digest: jobs.Digest{2, byte(n)}, Size: size}
		inputs = slices.Insert(inputs, n, manifest.Input{Path: fmt.Sprintf("data/%02d", n), Role: manifest.RolePerUnit, Blob: blob})
	}
	list, err := manifest.EncodeInputs(inputs)
	in := jobs.Blob{Digest: jobs.DigestOf(list), Size: int64(len(list))}
	job := s.Admit("large", func(m *manifest.Manifest) { m.Inputs = in })
	if err := errors.Join(err, s.blobs.Put(blobs.For(job.ID), in, bytes.NewReader(list))); err != nil {
		t.Fatal(err)
	}
	return job
}

func TestAnAgentThatFetchesAheadBecomesTheSource(t *testing.T) {
	s := newScene(t, 1)
	job, agent := s.withLargeFiles(t, 20), identity.Caller{Role: peer.Agent, ID: jobs.AgentID{7}}
	fetched, failed, retried, bySubmitter := jobs.Digest{2, 19}, jobs.Digest{2, 18}, jobs.Digest{2, 17}, jobs.Digest{2, 16}
	fetch := sync.OnceFunc(func() {
		s.seeder.Reading(agent, job.ID, fetched)(nil)
		s.seeder.Reading(agent, job.ID, failed)(io.ErrUnexpectedEOF)
		s.seeder.Reading(agent, job.ID, retried)(io.ErrUnexpectedEOF)
		s.seeder.Reading(agent, job.ID, retried)(nil)
		s.seeder.Reading(identity.Caller{Role: peer.Submitter, ID: jobs.AgentID{8}}, job.ID, bySubmitter)(nil)
	})
	s.placing = func(context.Context) { fetch() }
	s.seed(t, job, 1)
	for digest, want := range map[jobs.Digest]jobs.AgentID{fetched: agent.ID, failed: {}, retried: agent.ID, bySubmitter: {}} {
		if got, forwarded := s.sources[digest]; got != want || !forwarded {
			t.Errorf("file %d: forwarded %t, from %s", digest[1], forwarded, got.Short())
		}
	}
}

func TestASlowDownloadHoldsUpNoOtherFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t, 1)
		job := s.withLargeFiles(t, 20)
		firstDeferred := jobs.Digest{2, byte(2 * len(s.Members()))}
		fetch := sync.OnceFunc(func() {
			s.seeder.Reading(identity.Caller{Role: peer.Agent, ID: jobs.AgentID{7}}, job.ID, firstDeferred)
		})
		s.placing = func(context.Context) { fetch() }
		time.AfterFunc(time.Second, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			if _, forwarded := s.sources[jobs.Digest{2, 19}]; !forwarded {
				t.Error("the last file waits for the download of another")
			}
		})
		if s.seed(t, job, 1); !s.sources[firstDeferred].IsZero() {
			t.Error("an unfinished download became the source")
		}
	})
}

func TestRunLeavesANewJobToItsSubmission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t, 1)
		go s.seeder.Run(t.Context())
		time.Sleep(time.Second)
		job := s.withInputs(t)
		time.Sleep(2 * time.Second) // Run looks once.
		if s.seed(t, job, 1); !slices.Contains(s.steps, "fresh") {
			t.Errorf("the stewards were not told that the job is new: %q", s.steps)
		}
	})
}

func TestUnitsStartWhileLargeFilesArePlaced(t *testing.T) {
	const files = 20
	s := newScene(t, 1)
	job := s.withLargeFiles(t, files)
	s.placing = func(context.Context) { // The holders fail after the start, when the coordinator serves the files itself.
		s.mu.Lock()
		defer s.mu.Unlock()
		s.noHolder = !s.seeder.Busy(job.ID)
	}
	s.seed(t, job, 0)
	if last := len(s.steps) - 1; s.steps[last] != "fresh" || !slices.Contains(s.steps, "blob 1 to 1, 1 needed") {
		t.Errorf("the job did not start after its shared file: %q", s.steps)
	}
	if p, want := s.seeder.Progress(job.ID), files-2*len(s.Members()); p.Waits != want || !strings.Contains(fmt.Sprint(p.Why), "units have started") {
		t.Errorf("%d files are left, want %d: %v", p.Waits, want, p.Why)
	}
	s.placing, s.noHolder, s.steps = nil, false, nil
	if s.seed(t, job, 1); slices.Contains(s.steps, "fresh") {
		t.Errorf("a job that has started is announced as fresh again: %q", s.steps)
	}
}
