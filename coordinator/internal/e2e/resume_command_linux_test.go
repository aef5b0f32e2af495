package e2e_test

import (
	"bufio"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"idlegrid/jobs/testenv"
)

// convertScript writes enough files that a kill can hit their delivery.
const convertScript = `sleep 0.2; sort -r "$1" >"$2"; for n in $(seq 60); do echo $1 $n >"$2.$n"; done; wc -l "$1"`

// putConversion makes a folder with a script and its inputs, and returns the arguments of parallel that convert them.
func (g *grid) putConversion(folder string, units int) []string {
	args := []string{"--tag", "sh", "convert.sh", "{}", "{.}.out", ":::"}
	g.put(g.path(folder, "convert.sh"), convertScript)
	for n := range units {
		name := fmt.Sprintf("data/%d.txt", n)
		g.put(g.path(folder, name), strings.Repeat("a\nb\n", n+1))
		args = append(args, name)
	}
	return args
}

// killGridctl starts a command, and kills it when its job is submitted and wait has returned.
func (g *grid) killGridctl(folder string, args []string, wait func()) {
	g.t.Helper()
	cmd := g.command(g.path(folder), "gridctl", args...)
	stderr, err := cmd.StderrPipe()
	if err != nil {
		g.t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		g.t.Fatal(err)
	}
	for lines := bufio.NewScanner(io.TeeReader(stderr, g.t.Output())); !strings.Contains(lines.Text(), "results kept until"); {
		if !lines.Scan() {
			g.t.Fatalf("nothing was submitted: %v", cmd.Wait())
		}
	}
	wait()
	if err := cmd.Process.Signal(syscall.SIGKILL); err != nil {
		g.t.Fatal(err)
	}
	g.t.Logf("gridctl has ended: %v", cmd.Wait())
}

// awaitMatch returns as soon as a file matches a pattern.
func (g *grid) awaitMatch(pattern string) {
	g.t.Helper()
	for tick := time.Tick(time.Millisecond); ; <-tick {
		if found, err := filepath.Glob(pattern); len(found) > 0 {
			return
		} else if err != nil || g.ctx.Err() != nil {
			g.t.Fatalf("nothing matches %s: %v", pattern, err)
		}
	}
}

// expectSameTree also checks for the temporary results folder, which listTree leaves out.
func expectSameTree(t *testing.T, dir, direct string) {
	t.Helper()
	kept, err := filepath.Glob(filepath.Join(dir, "parallel-results-*"))
	if got, want := listTree(t, dir), listTree(t, direct); got != want || len(kept) > 0 || err != nil {
		t.Errorf("%s has %v (%v) and:\n%s\nexpected:\n%s", dir, kept, err, got, want)
	}
}

// Every second kill comes during the delivery, which is far shorter than the wait.
func TestKilledOneLinerResumesLikeGNUParallel(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	needPrograms(t, "parallel")
	const units, kills = 4, 10
	g := nativeGridOf(patientGrid(t, 3*patience), 1, "--metrics", "127.0.0.1:0")
	want := mustBash(t, g.path("direct"), "parallel --plain --keep-order "+strings.Join(g.putConversion("direct", units), " "))
	random, submitted := testenv.Rand(t), 0
	for resumed := 0; resumed < kills && !t.Failed(); submitted++ {
		if submitted == 5*kills {
			t.Fatalf("only %d of %d killed commands could be resumed", resumed, submitted)
		}
		folder := fmt.Sprint("project", submitted)
		g.killGridctl(folder, append([]string{"parallel"}, g.putConversion(folder, units)...), func() {
			if submitted%2 == 0 {
				<-time.After(time.Duration(random.Int64N(int64(2 * time.Second))))
			} else {
				g.awaitMatch(g.path(folder, "data", fmt.Sprintf("%d.out.%d", random.IntN(units), 1+random.IntN(60))))
			}
		})
		out := g.runIn(g.path(folder), "gridctl", "resume")
		if !strings.Contains(out.stderr, "its output again") { // Otherwise the kill came too late.
			resumed++
		}
		if out.code != 0 || out.stdout != want {
			t.Errorf("the output is %q, expected %q; exit code %d:\n%s", out.stdout, want, out.code, out.stderr)
		}
		expectSameTree(t, g.path(folder), g.path("direct"))
	}
	g.agents[0].stop() // An agent publishes its counters only after it has saved them.
	g.agents[0].start()
	if runs := metric(g.agents[0].scrape(), `idlegrid_agent_units_total{result="ok"}`); runs != fmt.Sprint(submitted*units) {
		t.Errorf("%d jobs of %d units took %s runs", submitted, units, runs)
	}
}

// Only the first unit lacks the file, and the killed command has already downloaded its result.
func TestResumeFindsTheRiskOfAUnitThatWasDownloaded(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := nativeGrid(t, 2)
	g.put(g.path("project", "rates.ini"), "rate=2\n")
	g.put(g.path("project", "run.sh"), `if [ $1 = ates ]; then cat r$1.i$2; else sleep 3000; fi; true`)
	g.killGridctl("project", []string{"parallel", "sh", "run.sh", "{}", "ni", ":::", "ates", "endless"}, func() {
		g.awaitMatch(g.path("project", "parallel-results-*", "units", "000000"))
	})
	id := strings.TrimSpace(g.inProject(0, "status", "-o", "name").stdout)
	g.inProject(0, "cancel", id)
	if out := g.inProject(1, "resume", id); !strings.Contains(out.stderr, "--input rates.ini") {
		t.Errorf("there is no repair:\n%s", out.stderr)
	}
	g.inProject(3, "resume", id, "--accept-risk", "missing:rates.ini")
}

// resumeInCmd kills a one-line job of cmd.exe, and resumes it from another folder.
func (w wineLaptop) resumeInCmd() {
	const units = 12
	args := strings.Join(w.putConversion("night-direct", units), " ")
	w.expect(0, w.command("bash", "-c", "cd night-direct && parallel --plain --keep-order "+args+" >../night-direct.txt"))
	w.putConversion("night", units)
	w.agents[0].stop() // The job must not finish before the kill.
	w.agents[1].stop()
	w.put(w.path("night.bat"), "gridctl parallel "+args+` 2>T:\night.log`+"\r\n")
	w.put(w.path("night.log"), "")
	console := w.in("night", "cmd", "/c", `T:\night.bat`)
	console.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	w.spawn(console)
	w.until("the job is submitted", func() bool { return strings.Contains(w.read("night.log"), "results kept until") })
	w.expect(1, w.in(".", "gridctl", "resume"), "another gridctl is delivering it")
	if err := syscall.Kill(-console.Process.Pid, syscall.SIGKILL); err != nil {
		w.t.Fatal(err)
	}
	w.agents[0].start()
	w.agents[1].start()
	w.inCmd(`cd /d T:\ && gridctl resume >T:\night.txt`, `in T:\night`) // No command has ended in that folder.
	if got, want := w.read("night.txt"), w.read("night-direct.txt"); got != want {
		w.t.Errorf("the output is %q, expected %q", got, want)
	}
	w.expect(0, w.command("diff", "-r", "night", "night-direct"))
}
