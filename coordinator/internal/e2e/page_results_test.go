package e2e_test

import (
	"archive/zip"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"idlegrid/jobs"
)

// checkPageResults compares the results in the web UI with those of gridctl, for a job with parameters and a retried unit.
func (g *grid) checkPageResults() {
	g.t.Helper()
	g.job("sweep", 1, 1, "")
	g.put(g.path("sweep", "job.yaml"), "name: sweep\nprogram: counter.wasm\nretries: 0\nargs: [\"${text}\", fails]\n"+
		"units: {parameters: {text: [\"=A1\", grün, failure, last]}}\n")
	id := g.submit(g.path("sweep", "job.yaml")).String()
	g.exits(3, "gridctl", "wait", id)
	g.exits(3, "gridctl", "retry", id, "--wait", "-d", g.path("sweep-folder"))
	g.run("gridctl", "results", id, "--table", g.path("sweep.csv"), "--accept-risk", "table:bytes")

	get := g.browse(alice)
	expect := func(path string, status int, texts ...string) string {
		g.t.Helper()
		code, body := get("/jobs/" + id + path)
		for _, text := range texts {
			if !strings.Contains(body, text) {
				g.t.Errorf("%s lacks %q: %s", path, text, body)
			}
		}
		if code != status || !strings.HasSuffix(path, ".zip") && strings.Contains(body, g.agents[0].addresses().ID[:8]) {
			g.t.Fatalf("%s: status %d, want %d and no agent's ID: %s", path, code, status, body)
		}
		return body
	}
	g.until("the web UI lists the job", func() bool { code, _ := get("/jobs/" + id); return code == http.StatusOK })
	g.until("the job's page counts the retry and names the failure", func() bool {
		_, text := get("/jobs/" + id)
		return strings.Contains(text, "<dt>Retries</dt>") && strings.Contains(text, "text=failure") && strings.Contains(text, "incomplete")
	})
	expect("", http.StatusOK, "75 % accepted", "25 % failed", "1 of 1", "Unit 2<", "failure\ufffdfails")
	expect("/units", http.StatusOK, "grün", "<td>exit code 3", "<td class=\"preview\"><code>")
	expect("/rows.csv", http.StatusBadRequest, "The rows cannot be joined. ")
	expect("/units/1", http.StatusOK, ">accepted<", "grün\ufffdfails")
	expect("/units/2", http.StatusOK, ">failed<", "<dd>3</dd>", "failure\ufffdfails")
	if got, want := expect("/table.csv", http.StatusOK, "'=A1"), g.read("sweep.csv"); got != want {
		g.t.Errorf("the table is %q, but gridctl wrote %q", got, want)
	}
	g.compareZip(expect("/results.zip", http.StatusOK), g.path("sweep-folder"))
	if _, text := get("/jobs/" + id); strings.Contains(text, "sealed") {
		g.t.Errorf("a download sealed the job: %s", text)
	}

	g.must("gridctl", "cancel", "--yes", id)
	for _, a := range g.agents {
		g.eachFile(os.DirFS(filepath.Join(a.state, "blobs")), func(name string) error {
			if len(filepath.Base(name)) < 60 { // not named by a digest
				return nil
			}
			return os.RemoveAll(filepath.Join(a.state, "blobs", name))
		})
	}
	const gone = "the job is cancelled, and agents delete its results"
	expect("/units/3", http.StatusOK, gone)
	expect("/table.csv", http.StatusGone, gone)
	expect("/results.zip", http.StatusGone, gone)
}

// checkPageAfterRetry checks that a job whose retry has succeeded is done, and has no failures.
func (g *grid) checkPageAfterRetry() {
	g.t.Helper()
	id := g.submit(g.job("slow", 1, 3e8, "retries: 0\ntimeout: 1ms")).String()
	g.exits(3, "gridctl", "wait", id)
	get := g.browse(alice)
	g.until("the page shows the failure", func() bool { _, text := get("/jobs/" + id); return strings.Contains(text, `id="f-0"`) })
	g.until("the page doubles the limit", func() bool {
		_, text := get("/jobs/" + id)
		return strings.Contains(text, " --unit-timeout 2ms --wait")
	})
	g.must("gridctl", "retry", id, "--unit-timeout", "1m")
	var text string
	g.until("the page shows the job as done", func() bool { _, text = get("/jobs/" + id); return strings.Contains(text, "state done") })
	if !strings.Contains(text, "100 % accepted") || strings.Contains(text, `id="failures"`) {
		g.t.Errorf("the page after a successful retry: %s", text)
	}
	g.until("the list shows the job and its retry as done", func() bool {
		_, list := get("/jobs?q=slow")
		return strings.Count(list, "state done") == 2
	})
}

// checkStatesAgree compares gridctl, the web UI and gridcoordinator status, for a held job and for one that reuses results.
func (g *grid) checkStatesAgree() {
	g.t.Helper()
	get := g.browse(alice)
	expect := func(id jobs.JobID, state string, accepted, units int) {
		g.t.Helper()
		line := regexp.MustCompile(fmt.Sprintf(`%s +%d/%d .*%s`, state, accepted, units, id.Short()))
		g.until("all views show job "+id.Short()+" as "+state, func() bool {
			_, list := get("/jobs?q=" + id.Short())
			return strings.Contains(list, "state "+state) && strings.Contains(list, fmt.Sprintf(`>%d<span class="soft"> of </span>%d<`, accepted, units)) &&
				line.MatchString(g.must("gridcoordinator", "status", "--state", g.coordinator.state).stdout)
		})
		g.must("gridctl", "status", id.String()).printed(g.t, fmt.Sprintf(`%s +%d/%d`, state, accepted, units))
	}
	held := g.submit(g.job("endless", 1, 1e15, ""))
	g.must("gridctl", "hold", held.String())
	expect(held, "held", 0, 1)
	g.must("gridctl", "cancel", "--yes", held.String())

	g.must("gridctl", "submit", g.job("growing", 2, 1, "reuse: true"), "--wait", "-d", g.path("growing-results"))
	grown := g.submit(g.job("growing", 3, 1, "reuse: true"))
	expect(grown, "done", 3, 3)
}

// compareZip checks that a zip file has all files of a results folder, with the same content.
func (g *grid) compareZip(zipped, folder string) {
	g.t.Helper()
	archive, err := zip.NewReader(strings.NewReader(zipped), int64(len(zipped)))
	if err != nil {
		g.t.Fatal(err)
	}
	g.eachFile(os.DirFS(folder), func(name string) error {
		if name == ".gridctl.lock" {
			return nil
		}
		want, err := os.ReadFile(filepath.Join(folder, name))
		if err != nil {
			return err
		}
		got, err := fs.ReadFile(archive, name)
		if err == nil && string(got) != string(want) {
			return fmt.Errorf("%s is %q in the zip file, but %q in the folder", name, got, want)
		}
		return err
	})
}

func (g *grid) eachFile(files fs.FS, visit func(name string) error) {
	g.t.Helper()
	err := fs.WalkDir(files, ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		return visit(name)
	})
	if err != nil {
		g.t.Fatal(err)
	}
}
