package agent

import (
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/internal/worker"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity/identitytest"
	"idlegrid/agent/peer/node"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// storeWithArchivedJob returns an open store and the only job in it.
func storeWithArchivedJob(t *testing.T) (*records.Store, jobs.JobID) {
	t.Helper()
	grid := identitytest.NewGrid(t)
	submitter, coordinator := grid.Role(peer.Submitter, "submitter"), grid.Role(peer.Coordinator, "")
	now := time.Now().Truncate(time.Second)
	payload, err := (&manifest.Manifest{
		Name: "archived", Submitter: submitter.ID(), Runtime: manifest.RuntimeWasm, Program: jobs.Blob{Digest: jobs.DigestOf(nil)},
		Units: 1, Bundle: 1, Quorum: 1, Memory: 64 << 20, Timeout: time.Minute, SuccessCodes: []uint32{0},
		Created: now, Expires: now.Add(2 * time.Hour), MinVersion: 1,
	}).Encode()
	if err != nil {
		t.Fatal(err)
	}
	job := records.WithChains{Chains: [][][]byte{submitter.Chain, coordinator.Chain}}
	job.Envelope = record.Sign(record.TypeManifest, payload, submitter.Key)
	job.Envelope.Countersign(coordinator.Key)
	id := jobs.JobID(job.Envelope.ID())
	cancel := records.WithChains{Chains: [][][]byte{submitter.Chain}}
	cancel.Envelope = record.Sign(record.TypeCancel, (&record.Cancel{Job: id}).Encode(), submitter.Key)
	tally, err := records.SignTally(&gridv1.Tally{Job: id[:], Archived: now.Unix(), Shards: []*gridv1.ShardTally{{}}}, coordinator)
	if err != nil {
		t.Fatal(err)
	}
	store, err := records.Open(records.Options{
		Path: filepath.Join(t.TempDir(), "records.db"), Root: grid.Root(), Self: jobs.AgentID{1},
		Members: func() []peer.Member { return nil }, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, refused, err := store.Add(t.Context(), []records.WithChains{job, cancel, tally}, false); err != nil || len(refused) > 0 {
		t.Fatal(refused, err, store.Close())
	}
	return store, id
}

func TestAnUnreadableJobIsNotReportedAsUnknown(t *testing.T) {
	store, archived := storeWithArchivedJob(t)
	var log strings.Builder
	a := &Agent{node: &node.Node{Store: store}, log: slog.New(slog.NewTextHandler(&log, nil))}
	if got := a.mainObstacle(jobs.JobID{1}, worker.Obstacles{}); got != gridv1.Obstacle_OBSTACLE_UNKNOWN_JOB || log.Len() > 0 {
		t.Errorf("a missing job: %v, logged %q", got, &log)
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	if got := a.mainObstacle(archived, worker.Obstacles{}); got != gridv1.Obstacle_OBSTACLE_FAULT || !strings.Contains(log.String(), "cannot read a job") {
		t.Errorf("an unreadable job: %v, logged %q", got, &log)
	}
}
