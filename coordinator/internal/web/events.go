package web

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"idlegrid/jobs"
)

const (
	// changeEvery is how often a stream tells of changes at most, and aliveEvery how often that it is there still.
	changeEvery = 2 * time.Second
	aliveEvery  = 20 * time.Second
	// writeTimeout bounds what a browser may take to read one message.
	writeTimeout = 10 * time.Second
)

// events streams what changes of one page, as server-sent events: at most one message each changeEvery, and none while
// all stays the same.
func (p *Page) events(w http.ResponseWriter, r *http.Request, l *login) {
	of, err := url.Parse(r.URL.Query().Get("of"))
	if err != nil {
		p.refuse(w, http.StatusBadRequest, "The page address is not valid.")
		return
	}
	leave, ok := p.logins.enter(l)
	if !ok {
		w.Header().Set("Retry-After", "60")
		p.refuse(w, http.StatusServiceUnavailable, "Too many pages are updating automatically. Reload this one to update it.")
		return
	}
	defer leave()
	w.Header().Set("Content-Type", "text/event-stream")
	s := stream{w: w, control: http.NewResponseController(w), sent: time.Now()}
	if err := s.control.SetReadDeadline(time.Time{}); err != nil { // the server's own bounds a request, which has come
		p.tell(w, l, err)
		return
	}
	tick := time.Tick(changeEvery)
	for first := true; ; first = false {
		if p.in(r) == nil {
			_ = s.send("end", []byte("You are logged out: open the page with a new link.")) // it ends either way
			return
		}
		if err := p.event(&s, r, of, l, first); err != nil {
			return // the browser is gone, or the job
		}
		select {
		case <-r.Context().Done():
			return
		case <-p.ended.Done():
			return
		case <-tick:
		}
	}
}

// event sends what is to be seen now, if it is not what was sent before.
func (p *Page) event(s *stream, r *http.Request, of *url.URL, l *login, first bool) error {
	v, err := p.find(r.Context(), of, l)
	if jobs.KindOf(err) == jobs.NotFound {
		return errors.Join(err, s.send("end", []byte(sentence(err)+" "+jobs.HintOf(err))))
	}
	if err != nil { // its stewards may be silent: what is on the screen stays
		return s.alive(first)
	}
	text, err := live(v)
	if err != nil {
		p.log.Error("cannot render a page's change", "page", v.page, "err", err)
		return s.alive(first)
	}
	if sum := sha256.Sum256(text); sum != s.last {
		s.last = sum
		return s.send("show", text)
	}
	return s.alive(first)
}

// stream is a browser that listens.
type stream struct {
	w       http.ResponseWriter
	control *http.ResponseController
	last    [sha256.Size]byte // of what was sent
	sent    time.Time
}

func (s *stream) send(event string, text []byte) error {
	// For a browser a carriage return ends a line of an event as well, and a program's errors have them in bars of progress.
	text = bytes.ReplaceAll(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")), []byte("\r"), []byte("\n"))
	var out bytes.Buffer
	fmt.Fprintf(&out, "event: %s\n", event)
	for line := range bytes.Lines(text) {
		out.WriteString("data: ")
		out.Write(bytes.TrimRight(line, "\n"))
		out.WriteByte('\n')
	}
	out.WriteByte('\n')
	return s.write(out.Bytes())
}

// alive says that nothing changed, now and then: what lies between drops connections that are silent.
func (s *stream) alive(now bool) error {
	if !now && time.Since(s.sent) < aliveEvery {
		return nil
	}
	return s.write([]byte(": alive\n\n"))
}

func (s *stream) write(text []byte) error {
	s.sent = time.Now()
	if err := s.control.SetWriteDeadline(s.sent.Add(writeTimeout)); err != nil {
		return err
	}
	if _, err := s.w.Write(text); err != nil {
		return err
	}
	if err := s.control.Flush(); err != nil {
		return err
	}
	return s.control.SetWriteDeadline(time.Time{}) // HTTP/2 would end a stream that has nothing to say
}
