package web

import (
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/pace"
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
)

const (
	// jobsAPage is how many jobs one page lists.
	jobsAPage = 100
	// maxSearch bounds what is searched for, in bytes.
	maxSearch = 100
	// snapshotLife is how old what pages show of jobs may be: many who look cost no more than one.
	snapshotLife = time.Second
)

// snapshot is all live jobs at a moment, those first that are not over.
type snapshot struct {
	mu   sync.Mutex // guards everything below
	at   time.Time
	jobs []Job
}

func (s *snapshot) get(jobs func() ([]Job, error)) ([]Job, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now := time.Now(); s.at.IsZero() || now.Sub(s.at) > snapshotLife {
		all, err := jobs()
		if err != nil {
			return nil, err
		}
		s.at, s.jobs = now, make([]Job, 0, len(all))
		for _, over := range []bool{false, true} {
			for i := range all {
				if all[i].over() == over {
					s.jobs = append(s.jobs, all[i])
				}
			}
		}
	}
	return s.jobs, nil
}

func (j *Job) over() bool { return !j.active() && j.State != Held }

// active reports whether agents should be running the job.
func (j *Job) active() bool { return j.State == Running || j.State == Unknown }

// jobsView is a list of jobs.
type jobsView struct {
	Search   string
	State    string // empty: all
	States   []stateLink
	Rows     []jobRow
	All      int  // that this person may see
	Everyone bool // jobs of all submitters
	Limit    int  // MaxEndedJobs, if a submitter has reached it
	pager
}

type stateLink struct {
	State, Address string
	Count          int
}

// jobRow is a job in words.
type jobRow struct {
	Job
	completion
	For string // whom
}

// completion is how far a job is, in numbers for a bar and in words.
type completion struct {
	Known bool // how many units are done
	// AllUnits and AllAccepted include the reused units, as gridctl does on the submitter's PC.
	AllUnits, AllAccepted uint64
	// AcceptedShare and FailedShare are percentages of the units. FailedShare is empty if no unit has failed.
	AcceptedShare, FailedShare string
	Bar                        barWidths
	Left                       string // how long it takes yet; empty: not known, or nothing is left
	Speed                      string // units a second or, where they are long, an hour
}

// barWidths are the widths of the parts of a progress bar, which is barWidth wide.
type barWidths struct{ Accepted, Failed uint64 }

const (
	barWidth = 1000 // as in the viewBox of the template "bar"
	// minFailedWidth keeps one failure among many units visible.
	minFailedWidth = 15
)

func barOf(accepted, failed, units uint64) (s barWidths) {
	if failed > 0 {
		s.Failed = min(barWidth, max(minFailedWidth, barWidth*failed/units))
	}
	s.Accepted = min(barWidth*accepted/units, barWidth-s.Failed)
	return s
}

// Waiting reports whether no agent works on a running job.
func (r jobRow) Waiting() bool { return r.State == Running && r.Agents == 0 }

func rowOf(j Job) jobRow {
	return jobRow{Job: j, completion: completionOf(j), For: program.OwnerOr(j.Owner, j.Submitter.String())}
}

func completionOf(j Job) completion {
	asked := j.State != Sealed || j.Accepted == j.Units // only a complete job is sealed
	p := completion{Known: j.State != Unknown && j.State != Cancelled && asked}
	p.AllUnits, p.AllAccepted = j.Units+j.Reused, j.Accepted+j.Reused
	if p.Known && j.Units > 0 {
		p.AcceptedShare, p.Bar = percentOfUnits(p.AllAccepted, p.AllUnits), barOf(p.AllAccepted, j.Failed, p.AllUnits)
		if j.Failed > 0 {
			p.FailedShare = percentOfUnits(j.Failed, p.AllUnits)
		}
	}
	if j.State == Running {
		p.Left, p.Speed = pace.Left(j.TimeLeft), pace.Speed(j.Rate)
	}
	return p
}

func (p *Page) jobs(query url.Values, l *login) (*jobsView, error) {
	v := &jobsView{pager: pager{Noun: "job"}, Search: program.Brief(strings.TrimSpace(query.Get("q")), maxSearch), State: query.Get("state"), Everyone: l.operator()}
	if !slices.Contains(States(), v.State) {
		v.State = ""
	}
	var found []*Job
	counts, ended := map[string]int{}, map[jobs.KeyID]int{}
	all, err := p.snapshot.get(p.o.Grid.Jobs)
	if err != nil {
		return nil, err
	}
	for i := range all {
		j := &all[i]
		if !l.may(j.Submitter) {
			continue
		}
		v.All++
		if j.Ended() {
			if ended[j.Submitter]++; ended[j.Submitter] >= MaxEndedJobs {
				v.Limit = MaxEndedJobs
			}
		}
		if v.Search != "" && !matches(j, v.Search) {
			continue
		}
		counts[j.State]++
		if v.State == "" || v.State == j.State {
			found = append(found, j)
		}
	}
	keep := func(state string) map[string]string { return map[string]string{"q": v.Search, "state": state} }
	from, to := v.page(len(found), jobsAPage, query, "/jobs", keep(v.State))
	for _, j := range found[from:to] {
		v.Rows = append(v.Rows, rowOf(*j))
	}
	sum := 0
	for _, state := range States() {
		sum += counts[state]
		if counts[state] > 0 || v.State == state {
			v.States = append(v.States, stateLink{State: state, Address: address("/jobs", keep(state), 1), Count: counts[state]})
		}
	}
	v.States = slices.Insert(v.States, 0, stateLink{Address: address("/jobs", keep(""), 1), Count: sum})
	return v, nil
}

// matches reports whether a job is one that somebody searches for: by its name, its shown command, its submitter, or
// the beginning of its ID.
func matches(j *Job, text string) bool {
	text = strings.ToLower(text)
	return strings.Contains(strings.ToLower(j.Name), text) || strings.Contains(strings.ToLower(j.Owner), text) ||
		strings.Contains(strings.ToLower(j.Command), text) || strings.HasPrefix(j.ID.String(), text) || strings.HasPrefix(j.Submitter.String(), text)
}

// findJob finds the job that an address names by its whole ID or at least six digits of it.
func (p *Page) findJob(name string, l *login) (Job, error) {
	const least = 6
	missing := jobs.WithHint(jobs.Errorf(jobs.NotFound, "no live job %.80q of yours is known here", name),
		"Expired jobs are deleted.")
	if len(name) < least {
		return Job{}, missing
	}
	all, err := p.o.Grid.Find(strings.ToLower(name))
	if err != nil {
		return Job{}, err
	}
	found := lists.Filter(all, func(j Job) bool { return l.may(j.Submitter) })
	switch len(found) {
	case 0:
		return Job{}, missing
	case 1:
		return found[0], nil
	}
	return Job{}, jobs.Errorf(jobs.NotFound, "%q is the beginning of %d job IDs", name, len(found))
}
