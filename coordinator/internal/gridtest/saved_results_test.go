package gridtest_test

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/coordinator/internal/submitter/risk"
	"idlegrid/coordinator/internal/submitter/undo"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// savedJob is a job of three units whose results folder and table are complete.
type savedJob struct {
	*gridtest.Job
	g    *gridtest.Grid
	home string // has the folder and the table

	// These describe the last delivery.
	notices  []string
	followed map[uint64]jobs.Digest
}

// newSavedJob downloads a job, and then restores its only agent from a backup in which unit 0 is accepted, unit 1 has failed once,
// and unit 2 has no report. Each run has another output. end is the type of the record that ends the job, or empty.
func newSavedJob(g *gridtest.Grid, end string, change ...func(*manifest.Manifest)) *savedJob {
	var runs [3]atomic.Int32
	g.Work(func(u gridtest.Unit) gridtest.Result {
		run := runs[u.Number].Add(1)
		r := gridtest.Result{Outcome: record.Outcome{Stdout: fmt.Appendln(nil, u.Number, run)}}
		if u.Number == 1 && run == 1 {
			r.Failure = jobs.Failure{Kind: jobs.FailureTrap, Text: "bad luck"}
		} else if u.Number > 0 {
			r.Takes = 10 * time.Minute
		}
		return r
	})
	change = append(change, func(m *manifest.Manifest) { m.Retries = 2 })
	j, pc := &savedJob{Job: g.Submit(3, change...), g: g, home: g.T.TempDir()}, g.Agents[0]
	time.Sleep(2 * time.Minute)
	pc.Stop()
	restore := pc.Snapshot()
	pc.Start()
	j.Await(time.Hour)
	if report, err := j.deliver(deliver.Options{SkipVerify: true}); err != nil || !report.Complete() {
		g.T.Fatal("the first download is not complete: ", err)
	}
	pc.Stop()
	restore()
	pc.Start()
	time.Sleep(2 * time.Minute)
	if end != "" {
		endJob(g, j.Job, end)
		awaitArchived(g, j.Job)
	}
	return j
}

func (j *savedJob) deliver(o deliver.Options) (report *deliver.Report, err error) {
	o.Dir, o.Table = filepath.Join(j.home, "results"), filepath.Join(j.home, "table.csv")
	j.notices, j.followed = nil, map[uint64]jobs.Digest{}
	asSubmitter(j.g, j.Job, func(c *gridclient.Client, job records.Job) error {
		report, err = deliver.Run(j.g.T.Context(), deliver.Grid{Job: whole(c, job)}, o, deliver.Hooks{
			Written: provenance.UserStore(), Backups: &undo.Backups{}, // Backups give no notice here.
			Notify: func(n notice.Notice) { j.notices = append(j.notices, n.Text) },
			OnUnit: func(unit uint64, _ results.Parameters, r *results.Result) error {
				j.followed[unit] = r.Digest
				return nil
			},
		})
		return nil
	})
	return report, err
}

func (j *savedJob) files() map[string]string {
	files := map[string]string{}
	if err := filepath.WalkDir(j.home, func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		data, err := os.ReadFile(name)
		files[name] = string(data)
		return err
	}); err != nil {
		j.g.T.Fatal(err)
	}
	return files
}

// expectUnchanged expects a complete delivery that changes no file and has one notice.
func (j *savedJob) expectUnchanged(o deliver.Options) {
	j.g.T.Helper()
	before := j.files()
	report, err := j.deliver(o)
	if after := j.files(); err != nil || !report.Complete() || !maps.Equal(before, after) {
		j.g.T.Fatalf("error %v; units.json is %s", err, after[filepath.Join(j.home, "results", "units.json")])
	}
	if len(j.notices) != 1 || !strings.Contains(j.notices[0], "2 units") || o.Follow && len(j.followed) != 3 {
		j.g.T.Errorf("notices %q; %d units were followed", j.notices, len(j.followed))
	}
}

func TestPartialTallyLeavesACompleteFolderAlone(t *testing.T) {
	for name, end := range map[string]string{"sealed": record.TypeSeal, "cancelled": record.TypeCancel} {
		t.Run(name, func(t *testing.T) {
			gridtest.Run(t, 1, func(g *gridtest.Grid) {
				j := newSavedJob(g, end)
				j.expectUnchanged(deliver.Options{})
				j.expectUnchanged(deliver.Options{NoFolder: true})
				j.expectUnchanged(deliver.Options{Wait: true, Follow: true})
			})
		})
	}
}

func TestSealedUnitWithoutReportOrFilesIsNotOpen(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		j := newSavedJob(g, record.TypeSeal)
		units := filepath.Join(j.home, "results", "units")
		removeErr := errors.Join(os.RemoveAll(filepath.Join(units, "000000")), os.Remove(filepath.Join(units, "000002", "stdout")))
		report, err := j.deliver(deliver.Options{})
		if err := errors.Join(removeErr, err); err != nil {
			g.T.Fatal(err)
		}
		for unit, want := range []ledger.Status{ledger.Accepted, ledger.Accepted, ledger.Sealed} {
			if row := report.Rows.At(uint64(unit)); row.Status != want {
				t.Errorf("%+v, expected %s", row, want)
			}
		}
		if !report.TableKept || jobs.KindOf(report.Undelivered) != jobs.Unavailable {
			t.Errorf("the table is kept: %t; undelivered: %v", report.TableKept, report.Undelivered)
		}
	})
}

func TestFolderOutlastsStewardsThatLostState(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		j := newSavedJob(g, "")
		j.expectUnchanged(deliver.Options{})
		if _, err := j.deliver(deliver.Options{Seal: deliver.SealNow}); jobs.KindOf(err) != jobs.Unavailable {
			t.Errorf("sealing results that the grid does not confirm: %v", err)
		}
		if report, err := j.deliver(deliver.Options{Wait: true, Seal: deliver.SealNow}); err != nil || !report.Complete() || len(j.notices) > 0 {
			t.Errorf("after the units have run again: %v, %q", err, j.notices)
		}
	})
}

func TestASealedFolderIsUsedWhileAllAgentsAreOff(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		j := newSavedJob(g, record.TypeSeal)
		before := j.files()
		g.Agents[0].Stop()
		time.Sleep(2 * time.Minute)
		if report, err := j.deliver(deliver.Options{}); err != nil || !report.Complete() || !maps.Equal(before, j.files()) {
			t.Errorf("%v, %q", err, j.notices)
		}
	})
}

func TestFollowingPrintsTheResultsThatEndUpInTheFolder(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		j := newSavedJob(g, "")
		report, err := j.deliver(deliver.Options{Wait: true, Follow: true})
		if err != nil || !report.Complete() || len(j.notices) > 0 {
			g.T.Fatalf("%v, %q", err, j.notices)
		}
		for row := range report.Rows.All() {
			if row.Digest != j.followed[row.Unit] {
				t.Errorf("unit %d was printed with another result than the folder has", row.Unit)
			}
		}
	})
}

func TestFollowingEndsWithASavedResultIfTheNewRunFails(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		j := newSavedJob(g, "")
		j.failNewRuns()
		j.expectUnchanged(deliver.Options{Wait: true, Follow: true})
	})
}

// failNewRuns restarts the agent, and lets all further runs fail.
func (j *savedJob) failNewRuns() {
	j.g.Agents[0].Stop()
	j.g.Work(func(gridtest.Unit) gridtest.Result {
		return gridtest.Result{Takes: time.Minute, Failure: jobs.Failure{Kind: jobs.FailureTrap, Text: "bad luck"}}
	})
	j.g.Agents[0].Start()
	time.Sleep(time.Minute)
}

func TestUnconfirmedResultsDoNotPassAsVerified(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		j := newSavedJob(g, "", func(m *manifest.Manifest) { m.VerifyPercent = 100 })
		j.failNewRuns()
		report, err := j.deliver(deliver.Options{Wait: true})
		if jobs.KindOf(err) != jobs.Unavailable || !strings.Contains(err.Error(), "cannot be verified") || report.Verification != nil {
			t.Errorf("%v, %+v", err, report.Verification)
		}
		j.expectUnchanged(deliver.Options{SkipVerify: true})
	})
}

func TestAFailedAttemptOverwritesNoSuccessOfAnEndedJob(t *testing.T) {
	for name, end := range map[string]string{"sealed": record.TypeSeal, "cancelled": record.TypeCancel} {
		t.Run(name, func(t *testing.T) {
			gridtest.Run(t, 1, func(g *gridtest.Grid) {
				j := newSavedJob(g, end)
				stdout := filepath.Join(j.home, "results", "units", "000001", "stdout")
				for _, o := range []deliver.Options{{}, {Wait: true, Follow: true}} {
					before, removeErr := j.files()[stdout], os.Remove(filepath.Join(j.home, "results", "units.json"))
					report, err := j.deliver(o)
					if err := errors.Join(removeErr, err); err != nil {
						g.T.Fatal(err)
					}
					if after, row := j.files()[stdout], report.Rows.At(1); before == "" || after != before || row.Status == ledger.Accepted {
						t.Errorf("the output was %q and is %q, with the row %+v", before, after, row)
					}
				}
			})
		})
	}
}

func TestAFailureReplacesTheSuccessOfARevokedAgent(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		j, id := newSavedJob(g, ""), g.Agents[0].Node().ID()
		j.failNewRuns()
		g.Add(peer.AlwaysOn).Start()
		g.AwaitPool(2)
		g.Agents[0].Stop()
		revoke(g, &gridv1.RevokeRequest{Key: id.String()})
		time.Sleep(30 * time.Minute)
		endJob(g, j.Job, record.TypeCancel)
		_, err := j.deliver(deliver.Options{})
		if meta := j.files()[filepath.Join(j.home, "results", "units", "000000", "meta.json")]; err != nil || !strings.Contains(meta, "bad luck") {
			t.Errorf("%v; meta.json is %s", err, meta)
		}
	})
}

func TestAPrintedResultThatWasRevokedIsARisk(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		g.Work(func(u gridtest.Unit) gridtest.Result {
			return gridtest.Result{Takes: time.Minute + time.Duration(u.Number)*time.Hour, Outcome: record.Outcome{Stdout: []byte(u.On.IP)}}
		})
		j, id := &savedJob{Job: g.Submit(2), g: g, home: g.T.TempDir()}, g.Agents[0].Node().ID()
		var operator sync.WaitGroup
		operator.Go(func() {
			time.Sleep(10 * time.Minute)
			g.Add(peer.AlwaysOn).Start()
			g.AwaitPool(2)
			g.Agents[0].Stop()
			revoke(g, &gridv1.RevokeRequest{Key: id.String()})
		})
		_, err := j.deliver(deliver.Options{Wait: true, Follow: true})
		operator.Wait()
		if withheld, isRisk := errors.AsType[*risk.Error](err); !isRisk || withheld.Risks[0].Name != "printed:withdrawn" {
			t.Errorf("%v, %q", err, j.notices)
		}
		if _, err := j.deliver(deliver.Options{Wait: true, Follow: true}); err != nil || len(j.followed) != 2 {
			t.Errorf("the repair printed %d units: %v", len(j.followed), err)
		}
	})
}

func TestFolderOutlastsOtherRunsThatCannotBeFetched(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		j := newSavedJob(g, "")
		j.Await(time.Hour)
		endJob(g, j.Job, record.TypeSeal)
		time.Sleep(3 * time.Hour) // The agent deletes the packs.
		j.expectUnchanged(deliver.Options{})
	})
}

func TestSavedResultsOfARevokedAgentDoNotCount(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		j, id := newSavedJob(g, ""), g.Agents[0].Node().ID()
		g.Work(gridtest.Takes(time.Hour))
		g.Add(peer.AlwaysOn).Start()
		g.AwaitPool(2)
		g.Agents[0].Stop()
		revoke(g, &gridv1.RevokeRequest{Key: id.String()})
		time.Sleep(2 * time.Minute)
		if report, err := j.deliver(deliver.Options{}); err != nil || report.Rows.Any(func(r results.Row) bool { return r.Status != ledger.Open }) {
			t.Errorf("not all units are open: %v, %q", err, j.notices)
		}
	})
}

func TestARevocationCountsWhileAllAgentsAreOff(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		j, id := newSavedJob(g, record.TypeSeal), g.Agents[0].Node().ID()
		g.Agents[0].Stop()
		revoke(g, &gridv1.RevokeRequest{Key: id.String()})
		time.Sleep(2 * time.Minute)
		before := j.files()
		_, err := j.deliver(deliver.Options{})
		if !errors.Is(err, progress.ErrKeepersOff) || !maps.Equal(before, j.files()) {
			t.Fatalf("%v, %q", err, j.notices)
		}
		if hint := jobs.HintOf(err); !strings.Contains(err.Error(), "revoked") || strings.Contains(hint, "folder") {
			t.Errorf("%v; hint: %s", err, hint)
		}
	})
}

func TestAnUnreadableFileLeavesACompleteFolderAlone(t *testing.T) {
	if os.Geteuid() <= 0 {
		t.Skip("file modes do not stop root or Windows from reading")
	}
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		j := newSavedJob(g, record.TypeSeal)
		for _, name := range []string{"units.json", "units/000002/stdout", "units/000002/meta.json", "units/000002"} {
			path := filepath.Join(j.home, "results", name)
			setUpErr := os.Chmod(path, 0)
			_, err := j.deliver(deliver.Options{})
			if err := errors.Join(setUpErr, os.Chmod(path, 0o700)); err != nil {
				g.T.Fatal(err)
			}
			if !errors.Is(err, fs.ErrPermission) {
				t.Errorf("%s: %v", name, err)
			}
			j.expectUnchanged(deliver.Options{})
		}
	})
}

func TestAFailedAttemptOverwritesNoUnreadableSuccess(t *testing.T) {
	if os.Geteuid() <= 0 {
		t.Skip("file modes do not stop root or Windows from reading")
	}
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		j := newSavedJob(g, record.TypeSeal)
		stdout := filepath.Join(j.home, "results", "units", "000001", "stdout")
		before := j.files()[stdout]
		setUpErr := errors.Join(os.Remove(filepath.Join(j.home, "results", "units.json")), os.Chmod(stdout, 0))
		_, err := j.deliver(deliver.Options{})
		if err := errors.Join(setUpErr, os.Chmod(stdout, 0o600)); err != nil {
			g.T.Fatal(err)
		}
		if after := j.files()[stdout]; !errors.Is(err, fs.ErrPermission) || after != before {
			t.Errorf("%v; the output was %q and is %q", err, before, after)
		}
	})
}

// The ruled report may only be on a PC that is off. A new ruling would overwrite results that were already final.
func TestADownloadKeepsARulingWhoseReportIsMissing(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		j := newSavedJob(g, "")
		asSubmitter(g, j.Job, func(c *gridclient.Client, _ records.Job) error {
			return c.Publisher.PushRuling(g.T.Context(), record.Ruling{Job: j.ID, Sequence: 1, Units: []record.RuledUnit{{Unit: 2, Outcome: jobs.Digest{9}}}})
		})
		j.Await(time.Hour)
		if report, err := j.deliver(deliver.Options{}); err != nil || !report.Complete() {
			g.T.Fatalf("%v, %q", err, j.notices)
		}
		endJob(g, j.Job, record.TypeSeal)
		awaitArchived(g, j.Job)
		g.Agents[0].Stop()
		time.Sleep(2 * time.Minute)
		before := j.files()
		if _, err := j.deliver(deliver.Options{}); err == nil || !strings.Contains(err.Error(), "unit 2 differs") || !maps.Equal(before, j.files()) {
			t.Errorf("%v, %q", err, j.notices)
		}
	})
}
