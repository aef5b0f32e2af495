package web

import (
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/browse"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

const (
	pngStart = "\x89PNG\r\n\x1a\n"
	// finishedJob is the address of a job of alice's in some().
	finishedJob = "/jobs/010101"
)

// fakeResults gives every unit the same outcome, and every export the same content.
type fakeResults struct {
	outcome   *record.Outcome
	noOutcome error
	export    string
	partial   bool
	exportErr error // returned after export has been written
	calls     int
	header    string   // a doubtful one
	files     []string // if set, only one of these can be joined
}

func (f *fakeResults) Units(_ context.Context, _ jobs.JobID, first, end uint64) (browse.List, error) {
	f.calls++
	list := browse.List{Columns: []string{"column " + hostile}}
	for n := first; n < end; n++ {
		u := browse.Summary{Number: n, Status: ledger.Accepted, Attempts: 1, Values: []string{fmt.Sprint("value-", n, hostile)}}
		switch n % unitsPerPage {
		case 2:
			u.Preview = browse.Preview{Line: "line " + hostile, Image: &browse.Image{Path: "plots/a", Type: "image/png", Data: fmt.Append(nil, pngStart, n)}}
		case 3:
			u.Preview.LeftOut = true
		}
		if n == 1 {
			u.Status, u.Failure = ledger.Failed, jobs.Failure{Kind: 1, Text: "reason " + hostile}
		}
		list.Units = append(list.Units, u)
	}
	return list, nil
}

func (f *fakeResults) RecentUnits(ctx context.Context, job jobs.JobID, first, end uint64) (browse.List, error) {
	return f.Units(ctx, job, first, end)
}

// Failed gives every tenth unit.
func (f *fakeResults) Failed(_ context.Context, _ jobs.JobID, first, end uint64) (list browse.List, _ error) {
	f.calls++
	for n := first; n < end; n++ {
		list.Units = append(list.Units, browse.Summary{Number: 10 * n, Status: ledger.Failed})
	}
	return list, nil
}

func (f *fakeResults) Rows(ctx context.Context, job jobs.JobID, o browse.RowsOptions, to browse.Destination) error {
	if f.files != nil && !slices.Contains(f.files, o.From) {
		return browse.RowsError{JoinError: "no unit has a row", Files: f.files}
	}
	if f.header != "" && !o.TrustHeader {
		return browse.DoubtfulHeaderError{Header: f.header}
	}
	return f.Table(ctx, job, to)
}

func (f *fakeResults) WithUnit(ctx context.Context, job jobs.JobID, number uint64, use func(*browse.Unit) error) error {
	list, err := f.Units(ctx, job, number, number+1)
	u := &browse.Unit{List: list, NoOutcome: f.noOutcome}
	if f.outcome != nil {
		u.Outcome = f.outcome.Stream()
	}
	return errors.Join(err, use(u))
}

func (f *fakeResults) Table(_ context.Context, _ jobs.JobID, to browse.Destination) error {
	f.calls++
	_, err := io.WriteString(to(f.partial), f.export)
	return errors.Join(err, f.exportErr)
}

func (f *fakeResults) Archive(ctx context.Context, job jobs.JobID, to browse.Destination) error {
	return f.Table(ctx, job, to)
}

// browseResults logs in as alice, whose finished job has a million units.
func browseResults(t *testing.T, results *fakeResults) *browser {
	t.Helper()
	grid := some()
	grid.results, grid.jobs[0].Units = results, 1_000_000
	grid.jobs[0].Failed, grid.jobs[1].Subset = 250, true
	return logIn(t, newPage(t, grid, nil), submitter())
}

func TestResultsNeedAccessToTheJob(t *testing.T) {
	results := &fakeResults{outcome: &record.Outcome{Files: []record.File{{Path: "a"}}}}
	own := browseResults(t, results)
	for _, user := range []struct {
		name    string
		browser *browser
		want    int
	}{
		{"no login", &browser{t: t, page: own.page}, http.StatusForbidden},
		{"another submitter", logIn(t, own.page, caller(peer.Submitter, bob, "bob")), http.StatusNotFound},
		{"the submitter", own, http.StatusOK},
		{"an operator", logIn(t, own.page, operator()), http.StatusOK},
	} {
		for _, path := range []string{"/units", "/units/0", "/units/0/stdout", "/units/0/stderr", "/units/0/file?name=a", "/units/2/preview", "/table.csv", "/rows.csv", "/results.zip"} {
			results.calls = 0
			if w := user.browser.get(finishedJob + path); w.Code != user.want || (results.calls > 0) != (user.want == http.StatusOK) {
				t.Errorf("%s, %s: status %d after %d reads, want %d", user.name, path, w.Code, results.calls, user.want)
			}
		}
	}
}

func TestUnitList(t *testing.T) {
	b := browseResults(t, &fakeResults{})
	b.sees(finishedJob+"/units", []string{"value-99&lt;script", "reason &lt;script", "column &lt;script", "page 1 of 10000", "/table.csv", "/results.zip"},
		"value-100&", "<script", "partial")
	b.sees(finishedJob+"/units?page=99999", []string{"value-999900&", "value-999999&"}, "value-999899&", `rel="next"`)
	b.sees("/jobs/020202/units", []string{"has not finished, so a download is partial", "only the units that changed"}, "<script")
	b.sees("/jobs/020202", []string{"a download is partial", `/units">`, `/units/7">`, "/table.csv", "/results.zip"})
	if w := b.get(finishedJob + "/units?unit=765432"); w.Code != http.StatusSeeOther || !strings.HasSuffix(w.Header().Get("Location"), "/units/765432") {
		t.Errorf("opening a unit by its number: %d, %v", w.Code, w.Header())
	}
}

func TestUnitPage(t *testing.T) {
	outcome := &record.Outcome{
		ExitCode: 42, Stdout: []byte("first" + strings.Repeat("x", maxShownOutput) + "middle" + strings.Repeat("x", maxShownOutput) + "last"),
		Stderr: []byte("\xff" + hostile),
		Files:  []record.File{{Path: "plots/a&b", Data: []byte(pngStart)}, {Path: "fake.png", Data: []byte("<svg/>")}, {Path: hostile}},
	}
	for n := range filesPerPage {
		outcome.Files = append(outcome.Files, record.File{Path: fmt.Sprint("file-", n)})
	}
	b := browseResults(t, &fakeResults{outcome: outcome})
	text := b.sees(finishedJob+"/units/1", []string{
		"<dd>42</dd>", "reason &lt;script", "value-1&lt;script", "firstx", "xlast", "omitted", "/units/1/stdout", "\uFFFD&lt;script",
		`/file?name=plots%2Fa%26b" alt=`, "fake.png",
	}, "<script", "middle", "file-49")
	if images := strings.Count(text, "<img"); images != 1 || len(text) > 2*maxShownOutput {
		t.Errorf("the page has %d images and %d bytes", images, len(text))
	}
	b.sees(finishedJob+"/units/1?page=2", []string{"file-49"}, "fake.png")
	if w := b.get(finishedJob + "/units/1/stdout"); w.Body.String() != string(outcome.Stdout) {
		t.Errorf("the download of standard output has %d of %d bytes", w.Body.Len(), len(outcome.Stdout))
	}
	for _, path := range []string{"?unit=x", "/1000000", "/-1", "/1/other", "/1/file", "/1/file?name=../stdout"} {
		if w := b.get(finishedJob + "/units" + path); w.Code != http.StatusNotFound {
			t.Errorf("%s: status %d", path, w.Code)
		}
	}
}

func TestFilesAreNeverActiveContent(t *testing.T) {
	const binary = "application/octet-stream"
	results := &fakeResults{}
	b := browseResults(t, results)
	for _, c := range []struct{ name, data, wantType string }{
		{"plot.png", pngStart, "image/png"},
		{"photo", "\xff\xd8\xff", "image/jpeg"},
		{"named.html", "GIF89a<script>alert(1)</script>", "image/gif"},
		{"a.webp", "RIFF\x00\x00\x00\x00WEBPVP8 ", "image/webp"},
		{"page.html", "<!doctype html><script>alert(1)</script>", binary},
		{"page.png", "<html>", binary},
		{"plot.svg", `<svg xmlns="http://www.w3.org/2000/svg" onload="alert(1)"/>`, binary},
		{"paper.pdf", "%PDF-1.7", binary},
		{"data.xml", `<?xml version="1.0"?>`, binary},
		{"health.csv", "BMI,age", binary},
		{"empty", "", binary},
		{"é \";\r\nX-Header: 1", "text", binary},
	} {
		results.outcome = &record.Outcome{Files: []record.File{{Path: "folder/" + c.name, Data: []byte(c.data)}}}
		response := b.get(finishedJob + "/units/0/file?name=" + url.QueryEscape("folder/"+c.name))
		if response.Body.String() != c.data {
			t.Errorf("%q has the content %q", c.name, response.Body)
		}
		checkDownload(t, response.Header(), c.wantType, c.name)
	}
	results.outcome = &record.Outcome{Stdout: []byte("<html>")}
	checkDownload(t, b.get(finishedJob+"/units/0/stdout").Header(), binary, "unit-0-stdout.txt")
	checkDownload(t, b.get(finishedJob+"/table.csv").Header(), binary, "finished-010101000000.csv")
	results.partial = true
	checkDownload(t, b.get(finishedJob+"/results.zip").Header(), binary, "finished-010101000000-partial.zip")
}

func TestOnlyCompleteDownloadsOfAJobAreReported(t *testing.T) {
	results, grid, downloads := &fakeResults{outcome: &record.Outcome{}}, some(), 0
	grid.results = results
	b := logIn(t, newPage(t, grid, func(o *Options) { o.Grid.Downloaded = func(jobs.KeyID, Job) { downloads++ } }), submitter())
	b.get(finishedJob + "/units/0/stdout")
	b.get(finishedJob + "/results.zip")
	results.exportErr = jobs.Errorf(jobs.Unavailable, "the holders are off")
	if b.get(finishedJob + "/results.zip"); downloads != 1 {
		t.Errorf("%d downloads were reported", downloads)
	}
}

func checkDownload(t *testing.T, h http.Header, wantType, wantName string) {
	t.Helper()
	disposition, parameters, err := mime.ParseMediaType(h.Get("Content-Disposition"))
	if err != nil || parameters["filename"] != wantName || (disposition == "inline") != strings.HasPrefix(wantType, "image/") ||
		h.Get("Content-Type") != wantType || h.Get("X-Content-Type-Options") != "nosniff" ||
		!strings.HasSuffix(h.Get("Content-Security-Policy"), "; sandbox") {
		t.Errorf("%q, want %s: %v, %v", wantName, wantType, h, err)
	}
}

func TestResultsThatAreGone(t *testing.T) {
	gone := jobs.Errorf(jobs.Expired, "the job is sealed")
	b := browseResults(t, &fakeResults{noOutcome: gone, export: "the first bytes", exportErr: gone})
	b.sees(finishedJob+"/units/0", []string{"The job is sealed.", "value-0"}, "Standard output")
	for _, path := range []string{"/units/0/stdout", "/table.csv", "/rows.csv", "/results.zip"} {
		w := b.get(finishedJob + path)
		if w.Code != http.StatusGone || w.Header().Get("Content-Disposition") != "" {
			t.Errorf("%s: %d, %v", path, w.Code, w.Header())
		}
		check(t, path, w.Body.String(), []string{"The job is sealed."}, "the first bytes")
	}
}

func TestFailedDownloadIsAborted(t *testing.T) {
	b := browseResults(t, &fakeResults{export: strings.Repeat("x", 2*downloadBuffer), exportErr: errors.New("a pack is missing")})
	for _, http2 := range []bool{false, true} {
		server := httptest.NewUnstartedServer(b.page.handler())
		server.EnableHTTP2 = http2
		server.StartTLS()
		t.Cleanup(server.Close)
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL+finishedJob+"/results.zip", nil)
		if err != nil {
			t.Fatal(err)
		}
		request.AddCookie(b.cookie)
		response, err := server.Client().Do(request)
		if err != nil {
			t.Fatal(err)
		}
		if n, err := io.Copy(io.Discard, response.Body); response.StatusCode != http.StatusOK || err == nil {
			t.Errorf("%s: status %d, and %d bytes ended with the error %v", response.Proto, response.StatusCode, n, err)
		}
		response.Body.Close()
	}
}

func TestLimiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLimiter(2, 1)
		occupy := func(user jobs.KeyID, d time.Duration) {
			go l.run(t.Context(), user, func() error { time.Sleep(d); return nil })
			synctest.Wait()
		}
		expect := func(user jobs.KeyID, wait time.Duration, refused bool) {
			t.Helper()
			start := time.Now()
			if err := l.run(t.Context(), user, func() error { return nil }); (err != nil) != refused || time.Since(start) != wait {
				t.Errorf("%v after %v, want refused = %v after %v", err, time.Since(start), refused, wait)
			}
		}
		occupy(alice, queueTimeout+2*time.Second)
		expect(bob, 0, false)
		occupy(bob, time.Second)
		expect(olga, time.Second, false)
		expect(alice, queueTimeout, true)
		expect(alice, time.Second, false)
	})
}

func TestPreviews(t *testing.T) {
	b := browseResults(t, &fakeResults{})
	text := b.sees(finishedJob+"/units?page=2", []string{"line &lt;script", `/units/102/preview" alt=`, "left out for 1 unit,"}, "<script")
	if images := strings.Count(text, "<img"); images != 1 {
		t.Errorf("the page has %d images", images)
	}
	w := b.get(finishedJob + "/units/102/preview")
	if checkDownload(t, w.Header(), "image/png", "a"); w.Body.String() != pngStart+"102" {
		t.Errorf("the image is %q", w.Body)
	}
	if w := b.get(finishedJob + "/units/103/preview"); w.Code != http.StatusNotFound {
		t.Errorf("a unit without an image: status %d", w.Code)
	}
}

func TestDoubtfulHeaderNeedsConfirmation(t *testing.T) {
	b := browseResults(t, &fakeResults{export: "the rows", header: "1," + hostile})
	b.sees(finishedJob+"/rows.csv", []string{"looks like data", "1,&lt;script", "/rows.csv?header=yes", "--columns"}, "<script>")
	w := b.get(finishedJob + "/rows.csv?header=yes")
	if checkDownload(t, w.Header(), "application/octet-stream", "finished-010101000000-rows.csv"); w.Body.String() != "the rows" {
		t.Errorf("the download is %q", w.Body)
	}
}

func TestRetryLeadsToItsOriginal(t *testing.T) {
	grid := some()
	original, retry := grid.jobs[1], job(4, alice, "again", Incomplete)
	retry.Units, retry.Failed, retry.Original = 2, 2, &Original{ID: original.ID, Name: "first", Units: []uint64{7, 512}}
	grid.jobs, grid.details.Job = append(grid.jobs, retry), retry
	b, whole := logIn(t, newPage(t, grid, nil), submitter()), "/jobs/"+original.ID.String()
	b.sees("/jobs/040404", []string{`retry of <a href="` + whole + `">`, whole + `/units/7"`, whole + "/table.csv"}, retry.ID.String()+"/")
	for from, to := range map[string]string{
		"/units?page=2": "/units", "/units?unit=1": "/units/512", "/units/0?page=2": "/units/7?page=2",
		"/units/1/file?name=a%26b": "/units/512/file?name=a%26b", "/results.zip": "/results.zip", "/rows.csv?header=yes": "/rows.csv?header=yes",
	} {
		if w := b.get("/jobs/040404" + from); w.Code != http.StatusSeeOther || w.Header().Get("Location") != whole+to {
			t.Errorf("%s: %d to %q, want %s", from, w.Code, w.Header().Get("Location"), to)
		}
	}
	if w := b.get("/jobs/040404/units/2"); w.Code != http.StatusNotFound {
		t.Errorf("a unit that the retry lacks: status %d", w.Code)
	}
	if text := jobProblem(retry); text != "" {
		t.Errorf("the overview repeats a retry's problem: %s", text)
	}
}

func TestListOfFailedUnits(t *testing.T) {
	b := browseResults(t, &fakeResults{})
	b.sees(finishedJob+"/units?state=failed&page=2",
		[]string{"Unit&nbsp;1000<", "Unit&nbsp;1990<", "250 units, page 2 of 3", `/units?page=3&amp;state=failed" rel="next"`}, "Unit&nbsp;2000<", "Output")
}

func TestUserChoosesTheFileToJoin(t *testing.T) {
	b := browseResults(t, &fakeResults{export: "the rows", header: "1,2", files: []string{"a&b #1.csv", hostile}})
	const query = "from=a%26b%20%231.csv"
	w := b.get(finishedJob + "/rows.csv")
	if check(t, "the choice", w.Body.String(), []string{"No unit has a row.", "/rows.csv?" + query, `name="from"`}, "<script>"); w.Code != http.StatusBadRequest {
		t.Errorf("the choice has status %d", w.Code)
	}
	b.sees(finishedJob+"/rows.csv?"+query, []string{"/rows.csv?header=yes&amp;" + query})
	b.sees(finishedJob+"/rows.csv?header=yes&"+query, []string{"the rows"})
}
