package web

import (
	"bytes"
	"cmp"
	"context"
	"embed"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"

	"idlegrid/agent/program"
	"idlegrid/jobs"
)

//go:embed static
var static embed.FS

// policy lets the browser load what the page itself has, and nothing else.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self'; " +
	"form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

func (p *Page) handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /enter", p.enter)
	mux.HandleFunc("GET /static/", serveStatic())
	mux.HandleFunc("POST /leave", p.leave)
	mux.HandleFunc("POST /machines/{machine}", p.known(p.inspect))
	mux.HandleFunc("GET /jobs/{job}/units", p.withResults(p.reads, p.showUnits))
	mux.HandleFunc("GET /jobs/{job}/units/{unit}", p.withResults(p.reads, p.showUnit))
	mux.HandleFunc("GET /jobs/{job}/units/{unit}/{part}", p.withResults(p.reads, p.sendUnitPart))
	mux.HandleFunc("GET /jobs/{job}/units/{unit}/preview", p.withResults(p.reads, p.sendPreview))
	mux.HandleFunc("GET /jobs/{job}/rows.csv", p.withResults(p.exports, p.sendRows))
	mux.HandleFunc("GET /jobs/{job}/table.csv", p.withResults(p.exports, p.sendTable))
	mux.HandleFunc("GET /jobs/{job}/results.zip", p.withResults(p.exports, p.sendArchive))
	mux.HandleFunc("GET /", p.known(p.show))
	return p.guard(http.NewCrossOriginProtection().Handler(mux))
}

// guard refuses other names than ours, and says what the browser may do with the page.
func (p *Page) guard(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", policy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "same-origin") // With no-referrer, browsers hide the origin of our own forms.
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("Cache-Control", "no-store")
		if !p.names.allows(r.Host) {
			http.Error(w, "this page is at "+p.names.base+" only", http.StatusMisdirectedRequest)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// known calls f for those who were let in.
func (p *Page) known(f func(http.ResponseWriter, *http.Request, *login)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if l := p.in(r); l != nil {
			f(w, r, l)
			return
		}
		p.refuse(w, nil, "")
	}
}

// serveStatic gives what is the same for everybody. What is asked for by its version may be kept.
func serveStatic() http.HandlerFunc {
	files := http.FileServerFS(static)
	return func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/") { // a folder
			http.NotFound(w, r)
			return
		}
		if r.URL.Query().Get("v") == version() {
			w.Header().Set("Cache-Control", "public, max-age=31536000, immutable")
		}
		files.ServeHTTP(w, r)
	}
}

// view is a page that is about to be rendered.
type view struct {
	Title string // of the window and the page
	Room  string // overview, jobs, pool or harvest
	Grid  string
	Who   string
	Role  string
	Live  bool // live.js keeps it up to date
	Now   time.Time
	Data  any

	page string // its template
}

// find returns what is to be seen at an address. Its error is for the reader.
func (p *Page) find(ctx context.Context, u *url.URL, l *login) (*view, error) {
	room, rest, deep := strings.Cut(strings.TrimPrefix(u.Path, "/"), "/")
	v := &view{Room: room, Live: true}
	var err error
	switch {
	case u.Path == "/":
		v.page, v.Title, v.Room = "overview", "Overview", "overview"
		v.Data, err = p.overview(l)
	case room == "jobs" && !deep:
		v.page, v.Title = "jobs", "Jobs"
		v.Data, err = p.jobs(u.Query(), l)
	case room == "jobs":
		v.page = "job"
		var d *jobView
		if d, err = p.job(ctx, rest, l); err == nil {
			v.Title, v.Data = d.Name, d
		}
	case room == "pool" && !deep:
		v.page, v.Title = "pool", "Pool"
		v.Data = p.pool(u.Query(), l)
	case room == "machines" && deep:
		v.page, v.Room = "machine", "pool"
		var m *machineView
		if m, err = p.machine(rest, l); err == nil {
			v.Title, v.Data = "Machine "+m.Short, m
		}
	case room == "harvest" && !deep:
		v.page, v.Title = "harvest", "Harvest"
		v.Data, err = p.readHarvest(l)
	default:
		err = jobs.Errorf(jobs.NotFound, "there is no page %.80q here", u.Path)
	}
	p.address(v, l)
	return v, err
}

// address says whose page it is.
func (p *Page) address(v *view, l *login) {
	v.Grid, v.Now = p.o.Grid.ID, time.Now()
	if l != nil {
		v.Who, v.Role = l.name, l.who.Role.String()
	}
}

func (p *Page) show(w http.ResponseWriter, r *http.Request, l *login) {
	if clean := path.Clean(r.URL.Path); clean != r.URL.Path { // It ends with a slash.
		to := url.URL{Path: clean, RawQuery: r.URL.RawQuery}
		http.Redirect(w, r, to.String(), http.StatusSeeOther)
		return
	}
	p.lastShown.Store(time.Now().UnixMilli())
	v, err := p.find(r.Context(), r.URL, l)
	if err != nil {
		p.tell(w, l, err)
		return
	}
	p.render(w, http.StatusOK, v)
}

// tell shows an error.
func (p *Page) tell(w http.ResponseWriter, l *login, err error) {
	status := http.StatusInternalServerError
	switch jobs.KindOf(err) {
	case jobs.NotFound:
		status = http.StatusNotFound
	case jobs.Expired:
		status = http.StatusGone
	case jobs.Denied:
		status = http.StatusForbidden
	case jobs.Invalid:
		status = http.StatusBadRequest
	case jobs.Unavailable, jobs.Exhausted:
		status = http.StatusServiceUnavailable
	default:
		p.log.Warn("a page cannot be shown", "err", err)
	}
	v := &view{Title: "That did not work", Data: explanation(err), page: "message"}
	p.address(v, l)
	p.render(w, status, v)
}

// refuse explains how to log in. reason is why a link was refused, or empty. l is the login that the browser still has, or nil.
func (p *Page) refuse(w http.ResponseWriter, l *login, reason string) {
	v := &view{Title: "Log in", Data: reason, page: "login"}
	p.address(v, l)
	p.render(w, http.StatusForbidden, v)
}

// sentence is an error for people.
func sentence(err error) string {
	return program.Capitalize(cmp.Or(err.Error(), "an unknown error occurred")) + "."
}

func (p *Page) render(w http.ResponseWriter, status int, v *view) {
	var out bytes.Buffer
	if err := pages()[v.page].Execute(&out, v); err != nil {
		p.log.Error("cannot render a page", "page", v.page, "err", err)
		http.Error(w, "internal error while rendering the page; gridctl shows the same information", http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	_, _ = w.Write(out.Bytes()) // a browser that has gone wants nothing
}
