package gridtest_test

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

// workplaceStep is how often a workplace applies its events and checks its jobs, in hours.
const workplaceStep = 2. / 60

// workplace is an office whose owners keep working hours, with the default policy and jobs of long units. Its times are hours
// since Monday 00:00.
type workplace struct {
	*gridtest.Grid
	random    *rand.Rand
	scale     float64 // divides the times of owners, policies and units, but not those of the protocol
	monday    time.Time
	events    []workplaceEvent
	pcs       []*deskPC
	users     []*gridtest.User
	jobs      []*longJob
	byProgram sync.Map // from jobs.Digest to *longJob
	afterStep func()   // optional
}

type workplaceEvent struct {
	at float64
	do func()
}

// longJob is a native job with the default limits, whose units save no checkpoints.
type longJob struct {
	*gridtest.Job // nil until it is submitted
	submitAt      float64
	lengths       []float64     // of its units
	memory        uint64        // that a unit uses, roughly
	inputBytes    int           // of the file that each unit reads; 0: none
	sharedInputs  []jobs.Digest // that every unit needs
	doneAt        float64
	readAt        float64
	readErr       error // of the last attempt to collect it
	sealed        bool
}

// newWorkplace returns an office without PCs, on Monday at 07:30.
func newWorkplace(t *testing.T, seed uint64, scale float64) *workplace {
	w := &workplace{random: rand.New(rand.NewPCG(seed, 7)), scale: scale, monday: time.Date(2000, time.January, 3, 0, 0, 0, 0, time.Local)}
	time.Sleep(time.Until(w.monday.Add(w.duration(7.5))))
	w.Grid = gridtest.NewSeeded(t, seed)
	w.users = []*gridtest.User{w.User, w.NewUser(peer.Submitter, "bob"), w.NewUser(peer.Submitter, "carol")}
	w.Work(w.runUnit)
	return w
}

func (w *workplace) duration(hours float64) time.Duration {
	return time.Duration(hours * float64(time.Hour) / w.scale).Round(time.Second)
}

func (w *workplace) now() float64 { return time.Since(w.monday).Hours() * w.scale }

func (w *workplace) between(least, most float64) float64 {
	return least + (most-least)*w.random.Float64()
}

func oneOf[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

// at plans an event.
func (w *workplace) at(hour float64, do func()) {
	w.events = append(w.events, workplaceEvent{hour, do})
	slices.SortStableFunc(w.events, func(a, b workplaceEvent) int { return cmp.Compare(a.at, b.at) })
}

// planJob draws a job of roughly so many CPU-hours, whose units take 1 to 8 hours. The users take turns to submit.
func (w *workplace) planJob(submitAt, cpuHours float64) *longJob {
	j := &longJob{submitAt: submitAt, memory: oneOf[uint64](w.random, 150, 400, 800) << 20}
	median := oneOf(w.random, 1.5, 3, 4, 6)
	for left := w.between(0.5, 1.5) * cpuHours; left > 0; {
		length := min(8, max(1, median*math.Exp(0.4*w.random.NormFloat64())))
		j.lengths, left = append(j.lengths, length), left-length
	}
	user := w.users[len(w.jobs)%len(w.users)]
	w.jobs = append(w.jobs, j)
	w.at(submitAt, func() { w.submit(j, user) })
	return j
}

func (w *workplace) submit(j *longJob, user *gridtest.User) {
	inputs := func(*manifest.Manifest) {}
	if j.inputBytes > 0 {
		user, inputs = w.User, withOwnFiles(w.Grid, len(j.lengths), j.inputBytes) // Only this user has the files.
	}
	j.Job = user.Submit(uint64(len(j.lengths)), inputs, defaultLimits, keptTwoWeeks, func(m *manifest.Manifest) {
		m.Timeout = w.duration(24)
		payload, err := m.Encode()
		if err != nil {
			w.T.Fatal(err)
		}
		w.byProgram.Store(jobs.DigestOf(payload), j) // Units may start before Submit returns.
	})
	for _, m := range w.On() {
		for _, stored := range m.Node().Blobs.List() {
			if stored.Blob.Size != int64(j.inputBytes) && slices.ContainsFunc(stored.Claims, func(c blobs.Claim) bool { return c.Job == j.ID }) {
				j.sharedInputs = append(j.sharedInputs, stored.Blob.Digest)
			}
		}
	}
}

// inputsOf returns the blobs without which a unit cannot start.
func (j *longJob) inputsOf(unit uint64) []jobs.Digest {
	if j.inputBytes == 0 {
		return nil
	}
	return append(slices.Clone(j.sharedInputs), jobs.DigestOf(randomBytes(int(unit), j.inputBytes)))
}

func (w *workplace) runUnit(u gridtest.Unit) gridtest.Result {
	stored, _ := w.byProgram.Load(u.Program)
	j := stored.(*longJob)
	result := gridtest.Takes(w.duration(j.lengths[u.Number]))(u)
	result.Memory = j.memory + (u.Number*7919%1000)<<10 // No two units have the same size.
	return result
}

// runJobs applies the events until all jobs are sealed, which must happen before the deadline.
func (w *workplace) runJobs(deadline float64) {
	for i, j := range w.jobs {
		for !j.sealed {
			if w.now() > deadline {
				w.T.Fatalf("job %d is not collected at hour %.0f (done: %t, error: %v)", i, deadline, j.doneAt > 0, j.readErr)
			}
			w.step()
		}
	}
}

func (w *workplace) step() {
	for len(w.events) > 0 && w.events[0].at <= w.now() {
		next := w.events[0]
		w.events = w.events[1:]
		next.do()
	}
	for _, j := range w.jobs {
		if j.Job != nil && !j.sealed {
			w.collectIfDone(j)
		}
	}
	if w.afterStep != nil {
		w.afterStep()
	}
	time.Sleep(w.duration(workplaceStep))
}

// collectIfDone checks a job's results and seals it. It tries every half hour after the job's end.
func (w *workplace) collectIfDone(j *longJob) {
	if !j.Done() {
		return
	}
	j.doneAt = cmp.Or(j.doneAt, w.now())
	if w.now() < max(j.doneAt, j.readAt)+0.5 || !w.Coordinator.On() {
		return
	}
	outcomes, err := j.Read()
	if err != nil || len(outcomes) < len(j.lengths) { // The PCs that store them may be off.
		j.readAt, j.readErr = w.now(), err
		return
	}
	j.Expect(outcomes)
	w.Coordinator.Give(word(j.Job, record.TypeSeal, j.By))
	j.sealed = true
}
