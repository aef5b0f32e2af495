package ctl

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"
	"golang.org/x/term"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/pace"
	"idlegrid/coordinator/internal/submitter/gridclient"
)

// lineEvery is how often progress is written where there is no terminal, if there was any.
const lineEvery = 5 * time.Second

// barEvery is how often a bar is updated.
const barEvery = 200 * time.Millisecond

// progress shows how far a job is: a bar on a terminal, else a line every few seconds. Write no message
// between its start and Close.
type progress struct {
	workers string // what works: "core" or "agent"
	close   func() // ends the showing, and returns when it has ended

	mu    sync.Mutex // guards everything below
	state progressState
	pace  *pace.Pace
}

type progressState struct {
	done, failed, total uint64 // done includes failed
	workers             int
	running             uint64 // see pace.Progress
	held                bool
	first               string // what they do before the first unit
}

// startProgress shows progress on standard error until Close. workers is the noun for one of what works. history is
// in use until then, and lets a later display continue the estimate.
func (con *Console) startProgress(workers string, history *pace.Pace) *progress {
	p := &progress{workers: workers, pace: history}
	if isTerminal(con.stderr) {
		p.showBar(mpb.WithOutput(con.stderr))
	} else {
		p.showLines(con.stderr, lineEvery)
	}
	return p
}

func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd())) && os.Getenv("TERM") != "dumb"
}

// gridProgress adds up jobs that share a display. Their agents are mostly the same.
func gridProgress(all ...gridclient.Status) (sum progressState) {
	for _, s := range all {
		sum.done, sum.failed, sum.total = sum.done+min(s.Done(), s.Units), sum.failed+s.Failed, sum.total+s.Units
		sum.workers, sum.running, sum.held = max(sum.workers, s.Agents), sum.running+s.Lent, sum.held || s.State == gridclient.StateHeld
	}
	return sum
}

func localProgress(done, failed, total uint64, cores int) progressState {
	return progressState{done: done, failed: failed, total: total, workers: cores, running: min(uint64(cores), total-done)}
}

// Update sets the state that is shown.
func (p *progress) Update(s progressState) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pace.Add(time.Now(), pace.Progress{Done: s.done, Open: s.total - s.done, Running: s.running, Held: s.held})
	s.running, s.held = 0, false // A change of these alone is not worth another line.
	p.state = s
}

// First says what is done before the first unit, until the next Update: a large program takes a while to compile.
func (p *progress) First(what string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.state.first = what
}

// Close ends the showing. The state that was reached stays on the screen.
func (p *progress) Close() { p.close() }

// showBar draws a bar until it is closed, a few times a second.
func (p *progress) showBar(options ...mpb.ContainerOption) {
	screen := mpb.New(append(options, mpb.WithWidth(80))...)
	bar := screen.New(0, mpb.BarStyle().Rbound("]").Lbound("["),
		mpb.AppendDecorators(decor.Any(func(decor.Statistics) string { return p.text(time.Now()) })))
	p.close = every(barEvery, func(last bool) {
		s := p.snapshot()
		bar.SetTotal(int64(s.total), last && s.done == s.total) // at most manifest.MaxUnits
		bar.SetCurrent(int64(s.done))                           // at most manifest.MaxUnits
		if last {
			bar.Abort(false) // of no effect on a complete one
			screen.Wait()
		}
	})
}

// showLines writes a line at intervals, if there is anything new.
func (p *progress) showLines(w io.Writer, interval time.Duration) {
	before := p.snapshot()
	p.close = every(interval, func(last bool) {
		if s := p.snapshot(); s != before && !last {
			before = s
			_, _ = fmt.Fprintln(w, p.text(time.Now())) // Where standard error is closed nobody reads it.
		}
	})
}

// every calls show at intervals, and once more when end is called.
func every(interval time.Duration, show func(last bool)) (end func()) {
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		ticks := time.NewTicker(interval)
		defer ticks.Stop()
		for {
			select {
			case <-ticks.C:
				show(false)
			case <-stop:
				show(true)
				return
			}
		}
	}()
	return sync.OnceFunc(func() {
		close(stop)
		<-stopped
	})
}

func (p *progress) snapshot() progressState {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.state
}

// text returns such as "37 of 200 units, 2 failed, 4 cores, about 8 min left".
func (p *progress) text(now time.Time) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.state
	parts := []string{fmt.Sprintf("%d of %s", s.done, program.Count(s.total, "unit"))}
	if s.failed > 0 {
		parts = append(parts, fmt.Sprintf("%d failed", s.failed))
	}
	if s.first != "" {
		return strings.Join(append(parts, s.first), ", ")
	}
	parts = append(parts, program.Count(s.workers, p.workers))
	if left := pace.Left(p.pace.Estimate(now).Left); left != "" {
		parts = append(parts, left+" left")
	}
	return strings.Join(parts, ", ")
}
