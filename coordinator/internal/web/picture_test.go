package web

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/accounts"
	"idlegrid/coordinator/internal/costs"
	"idlegrid/coordinator/internal/officemodel"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/testenv"
	gridv1 "idlegrid/proto/grid/v1"
)

// TestPictureOfTheOverview draws the overview at the end of the modelled month, into the folder that PICTURES names.
func TestPictureOfTheOverview(t *testing.T) {
	testenv.Nightly(t)
	if _, err := exec.LookPath("chromium"); err != nil {
		testenv.Missing(t, "%v (Debian: apt install chromium)", err)
	}
	var html string
	synctest.Test(t, func(t *testing.T) {
		office := officemodel.Run(t, nil)
		rows, err := office.Book.Rows(time.Now().Add(-accounts.DefaultPeriod), time.Now(), func(jobs.KeyID, string) bool { return true })
		if err != nil {
			t.Fatal(err)
		}
		var hours float64
		for _, row := range rows {
			hours += costs.Hours(row.CPU[ledger.UsefulCPU])
		}
		page := newPage(t, &fakeGrid{}, func(o *Options) { showOffice(&o.Grid, office) })
		html = logIn(t, page, caller(peer.Operator, olga, "IT")).sees("/", []string{"<dd>" + amount(hours) + "</dd>"}, "No job")
	})
	mux := http.NewServeMux()
	mux.HandleFunc("/{$}", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, html) })
	mux.HandleFunc("/static/", serveStatic())
	mux.HandleFunc("/static/live.js", http.NotFound) // The month is over, so there are no updates.
	server := httptest.NewServer(mux)
	defer server.Close()
	screenshot(t, server.URL, filepath.Join(cmp.Or(os.Getenv("PICTURES"), t.TempDir()), "overview.png"))
}

func showOffice(grid *Grid, office *officemodel.Office) {
	var members []peer.Member
	var machines []*gridv1.EnrolledMachine
	for _, pc := range office.PCs {
		entry := &gridv1.MachineEntry{Details: &gridv1.MachineDetails{Wake: pc.Wake}}
		machines = append(machines, &gridv1.EnrolledMachine{Id: pc.ID[:], Class: gridv1.Class(peer.Office), On: pc.On, Entry: entry})
		if pc.On {
			members = append(members, peer.Member{ID: pc.ID, Role: peer.Agent, Class: peer.Office, Cores: pc.OfferedCores()})
		}
	}
	var running []Job
	for _, j := range slices.Backward(office.Jobs) {
		if j.Accepted < j.Units {
			running = append(running, Job{
				ID: j.ID, Name: j.Name, Submitter: j.Submitter, Owner: j.Owner, State: Running, Created: j.Created, Agents: j.PCs,
				Units: j.Units, Accepted: j.Accepted, Open: j.Units - j.Accepted, Rate: float64(j.Cores) / officemodel.Step.Seconds(),
				TimeLeft: officemodel.Step * time.Duration(j.Units-j.Accepted) / time.Duration(max(1, j.Cores)),
			})
		}
	}
	grid.Harvest, grid.Costs = office.Book.Harvest, office.Config.Costs
	grid.Members = func() []peer.Member { return members }
	grid.Machines = func() []*gridv1.EnrolledMachine { return machines }
	grid.Jobs = func() ([]Job, error) { return running, nil }
	grid.Working = func() (int, int) { return office.Pool().WorkingPCs, office.Pool().WorkingCores }
	grid.Problems = func() []string { return nil }
}

func screenshot(t *testing.T, url, file string) {
	t.Helper()
	args := []string{
		"--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update",
		"--disable-sync", "--hide-scrollbars", "--window-size=1280,1000", "--virtual-time-budget=2000", "--user-data-dir=" + t.TempDir(), "--screenshot=" + file,
	}
	if os.Geteuid() == 0 { // Chromium's sandbox refuses root.
		args = append(args, "--no-sandbox")
	}
	if err := os.RemoveAll(file); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	out, err := exec.CommandContext(ctx, "chromium", append(args, url)...).CombinedOutput()
	if err == nil {
		_, err = os.Stat(file)
	}
	if err != nil {
		t.Fatalf("chromium: %v\n%s", err, out)
	}
}
