package web

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/browse"
	userjob "idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/timing"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
)

// TestJobs: a submitter sees their own, an operator all, those first that are not over; and no name is believed to be
// markup.
func TestJobs(t *testing.T) {
	p := newPage(t, some(), nil)
	a := logIn(t, p, submitter())
	text := a.sees("/jobs", []string{
		"finished", "&lt;script&gt;alert(1)", `class="accepted" width="390"`, "39 % accepted", "1 % failed", "about 5 min", "2 units/s", "390<span", "1\u202f000", `<noscript>; reload the page`,
	}, "bobs", "<script>alert", "Submitter</th>")
	if strings.Index(text, "alert(1)") > strings.Index(text, "finished") {
		t.Error("a job that is done stands above one that runs")
	}
	a.sees("/jobs?q=FINISH", []string{"finished"}, "alert(1)")
	a.sees("/jobs?q=bobs", []string{"No job matches."}, "o-bobs")
	a.sees("/jobs?q=0202", []string{"alert"}, "finished")
	a.sees("/jobs?state=done", []string{"finished"}, "alert(1)")
	a.sees("/jobs?state="+hostileQuery, []string{"finished"}, "<script>alert")
	a.sees("/jobs?q="+hostileQuery, nil, "<script>alert")
	a.sees("/jobs?page=-1", []string{"finished"})
	o := logIn(t, p, operator())
	o.sees("/jobs", []string{"finished", "bobs", "Submitter</th>", "not known"})
	o.sees("/jobs?q=o-bobs", []string{"bobs"}, "finished")
	o.sees("/jobs?q=b00000", []string{"bobs"}, "finished")
}

const hostileQuery = "%3Cscript%3Ealert(1)%3C/script%3E"

func TestNoJobs(t *testing.T) {
	p := newPage(t, &fakeGrid{}, nil)
	logIn(t, p, submitter()).sees("/jobs", []string{"There is no live job of yours."})
	logIn(t, p, operator()).sees("/jobs", []string{"There is no live job."})
}

func TestJobsByPages(t *testing.T) {
	f := &fakeGrid{}
	for n := range 250 {
		j := job(1, alice, fmt.Sprintf("job-%03d", n), Done)
		j.ID = jobs.JobID{byte(n), 1}
		f.jobs = append(f.jobs, j)
	}
	b := logIn(t, newPage(t, f, nil), submitter())
	b.sees("/jobs", []string{"job-000", "job-099", "page 1 of 3", `href="/jobs?page=2" rel="next"`}, "job-100", `rel="prev"`)
	b.sees("/jobs?page=2&q=job", []string{"job-100", `href="/jobs?q=job" rel="prev"`, `href="/jobs?page=3&amp;q=job" rel="next"`})
	b.sees("/jobs?page=99", []string{"job-249", "page 3 of 3"}, `rel="next"`)
}

func TestJob(t *testing.T) {
	p := newPage(t, some(), nil)
	a := logIn(t, p, submitter())
	a.sees("/jobs/020202", []string{
		"&lt;script&gt;alert(1)", "&amp; (this login)", "39 % accepted", "3 agents", "16 leased", "Unit 7", "file=&lt;script", "3 attempts", "<p>exit code 1</p>",
		"trap: &lt;script", "It wrote nothing to standard error.", "its pack", "gridctl cancel 020202000000",
	}, "<script>alert")
	for path, want := range map[string]int{
		"/jobs/030303": http.StatusNotFound, "/jobs/0202": http.StatusNotFound, "/jobs/ffffff": http.StatusNotFound, "/jobs/020202/x": http.StatusNotFound, "/nowhere": http.StatusNotFound,
	} {
		if w := a.get(path); w.Code != want || strings.Contains(w.Body.String(), "bobs") {
			t.Errorf("%s: %d", path, w.Code)
		}
	}
	logIn(t, p, operator()).sees("/jobs/030303", nil)
}

func TestJobThatCannotBeShown(t *testing.T) {
	f := some()
	f.fails = jobs.WithHint(jobs.Errorf(jobs.Unavailable, "no <steward> answers"), "wait")
	b := logIn(t, newPage(t, f, nil), submitter())
	if w := b.get("/jobs/020202"); w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), "No &lt;steward&gt; answers. wait") {
		t.Errorf("%d: %s", w.Code, w.Body)
	}
}

// TestSealedBeforeAnybodyWasAsked: a job that was sealed is complete, and no bar says that nothing of it was done.
func TestSealedBeforeAnybodyWasAsked(t *testing.T) {
	if p := completionOf(Job{State: Sealed, Units: 5}); p.Known {
		t.Errorf("shown with %s", p.AcceptedShare)
	}
	if p := completionOf(Job{State: Sealed, Units: 5, Accepted: 5}); !p.Known || p.AcceptedShare != "100 %" {
		t.Errorf("got %+v", p)
	}
}

func TestJobThatFailsOrWaitsDoesNotLookWell(t *testing.T) {
	const failing, waiting = "% failed", `<span class="state waiting">(waiting)</span>`
	for name, c := range map[string]struct {
		change    func(*Job)
		sees, not []string
	}{
		"healthy":  {func(*Job) {}, nil, []string{failing, waiting}},
		"failed":   {func(j *Job) { j.Failed = 1 }, []string{failing}, []string{waiting}},
		"no agent": {func(j *Job) { j.Agents = 0 }, []string{waiting}, []string{failing}},
	} {
		t.Run(name, func(t *testing.T) {
			f := some()
			j := &f.details.Job
			j.Failed = 0
			c.change(j)
			f.jobs = []Job{*j}
			b := logIn(t, newPage(t, f, nil), submitter())
			b.sees("/jobs", c.sees, c.not...)
			b.sees("/jobs/"+j.ID.String(), c.sees, c.not...)
		})
	}
}

func TestProgressSeparatesFailures(t *testing.T) {
	for want, j := range map[completion]Job{
		{Known: true, AllUnits: 4, AllAccepted: 3, AcceptedShare: "75 %", FailedShare: "25 %", Bar: barWidths{750, 250}}:        {Units: 2, Reused: 2, Accepted: 1, Failed: 1},
		{Known: true, AllUnits: 1e6, AllAccepted: 1e6 - 1, AcceptedShare: "99 %", FailedShare: "<1 %", Bar: barWidths{985, 15}}: {Units: 1e6, Accepted: 1e6 - 1, Failed: 1},
		{Known: true, AllUnits: 4, AcceptedShare: "0 %", FailedShare: "100 %", Bar: barWidths{0, 1000}}:                         {Units: 4, Failed: 4},
	} {
		if j.State = Incomplete; completionOf(j) != want {
			t.Errorf("got %+v, want %+v", completionOf(j), want)
		}
	}
}

func TestCommandIsShownAndSearched(t *testing.T) {
	f := some()
	f.jobs[0].Command = "gzip " + hostile
	logIn(t, newPage(t, f, nil), submitter()).sees("/jobs?q=gzip", []string{`<code class="command">gzip &lt;script`}, "020202")
}

func TestJobPageNamesRunaways(t *testing.T) {
	f := some()
	b, d := logIn(t, newPage(t, f, nil), submitter()), f.details
	b.sees("/jobs/"+d.ID.String(), nil, `id="timing"`)
	report := timing.Report{RunawayCount: 1, Runaways: []timing.Unit{{Number: 77, Seconds: 7200}}}
	d.Timing = report.Notices(timing.Job{ID: d.ID, Manifest: d.Manifest, Open: 1})
	b.sees("/jobs/"+d.ID.String(), []string{"unit 77 has run for 2h00m", "--unit 77 stops it", `/units/77"`})
	d.Timing = report.Notices(timing.Job{ID: d.ID, Manifest: d.Manifest, Open: 1, Renumbered: true})
	b.sees("/jobs/"+d.ID.String(), []string{"--unit N stops one"}, "--unit 77")
}

func TestJobPageListsUnfinishedUnits(t *testing.T) {
	f := some()
	b, d := logIn(t, newPage(t, f, nil), submitter()), f.details
	b.sees("/jobs/"+d.ID.String(), nil, `id="unfinished"`)
	d.Unfinished = &browse.Unfinished{Values: map[uint64]string{77: hostile}, Unfinished: userjob.Unfinished{
		Total: 30, Units: []userjob.UnfinishedUnit{{Number: 77, State: "running", Seconds: new(uint64(7800)), Restarts: 3}},
	}}
	b.sees("/jobs/"+d.ID.String(), []string{"1 of 30", `77</th><td>running</td><td class="number">2h10m</td><td class="number">3</td><td class="long"><code>&lt;script`})
}

func TestJobsPageSaysWhenEndedJobsAreLeftOut(t *testing.T) {
	const notice = "last 500 sealed or cancelled jobs"
	grid := some()
	logIn(t, newPage(t, grid, nil), operator()).sees("/jobs", nil, notice)
	grid.jobs = slices.Repeat([]Job{{State: Sealed}}, MaxEndedJobs)
	p := newPage(t, grid, nil)
	logIn(t, p, operator()).sees("/jobs", []string{notice})
	logIn(t, p, submitter()).sees("/jobs", nil, notice)
}

func TestJobPageOffersOnlyCommandsThatTheReaderMayRun(t *testing.T) {
	const retry = "gridctl retry 020202000000 --memory 2MiB"
	for name, c := range map[string]struct {
		change         func(*Details)
		owner, another string
	}{
		"running":    {func(d *Details) { d.State = Running }, "watch results logs cancel", "watch results logs cancel"},
		"incomplete": {func(*Details) {}, "watch results logs retry", "watch results logs"},
		"held":       {func(d *Details) { d.State = Held }, "watch results logs release retry cancel", "watch results logs cancel"},
		"stranded":   {func(d *Details) { d.State, d.Stranded = Held, true }, "watch results logs cancel", "watch results logs cancel"},
		"cancelled":  {func(d *Details) { d.State = Cancelled }, "watch logs", "watch logs"},
		"reusing":    {func(d *Details) { d.Subset = true }, "watch results logs retry", "watch logs"},
		"confidential": {
			func(d *Details) { d.Manifest.Group = &manifest.Group{SubmitterKey: []byte{1}} }, "watch results logs retry", "watch",
		},
	} {
		for mine, want := range map[bool]string{true: c.owner, false: c.another} {
			d := some().details
			d.State, d.Retry = Incomplete, retry
			c.change(d)
			d.Whole = d.Job
			var verbs []string
			for _, command := range (&jobView{Details: d, Mine: mine}).Commands() {
				if verbs = append(verbs, strings.Fields(command[0])[1]); verbs[len(verbs)-1] == "retry" && command[0] != retry+" --wait" {
					t.Errorf("%s: the retry is %q", name, command[0])
				}
			}
			if got := strings.Join(verbs, " "); got != want {
				t.Errorf("%s, own job %v: got %q, want %q", name, mine, got, want)
			}
		}
	}
}

func TestJobPageShowsFailuresInPlainWords(t *testing.T) {
	f := some()
	f.details.Failures = []browse.Failure{{Cause: ledger.StoppedFailure(), Stderr: "\x1b[1;31mError\x1b[0m: no data"}}
	logIn(t, newPage(t, f, nil), submitter()).sees("/jobs/020202",
		[]string{"<p>stopped with gridctl cancel</p>", ">Error: no data<", `/units?state=failed">List all 10 failed units`}, "\x1b")
}

func TestListCountsReusedUnits(t *testing.T) {
	f := &fakeGrid{jobs: []Job{{Submitter: alice, State: Done, Units: 1, Accepted: 1, Reused: 2}}}
	logIn(t, newPage(t, f, nil), submitter()).sees("/jobs", []string{`>3<span class="soft"> of </span>3<`})
}
