package sandbox_test

import (
	"errors"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
)

// counter saves after each of three steps. With WAIT, it first waits to be asked.
const counter = `state=$GRID_CHECKPOINT/dir/n; test ! -e leftover
	n=$(cat $state || echo 0); echo "step $n"; test $n != 3 || exit 0
	until [ -e $GRID_STOP ] || [ ! "$WAIT" ]; do sleep 0.01; done
	mkdir -p ${state%/n}; echo $((n + 1)) >$state; touch leftover; exit 85`

func TestRestartWithoutSaving(t *testing.T) {
	p := newPool(t, executor.Options{})
	expect(t, p, program(), shell(counter), "step 3\n")
	u := shell(counter)
	u.Succeeded = func(code uint32) bool { return code == 85 }
	expect(t, p, program(), u, "step 0\n")
}

func TestCheckpointResumesElsewhere(t *testing.T) {
	var saved []executor.Checkpoint
	u := shell("WAIT=1;" + counter)
	u.Folder, u.Interval, u.Save = t.TempDir(), time.Millisecond, func(c executor.Checkpoint) { saved = append(saved, c) }
	expect(t, newPool(t, executor.Options{}), program(), u, "step 3\n")
	if len(saved) != 3 {
		t.Fatalf("%d checkpoints", len(saved))
	}
	second, other := saved[1], newPool(t, executor.Options{})
	now := make(chan struct{})
	close(now)
	saved, u.Resume, u.Interval, u.Now = nil, &second, 0, now
	expect(t, other, program(), u, "step 3\n")
	if len(saved) != 1 || saved[0].Sequence != 3 || saved[0].CPU <= second.CPU {
		t.Errorf("after resuming: %+v", saved)
	}

	refused := func(what string) {
		if _, err := other.Run(t.Context(), program(), u); !errors.As(err, new(*executor.ResumeError)) {
			t.Errorf("%s: %v", what, err)
		}
	}
	u.Seed[0]++
	refused("another unit's checkpoint")
	u.Seed[0]--
	must(t, os.Truncate(second.Files[0].Path, second.Files[0].Blob.Size-1024))
	refused("a truncated checkpoint")
	expect(t, other, program(), command("find", "/checkpoint", "/run/grid", "-mindepth", "1"), "")
}

func TestEarlierCheckpointIsGivenOnRequest(t *testing.T) {
	now, saved := make(chan struct{}), make(chan executor.Checkpoint, 1)
	u := shell(`cd $GRID_CHECKPOINT; if [ -e f ]; then echo; sleep 600; fi; touch f; exit 85`)
	u.Folder, u.Now, u.Save = t.TempDir(), now, func(c executor.Checkpoint) { saved <- c }
	u.Output = func([]byte, bool) { close(now) }
	defer background(t, newPool(t, executor.Options{}), program(), u)()
	eventually(t, "the checkpoint", func() bool { return len(saved) == 1 })
}

func TestUrgentCheckpointsNeedNoProgress(t *testing.T) {
	var saved atomic.Int32
	now := make(chan struct{}, 1)
	u := shell(`until [ -e $GRID_STOP ]; do sleep 0.01; done; echo 0 >$GRID_CHECKPOINT/step; exit 85`)
	u.Folder, u.Now, u.Save = t.TempDir(), now, func(executor.Checkpoint) { saved.Add(1) }
	defer background(t, newPool(t, executor.Options{}), program(), u)()
	for want := range int32(5) {
		now <- struct{}{}
		eventually(t, "a checkpoint", func() bool { return saved.Load() > want })
	}
}

func TestUnitThatNeverAdvancesFails(t *testing.T) {
	saved := 0
	u := shell(`until [ -e $GRID_STOP ]; do sleep 0.01; done; echo 0 >$GRID_CHECKPOINT/step; exit 85`)
	u.Folder, u.Interval, u.Save = t.TempDir(), time.Millisecond, func(executor.Checkpoint) { saved++ }
	expectFailure(t, run(t, newPool(t, executor.Options{}), program(), u), jobs.FailureExit, "makes no progress")
	if saved != 3 {
		t.Errorf("%d checkpoints, expected the first and two without progress", saved)
	}
}
