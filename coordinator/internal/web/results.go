package web

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"idlegrid/coordinator/internal/browse"
	"idlegrid/jobs"
)

// Results reads the results of any job, without checking permissions. *browse.Reader implements it.
type Results interface {
	Units(ctx context.Context, job jobs.JobID, first, end uint64) (browse.List, error)
	RecentUnits(ctx context.Context, job jobs.JobID, first, end uint64) (browse.List, error)
	Failed(ctx context.Context, job jobs.JobID, first, end uint64) (browse.List, error)
	WithUnit(ctx context.Context, job jobs.JobID, number uint64, use func(*browse.Unit) error) error
	Table(ctx context.Context, job jobs.JobID, to browse.Destination) error
	Rows(ctx context.Context, job jobs.JobID, o browse.RowsOptions, to browse.Destination) error
	Archive(ctx context.Context, job jobs.JobID, to browse.Destination) error
}

// resultsRequest is a request for the results of a job that the user may read.
type resultsRequest struct {
	*http.Request
	out   *response
	login *login
	job   Job
}

// withResults is the only way to a job's results. It checks the login and the user's access to the job, and waits for the
// limiter. An error from serve becomes an error page or, if part of a file has been sent, a broken connection.
func (p *Page) withResults(limit *limiter, serve func(*resultsRequest) error) http.HandlerFunc {
	return p.known(func(w http.ResponseWriter, r *http.Request, l *login) {
		out := &response{ResponseWriter: w, control: http.NewResponseController(w)}
		job, err := p.findJob(r.PathValue("job"), l)
		if err == nil && job.Original != nil {
			if err = redirectToOriginal(w, r, job); err == nil {
				return
			}
		}
		if err == nil {
			err = out.setDeadline(time.Time{}) // Fetching may take longer than the server's write timeout.
		}
		if err == nil {
			err = limit.run(r.Context(), l.who.ID, func() error { return serve(&resultsRequest{Request: r, out: out, login: l, job: job}) })
		}
		switch {
		case err == nil:
		case out.started || r.Context().Err() != nil:
			p.log.Info("a transfer of results was aborted", "path", r.URL.Path, "user", l.who.ID, "err", err)
			panic(http.ErrAbortHandler) // A normal end would make the browser keep a truncated file.
		default:
			p.tell(out, l, err)
		}
	})
}

// redirectToOriginal sends a request for a retry's results to the same place in the whole job.
func redirectToOriginal(w http.ResponseWriter, r *http.Request, retry Job) error {
	parts := strings.Split(r.URL.Path, "/")[3:] // after /jobs/{job}/
	query, unit := r.URL.Query(), r.PathValue("unit")
	if parts[0] == "units" && unit == "" { // The retry's list has other pages than the original's.
		unit, query = strings.TrimSpace(query.Get("unit")), nil
	}
	if unit != "" {
		number, err := unitNumber(unit, retry)
		if err != nil {
			return err
		}
		parts = append([]string{"units", strconv.FormatUint(retry.Original.Units[number], 10)}, parts[min(2, len(parts)):]...)
	}
	to := url.URL{Path: "/jobs/" + retry.Original.ID.String() + "/" + strings.Join(parts, "/"), RawQuery: query.Encode()}
	http.Redirect(w, r, to.String(), http.StatusSeeOther)
	return nil
}

// withUnit calls use with the unit that the request's path names.
func (p *Page) withUnit(r *resultsRequest, use func(*browse.Unit) error) error {
	number, err := unitNumber(r.PathValue("unit"), r.job)
	if err != nil {
		return err
	}
	return p.o.Grid.Results.WithUnit(r.Context(), r.job.ID, number, use)
}

func unitNumber(text string, job Job) (uint64, error) {
	number, err := strconv.ParseUint(text, 10, 64)
	if err != nil || number >= job.Units {
		return 0, jobs.Errorf(jobs.NotFound, "the job has no unit %.40q: its units are numbered from 0 to %d", text, job.Units-1)
	}
	return number, nil
}

// renderResults renders a page of results. Such pages are not live, because each update would query agents.
func (p *Page) renderResults(r *resultsRequest, status int, page, title string, data any) {
	v := &view{Title: title, Room: "jobs", Data: data, page: page}
	p.address(v, r.login)
	p.render(r.out, status, v)
}

// stallTimeout is how long a browser may take to accept one write of a response.
const stallTimeout = time.Minute

// response replaces the server's deadline for a whole response with one for each write.
type response struct {
	http.ResponseWriter
	control *http.ResponseController
	started bool // part of the body has been written
}

func (r *response) Write(p []byte) (int, error) {
	r.started = true
	if err := r.setDeadline(time.Now().Add(stallTimeout)); err != nil {
		return 0, err
	}
	n, err := r.ResponseWriter.Write(p)
	if err == nil {
		err = r.control.Flush()
	}
	if err != nil {
		return n, err
	}
	return n, r.setDeadline(time.Time{}) // HTTP/2 would reset the stream while the next pack is fetched.
}

func (r *response) setDeadline(t time.Time) error {
	if err := r.control.SetWriteDeadline(t); !errors.Is(err, http.ErrNotSupported) {
		return err
	}
	return nil // This writer has no deadline to replace.
}

// Unfinished reports whether a download of the job may lack units that have not finished.
func (j Job) Unfinished() bool { return !j.over() || j.State == Cancelled }

// Ended reports whether agents may delete the job's results.
func (j Job) Ended() bool { return j.State == Sealed || j.State == Cancelled }

// CanBeRetried reports whether the job has failed units, and no others that will finish by themselves.
func (j Job) CanBeRetried() bool {
	return j.Failed > 0 && (j.State == Incomplete || j.State == Held && !j.Stranded)
}
