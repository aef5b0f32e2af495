// Package panel is the owner's page: what the agent does on this PC and why, with buttons to pause and stop it, settings,
// the last day, history and policy. It is served on loopback only, rendered here, and needs no script.
//
// It promises: nobody sees or does anything without a ticket, which only the agent's local socket gives (`gridagent
// panel`) and which turns into a cookie that other sites cannot use; a request whose Host is another name is refused,
// so that no site's name can be pointed here; whatever changes something needs a word that only the page has. The page
// loads nothing from elsewhere.
//
// Browsers send a host's cookies to all its ports. The page and its cookie therefore have a secret path, so that a program
// on another port, such as the one that a tab of an earlier run still polls, never gets the cookie.
package panel

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/netutil"

	"idlegrid/agent/internal/harvest"
	"idlegrid/agent/internal/harvest/policy"
	"idlegrid/agent/internal/owner"
	"idlegrid/agent/peer/durable"
	"idlegrid/agent/program"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// ticketLife is how long an address lets in, once, and maxTickets how many do at a time.
	ticketLife = 5 * time.Minute
	maxTickets = 64
	// maxConnections bounds what programs on this PC can open.
	maxConnections = 64
	// SeenFile is in the state folder once somebody has read what this is.
	SeenFile = "panel.seen"
	// maxForm bounds what a button sends, in bytes.
	maxForm = 4 << 10
	// jobsShown is how many past jobs the page lists.
	jobsShown = 20
	// redecideTimeout bounds how long a click waits for its effect.
	redecideTimeout = 3 * time.Second
)

// Owner is what the page asks and tells; see owner.Owner.
type Owner interface {
	Look(ctx context.Context) *gridv1.LookReply
	FrozenMemory() uint64
	Why() *gridv1.WhyReply
	Samples() ([]harvest.Sample, int)
	History(limit, skip int) (*gridv1.HistoryReply, error)
	Policy() *gridv1.PolicyReply
	ValidPolicy() *policy.Policy
	SetPolicy(key string, value *string) (*gridv1.SetPolicyReply, error)
	Redecide(ctx context.Context) error
	Pause(until time.Time) error
	StopJobs(until time.Time) error
	Resume() (bool, error)
	Looked(who, what string)
}

// Options say how a Panel is made.
type Options struct {
	Owner Owner
	State *os.Root // the state folder
	Zone  func() *time.Location
	Log   *slog.Logger
	// Organisation returns who runs the grid, or "" if that is unknown.
	Organisation func() string
}

// Panel is the page.
type Panel struct {
	o        Options
	listener net.Listener
	host     string // that requests have to name
	cookie   string // its name: other programs on this PC have cookies of their own at other ports
	session  string // its value, as long as the agent runs
	path     string // of the page and its cookie, with a slash at both ends
	form     string // the word in every form

	failed atomic.Pointer[failure]
	latest atomic.Pointer[command] // nil before the first

	mu      sync.Mutex // guards tickets, and changes of latest
	tickets map[string]time.Time
}

// failure is a click that failed. It is shown once, on the page to which the click is redirected, so that a reload repeats nothing.
type failure struct {
	message string
	form    url.Values
}

// command is a click on Pause, Stop or Resume.
type command struct {
	clicked time.Time
	apply   func() error
}

// New listens on loopback. Serve it with Run.
func New(o Options) (*Panel, error) {
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		return nil, jobs.Errorf(jobs.Unavailable, "open the owner's page: %w", err)
	}
	port := l.Addr().(*net.TCPAddr).Port
	return &Panel{
		o: o, listener: l, host: l.Addr().String(), cookie: fmt.Sprintf("idlegrid_%d", port),
		session: rand.Text(), path: "/" + rand.Text() + "/", form: rand.Text(), tickets: map[string]time.Time{},
	}, nil
}

// Run serves until ctx ends.
func (p *Panel) Run(ctx context.Context) error {
	return program.ServePage(ctx, "the owner's page", p.handler(), netutil.LimitListener(p.listener, maxConnections), nil, p.o.Log)
}

// Close stops listening where Run was never called. Twice is harmless.
func (p *Panel) Close() error {
	return jobs.Ignore(p.listener.Close(), net.ErrClosed)
}

// URL returns an address that lets in once, within a few minutes.
func (p *Panel) URL() string {
	ticket, now := rand.Text(), time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	oldest := ""
	for t, made := range p.tickets {
		if now.Sub(made) > ticketLife {
			delete(p.tickets, t)
		} else if oldest == "" || made.Before(p.tickets[oldest]) {
			oldest = t
		}
	}
	if len(p.tickets) >= maxTickets {
		delete(p.tickets, oldest)
	}
	p.tickets[ticket] = now
	return "http://" + p.host + "/?ticket=" + ticket
}

// redeem reports whether a ticket lets in. It does so once: it was in the browser's command line, which all users of the PC
// can read.
func (p *Panel) redeem(ticket string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	made, ok := p.tickets[ticket]
	delete(p.tickets, ticket)
	return ok && time.Since(made) <= ticketLife
}

func (p *Panel) handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", p.enter)
	mux.HandleFunc("GET "+p.path+"{$}", p.show)
	mux.HandleFunc("GET /style.css", func(w http.ResponseWriter, r *http.Request) { http.ServeFileFS(w, r, files, "style.css") })
	mux.HandleFunc("GET /refresh.js", func(w http.ResponseWriter, r *http.Request) { http.ServeFileFS(w, r, files, "refresh.js") })
	for name, do := range map[string]func(*http.Request) error{
		"pause": p.inOrder(p.pause), "resume": p.inOrder(p.resume), "stop": p.inOrder(p.stop), "seen": p.seen, "set": p.set,
	} {
		mux.HandleFunc("POST "+p.path+name, p.change(do))
	}
	return p.guard(mux)
}

// guard refuses other names than ours, and says what the browser may do with the page.
func (p *Panel) guard(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", "default-src 'none'; script-src 'self'; connect-src 'self'; style-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("Cache-Control", "no-store")
		if r.Host != p.host {
			http.Error(w, "this page is at http://"+p.host+" only", http.StatusMisdirectedRequest)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// in reports whether a request comes from a browser that was let in.
func (p *Panel) in(r *http.Request) bool {
	c, err := r.Cookie(p.cookie)
	return err == nil && same(c.Value, p.session)
}

func same(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

const closed = "This link was used already, or has expired. Open Idle grid in the Start or applications menu, or run `gridagent panel`."

// enter turns a ticket into a cookie.
func (p *Panel) enter(w http.ResponseWriter, r *http.Request) {
	if !p.redeem(r.URL.Query().Get("ticket")) {
		http.Error(w, closed, http.StatusForbidden)
		return
	}
	http.SetCookie(w, &http.Cookie{ //nolint:gosec // On loopback there is no TLS that Secure could ask for.
		Name: p.cookie, Value: p.session, Path: p.path, HttpOnly: true, SameSite: http.SameSiteStrictMode,
	})
	p.o.Owner.Looked("the page on this PC", "Panel")
	http.Redirect(w, r, p.path, http.StatusSeeOther)
}

// change does what a button says and shows the page again.
func (p *Panel) change(do func(*http.Request) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		r.Body = http.MaxBytesReader(w, r.Body, maxForm)
		switch err := r.ParseForm(); {
		case !p.in(r):
			http.Error(w, closed, http.StatusForbidden)
		case err != nil:
			http.Error(w, "the form cannot be read", http.StatusBadRequest)
		case !same(r.PostForm.Get("form"), p.form):
			http.Error(w, "the form is not from this page", http.StatusForbidden)
		default:
			http.Redirect(w, r, p.carryOut(r, do), http.StatusSeeOther)
		}
	}
}

// carryOut handles a click, waits for the effect, and returns the address of the page that shows it.
func (p *Panel) carryOut(r *http.Request, do func(*http.Request) error) string {
	err := do(r)
	ctx, cancel := context.WithTimeout(r.Context(), redecideTimeout)
	defer cancel()
	if err := p.o.Owner.Redecide(ctx); err != nil {
		p.o.Log.Warn("the panel may show the state before the owner's request", "err", err)
	}
	if err == nil {
		return p.path
	}
	p.o.Log.Warn("the owner's request from the panel failed", "err", err)
	p.failed.Store(&failure{strings.TrimSpace(program.Capitalize(err.Error()) + ". " + program.Capitalize(jobs.HintOf(err))), r.PostForm})
	return p.path + "?failed"
}

// inOrder lets the last click win, although an agent that has hung gets the waiting clicks in any order. It holds no lock during
// a command, so that a hanging disk delays no pause. Without scripts, Resume counts from when its page was made, and a pause from now.
func (p *Panel) inOrder(do func(*http.Request) error) func(*http.Request) error {
	return func(r *http.Request) (err error) {
		clicked, parseErr := time.Parse(time.RFC3339, r.PostForm.Get("clicked"))
		if parseErr != nil { // The form has no time.
			clicked = time.Now()
		}
		p.mu.Lock()
		latest := cmp.Or(p.latest.Load(), &command{})
		overtaken := clicked.Before(latest.clicked) && !time.Now().Before(latest.clicked) // unless the clock was set back
		if !overtaken {
			p.latest.Store(&command{clicked.Round(0), func() error { return do(r) }})
		}
		p.mu.Unlock()
		for applied := (*command)(nil); !overtaken && applied != p.latest.Load(); {
			applied = p.latest.Load()
			err = applied.apply()
		}
		return err
	}
}

func (p *Panel) pause(r *http.Request) error {
	until, err := untilOf(r.PostForm.Get("until"), p.now())
	if err != nil {
		return err
	}
	return p.o.Owner.Pause(until)
}

// now is in the time zone where the PC is.
func (p *Panel) now() time.Time { return time.Now().In(p.o.Zone()) }

// untilOf reads when a button's pause ends; zero: when the owner resumes.
func untilOf(word string, now time.Time) (time.Time, error) {
	switch word {
	case "hour":
		return now.Add(time.Hour), nil
	case "tomorrow":
		return owner.Tomorrow(now), nil
	case "resume":
		return time.Time{}, nil
	}
	return time.Time{}, jobs.Errorf(jobs.Invalid, "a pause until %.20q: expected hour, tomorrow or resume", word)
}

func (p *Panel) resume(*http.Request) error {
	_, err := p.o.Owner.Resume()
	return err
}

func (p *Panel) stop(*http.Request) error { return p.o.Owner.StopJobs(time.Time{}) }

func (p *Panel) seen(*http.Request) error {
	return durable.WriteFile(p.o.State, SeenFile, []byte("the owner has read what this is\n"), 0o600)
}

// first reports whether nobody has read yet what this is.
func (p *Panel) first() bool {
	_, err := p.o.State.Stat(SeenFile)
	return errors.Is(err, fs.ErrNotExist)
}
