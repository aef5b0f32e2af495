package console

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/pace"
)

// lineEvery is how often progress is written where there is no terminal, if there was any.
const lineEvery = 5 * time.Second

// barEvery is how often a bar is updated.
const barEvery = 200 * time.Millisecond

// Progress shows how far a job is: a bar on a terminal, else a line every few seconds. Write no message
// between its start and Close.
type Progress struct {
	workers string // what works: "core" or "agent"
	close   func() // ends the showing, and returns when it has ended

	mu    sync.Mutex // guards everything below
	state ProgressState
	pace  *pace.Pace
}

// ProgressState is how far a job is.
type ProgressState struct {
	Done, Failed, Total uint64 // Done includes Failed
	Workers             int
	Running             uint64 // see pace.Progress
	Held                bool
	first               string // what they do before the first unit
}

// StartProgress shows progress on standard error until Close. workers is "core" or "agent". history is in use until then, and
// lets a later display continue the estimate.
func (con *Console) StartProgress(workers string, history *pace.Pace) *Progress {
	p := &Progress{workers: workers, pace: history}
	if IsTerminal(con.Stderr) {
		p.showBar(mpb.WithOutput(con.Stderr))
	} else {
		p.showLines(con.Stderr, lineEvery)
	}
	return p
}

// LocalProgress returns the state of a run on this machine.
func LocalProgress(done, failed, total uint64, cores int) ProgressState {
	return ProgressState{Done: done, Failed: failed, Total: total, Workers: cores, Running: min(uint64(cores), total-done)}
}

// Update sets the state that is shown.
func (p *Progress) Update(s ProgressState) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pace.Add(time.Now(), pace.Progress{Done: s.Done, Open: s.Total - s.Done, Running: s.Running, Held: s.Held})
	s.Running, s.Held = 0, false // A change of these alone is not worth another line.
	p.state = s
}

// First names the work before the first unit, such as compiling. It is shown until the next Update.
func (p *Progress) First(what string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.state.first = what
}

// Close ends the showing. The state that was reached stays on the screen.
func (p *Progress) Close() { p.close() }

// showBar draws a bar until it is closed, a few times a second.
func (p *Progress) showBar(options ...mpb.ContainerOption) {
	screen, bar := newBar(options, func() string { return p.text(time.Now()) })
	p.close = every(barEvery, func(last bool) {
		s := p.snapshot()
		bar.SetTotal(int64(s.Total), last && s.Done == s.Total) // at most manifest.MaxUnits
		bar.SetCurrent(int64(s.Done))                           // at most manifest.MaxUnits
		if last {
			bar.Abort(false) // of no effect on a complete one
			screen.Wait()
		}
	})
}

// showLines writes a line at intervals, if there is anything new.
func (p *Progress) showLines(w io.Writer, interval time.Duration) {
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
		ticks := time.Tick(interval)
		for {
			select {
			case <-ticks:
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

func (p *Progress) snapshot() ProgressState {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.state
}

// text returns such as "37 of 200 units, 2 failed, 4 cores, about 8 min left".
func (p *Progress) text(now time.Time) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.state
	parts := []string{fmt.Sprintf("%d of %s", s.Done, program.Count(s.Total, "unit"))}
	if s.Failed > 0 {
		parts = append(parts, fmt.Sprintf("%d failed", s.Failed))
	}
	if s.first != "" {
		return strings.Join(append(parts, s.first), ", ")
	}
	parts = append(parts, program.Count(s.Workers, p.workers))
	if left := pace.Left(p.pace.Estimate(now).Left); left != "" {
		parts = append(parts, left+" left")
	}
	return strings.Join(parts, ", ")
}

// barAfter is how long a transfer runs before it gets a bar, so that short ones print nothing.
const barAfter = time.Second

// byteProgress shows how far the hashing, upload or download of a job's files is.
type byteProgress struct {
	action string                     // such as "uploading"
	bytes  func() (done, total int64) // the total may grow
	before int64                      // was done when the display started
	pace   pace.Pace
}

// ShowBytes shows progress on standard error until stop is called: a bar on a terminal, otherwise a line every few seconds.
func (con *Console) ShowBytes(action string, bytes func() (done, total int64)) (stop func()) {
	p := newByteProgress(action, bytes)
	if IsTerminal(con.Stderr) {
		return p.showBar(mpb.WithOutput(con.Stderr))
	}
	return p.showLines(con.Stderr)
}

func newByteProgress(action string, bytes func() (done, total int64)) *byteProgress {
	p := &byteProgress{action: action, bytes: bytes}
	p.before, _ = bytes()
	p.pace.Add(time.Now(), pace.Progress{})
	return p
}

// sample returns the progress, and a text such as "uploading: 120 MiB of 800 MiB, 40 MiB/s, about 2 min left".
func (p *byteProgress) sample() (done, total int64, text string) {
	done, total = p.bytes()
	done, total = max(0, min(done, total)-p.before), max(0, total-p.before)
	now := time.Now()
	p.pace.Add(now, pace.Progress{Done: uint64(done), Open: uint64(total - done), Running: min(1, uint64(total-done))})
	text = fmt.Sprintf("%s: %s of %s", p.action, Bytes(done), Bytes(total))
	if e := p.pace.Estimate(now); e.Left > 0 {
		text += fmt.Sprintf(", %s/s, %s left", Bytes(int64(e.Rate)), pace.Left(e.Left))
	}
	return done, total, text
}

// showBar draws a bar while bytes are left, and then removes it.
func (p *byteProgress) showBar(options ...mpb.ContainerOption) (stop func()) {
	var screen *mpb.Progress
	var bar *mpb.Bar // nil while none is shown
	var label atomic.Pointer[string]
	started := time.Now()
	return every(barEvery, func(last bool) {
		done, total, text := p.sample()
		switch {
		case !last && done < total && time.Since(started) >= barAfter:
			if label.Store(&text); bar == nil {
				screen, bar = newBar(options, func() string { return *label.Load() })
			}
			bar.SetTotal(total, false)
			bar.SetCurrent(done)
		case bar != nil:
			bar.Abort(true)
			screen.Wait()
			bar = nil
		}
	})
}

func newBar(options []mpb.ContainerOption, label func() string) (*mpb.Progress, *mpb.Bar) {
	screen := mpb.New(append(options, mpb.WithWidth(80))...)
	return screen, screen.New(0, mpb.BarStyle().Rbound("]").Lbound("["),
		mpb.AppendDecorators(decor.Any(func(decor.Statistics) string { return label() })))
}

// showLines writes a line at intervals while bytes are moving.
func (p *byteProgress) showLines(w io.Writer) (stop func()) {
	var shown int64
	return every(lineEvery, func(last bool) {
		if done, total, text := p.sample(); !last && done != shown && done < total {
			shown = done
			_, _ = fmt.Fprintln(w, text) // There is no other place to report that standard error is closed.
		}
	})
}
