package ctl

import (
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"

	"idlegrid/coordinator/internal/pace"
)

// barAfter is how long a transfer runs before it gets a bar, so that short ones print nothing.
const barAfter = time.Second

// byteProgress shows how far the hashing, upload or download of a job's files is.
type byteProgress struct {
	action string                     // such as "uploading"
	bytes  func() (done, total int64) // the total may grow
	before int64                      // was done when the display started
	pace   pace.Pace
}

// showBytes shows progress on standard error until stop is called: a bar on a terminal, otherwise a line every few seconds.
func (con *Console) showBytes(action string, bytes func() (done, total int64)) (stop func()) {
	p := newByteProgress(action, bytes)
	if isTerminal(con.stderr) {
		return p.showBar(mpb.WithOutput(con.stderr))
	}
	return p.showLines(con.stderr)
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
	text = fmt.Sprintf("%s: %s of %s", p.action, bytesText(done), bytesText(total))
	if e := p.pace.Estimate(now); e.Left > 0 {
		text += fmt.Sprintf(", %s/s, %s left", bytesText(int64(e.Rate)), pace.Left(e.Left))
	}
	return done, total, text
}

// showBar draws a bar while bytes are left, and then removes it.
func (p *byteProgress) showBar(options ...mpb.ContainerOption) (stop func()) {
	var shown *byteBar
	started := time.Now()
	return every(barEvery, func(last bool) {
		done, total, text := p.sample()
		switch {
		case !last && done < total && time.Since(started) >= barAfter:
			if shown == nil {
				shown = newByteBar(text, options)
			}
			shown.text.Store(&text)
			shown.bar.SetTotal(total, false)
			shown.bar.SetCurrent(done)
		case shown != nil:
			shown.bar.Abort(true)
			shown.screen.Wait()
			shown = nil
		}
	})
}

type byteBar struct {
	screen *mpb.Progress
	bar    *mpb.Bar
	text   atomic.Pointer[string]
}

func newByteBar(text string, options []mpb.ContainerOption) *byteBar {
	b := &byteBar{screen: mpb.New(append(options, mpb.WithWidth(80))...)}
	b.text.Store(&text)
	b.bar = b.screen.New(0, mpb.BarStyle().Rbound("]").Lbound("["),
		mpb.AppendDecorators(decor.Any(func(decor.Statistics) string { return *b.text.Load() })))
	return b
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
