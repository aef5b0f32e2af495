package sandbox

import (
	"errors"
	"os/exec"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"
)

// The victim's parent is not a shell here, so only the OOM killer's activity makes its end suspicious.
func TestKillWatcherAttributesDeathsToTheOOMKiller(t *testing.T) {
	const killed, exited = unix.WaitStatus(unix.SIGKILL), unix.WaitStatus(0)
	for name, test := range map[string]struct {
		status      unix.WaitStatus
		statusKnown bool
		oomPollsAgo int // 0: never
		want        bool
	}{
		"killed by the OOM killer":        {killed, true, 1, true},
		"slow to exit":                    {killed, true, 2, true},
		"killed by its parent":            {killed, true, 0, false},
		"killed long after an OOM kill":   {killed, true, 3, false},
		"exited beside an OOM kill":       {exited, true, 1, false},
		"old kernel, with the OOM killer": {exited, false, 1, true},
		"old kernel, without it":          {exited, false, 0, false},
	} {
		cmd := exec.CommandContext(t.Context(), "sleep", "600")
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		var oomKills uint64
		w := &killWatcher{
			oomKills:   func() uint64 { return oomKills },
			exitStatus: func(int) (unix.WaitStatus, bool) { return test.status, test.statusKnown },
		}
		w.watch(map[int]procFile{cmd.Process.Pid: "Name:\tworker\n"}, 0)
		for polls := 3; polls > 0; polls-- {
			if _, found := w.victim(); found {
				t.Errorf("%s: a living process is reported", name)
			}
			if polls == test.oomPollsAgo {
				oomKills++
			}
		}
		if _, ok := errors.AsType[*exec.ExitError](errors.Join(cmd.Process.Kill(), cmd.Wait())); !ok {
			t.Fatal("the process was not killed")
		}
		if victim, found := w.victim(); found != test.want || found && victim != "worker" {
			t.Errorf("%s: victim %q, found: %v", name, victim, found)
		}
		w.close()
	}
}

func TestProcFile(t *testing.T) {
	const file = procFile("Name:\tmy tool\nSigIgn:\t0000000000000006\nRssAnon:\t   12 kB\noom_kill 7\n")
	if file.name() != "my tool" || file.bytes("RssAnon") != 12<<10 || file.numberAfter("oom_kill ") != 7 || file.number("Gone") != 0 {
		t.Errorf("name %q, memory %d, kills %d", file.name(), file.bytes("RssAnon"), file.numberAfter("oom_kill "))
	}
	if !file.ignores(unix.SIGINT) || file.ignores(unix.SIGHUP) {
		t.Error("the mask of ignored signals is misread")
	}
	if line := readProcFile("", "vmstat").line("oom_kill "); line != strconv.FormatUint(readOOMKills(), 10) {
		t.Errorf("the kernel counts %q OOM kills", line)
	}
}
