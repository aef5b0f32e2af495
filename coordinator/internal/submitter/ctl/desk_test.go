package ctl

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
	gridv1 "idlegrid/proto/grid/v1"
)

// commandTimeout ends a command that hangs, in virtual time.
const commandTimeout = time.Hour

// desk is a submitter's PC on a simulated grid. It runs gridctl in this process, in a project folder that has the programs and
// one input file for each unit. The working directory and the cache folder belong to the process, so desks cannot run in parallel.
type desk struct {
	t     *testing.T
	grid  *gridtest.Grid
	login gridclient.Options
	job   string // the ID of the last job that submit has printed

	mu            sync.Mutex        // guards the fields below, which the agents read
	inputs        map[uint64]int    // the content of data/N.txt, by N
	failing       map[uint64]bool   // the inputs whose units fail
	failureKind   jobs.FailureKind  // of those units; by default a trap
	wrong, broken *gridtest.Machine // optional
	noisy         bool              // each run prints something else
	runs          int
}

// atDesk runs f in a bubble, with a grid of always-on agents.
func atDesk(t *testing.T, seed uint64, agents int, f func(*desk)) {
	t.Helper()
	t.Chdir(t.TempDir())
	useCache(t, t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		g := gridtest.NewSeeded(t, seed)
		for range agents {
			m := g.Add(peer.AlwaysOn)
			m.Native = func() error { return nil }
			m.Start()
		}
		g.AwaitPool(agents)
		d := &desk{t: t, grid: g, login: g.User.Login(), inputs: map[uint64]int{}, failing: map[uint64]bool{}}
		g.Work(d.work)
		d.write("unit.wasm", indexPrinter()) // The agents call work in its place.
		d.write("combine.wasm", indexPrinter())
		f(d)
	})
}

func useCache(t *testing.T, dir string) {
	for _, name := range []string{"HOME", "XDG_CACHE_HOME", "LocalAppData"} {
		t.Setenv(name, dir)
	}
}

// outcomeOf is what a direct run gives for an input.
func outcomeOf(input uint64, content int) record.Outcome {
	return record.Outcome{
		Stdout: fmt.Appendf(nil, "input,value\n%d,%d\n", input, content),
		Files:  []record.File{{Path: fmt.Sprintf("r%d.txt", input), Data: fmt.Appendf(nil, "value %d\n", content)}},
	}
}

// work runs a unit. The simulator passes only its first argument, which is the number in the name of its input file.
func (d *desk) work(u gridtest.Unit) gridtest.Result {
	d.mu.Lock()
	defer d.mu.Unlock()
	r := gridtest.Result{Takes: time.Second, Outcome: outcomeOf(u.Number, d.inputs[u.Number])}
	switch d.runs++; {
	case u.On == d.broken || d.failing[u.Number]:
		r.Outcome, r.Failure = record.Outcome{}, jobs.Failure{Kind: cmp.Or(d.failureKind, jobs.FailureTrap), Text: "crashed"}
	case u.On == d.wrong:
		r.Outcome = outcomeOf(u.Number, -1)
	case d.noisy:
		r.Outcome.Stdout = fmt.Appendf(r.Outcome.Stdout, "run %d\n", d.runs)
	}
	return r
}

// change calls f while no unit starts.
func (d *desk) change(f func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f()
}

func (d *desk) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *desk) write(name, content string) {
	d.t.Helper()
	d.must(os.MkdirAll(filepath.Dir(name), 0o700))
	d.must(os.WriteFile(name, []byte(content), 0o600))
}

// firstInput is the lowest number of an input. It differs from all unit numbers, and all inputs have four digits.
const firstInput = 1000

func inputPath(input uint64) string { return fmt.Sprintf("data/%d.txt", input) }

func (d *desk) setInput(input uint64, content int) {
	d.write(inputPath(input), fmt.Sprintln(input, content))
	d.change(func() { d.inputs[input] = content })
}

func (d *desk) removeInput(input uint64) {
	d.must(os.Remove(inputPath(input)))
	d.change(func() { delete(d.inputs, input) })
}

// units returns the input of each unit.
func (d *desk) units() []uint64 { return slices.Sorted(maps.Keys(d.inputs)) }

// writeJob writes job.yaml with more lines, and input files with even numbers.
func (d *desk) writeJob(units int, lines ...string) {
	for n := range uint64(units) {
		d.setInput(firstInput+2+2*n, 1)
	}
	d.write("job.yaml", "name: study\nprogram: unit.wasm\nargs: [\"${file.stem}\"]\nunits: {files: data/*.txt}\nretries: 0\n"+
		strings.Join(lines, "\n")+"\n")
}

// indexPrinter returns a WebAssembly program that prints /in/units.json, which has the digest of each unit's result.
func indexPrinter() string {
	section := func(id byte, content string) string { return string([]byte{id, byte(len(content))}) + content }
	const (
		wasi = "\x16wasi_snapshot_preview1"
		// Memory has an iovec at 0, the file descriptor at 8, the file's name at 16 and the buffer at 32.
		open  = "\x41\x03\x41\x00\x41\x10\x41\x0a\x41\x00\x42\x02\x42\x00\x41\x00\x41\x08\x10\x00\x1a"
		read  = "\x41\x08\x28\x02\x00\x41\x00\x41\x01\x41\x04\x10\x01\x1a" // sets the iovec's length to the bytes read
		write = "\x41\x01\x41\x00\x41\x01\x41\x0c\x10\x02\x1a"
		body  = "\x00" + open + read + write + "\x0b"
		data  = "\x20\x00\x00\x00\x00\xf0\x00\x00" + "\xff\xff\xff\xff\x00\x00\x00\x00" + "units.json"
	)
	return "\x00asm\x01\x00\x00\x00" +
		section(1, "\x03\x60\x00\x00\x60\x04\x7f\x7f\x7f\x7f\x01\x7f\x60\x09\x7f\x7f\x7f\x7f\x7f\x7e\x7e\x7f\x7f\x01\x7f") +
		section(2, "\x03"+wasi+"\x09path_open\x00\x02"+wasi+"\x07fd_read\x00\x01"+wasi+"\x08fd_write\x00\x01") +
		section(3, "\x01\x00") + section(5, "\x01\x00\x01") + section(7, "\x02\x06_start\x00\x03\x06memory\x02\x00") +
		section(10, "\x01"+string([]byte{byte(len(body))})+body) +
		section(11, "\x01\x00\x41\x00\x0b"+string([]byte{byte(len(data))})+data)
}

// transcript is a command that has ended.
type transcript struct {
	command        string
	code           int
	stdout, stderr string
}

// stream collects output. onWrite is optional.
type stream struct {
	mu      sync.Mutex
	text    strings.Builder
	onWrite func(p []byte)
}

func (s *stream) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.onWrite != nil {
		s.onWrite(p)
	}
	return s.text.Write(p)
}

// terminal has the optional parts of a command's surroundings.
type terminal struct {
	stdin          io.Reader
	stdout, stderr stream
}

// runIn runs a command line that needs no quotes, as Main does. The end of ctx is a Ctrl-C.
func (d *desk) runIn(ctx context.Context, term *terminal, command string) transcript {
	d.t.Helper()
	args, ok := strings.CutPrefix(command, "gridctl ")
	if !ok {
		d.t.Fatalf("%q is not a command of gridctl", command)
	}
	bounded, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	con := &console.Console{Stdin: cmp.Or[io.Reader](term.stdin, strings.NewReader("")), Stdout: &term.stdout, Stderr: &term.stderr, Format: console.FormatTable}
	login := logins.New(con)
	login.Dial = d.login.Dial
	root := newRoot(con, login, strings.Fields(args))
	root.SetArgs(append([]string{"--config", d.login.Login}, strings.Fields(args)...))
	err := root.ExecuteContext(bounded)
	con.Finish(err)
	r := transcript{command, exitCode(err), term.stdout.text.String(), term.stderr.text.String()}
	d.t.Logf("$ %s (exit code %d)\n%.300s\n%s", command, r.code, r.stdout, r.stderr)
	if bounded.Err() != nil && ctx.Err() == nil {
		d.t.Fatalf("the command did not end within %s", commandTimeout)
	}
	if id := shortID.FindString(r.stdout); id != "" && strings.HasPrefix(args, "submit ") {
		d.job = strings.TrimSpace(id)
	}
	return r
}

var shortID = regexp.MustCompile(`^[0-9a-f]{12}\s`)

func (d *desk) run(command string) transcript {
	d.t.Helper()
	return d.runIn(d.t.Context(), &terminal{}, command)
}

// expect runs a command that must end with an exit code.
func (d *desk) expect(code int, command string) transcript {
	d.t.Helper()
	r := d.run(command)
	if r.code != code {
		d.t.Fatalf("%s: exit code %d, expected %d", command, r.code, code)
	}
	return r
}

// hinted returns the commands in the first line of the messages that has a text, or nil.
func (r transcript) hinted(text string) []string {
	for line := range strings.Lines(r.stderr) {
		if _, commands, ok := strings.Cut(line, ": gridctl "); ok && strings.Contains(line, text) {
			return strings.Split("gridctl "+strings.ReplaceAll(strings.TrimSpace(commands), "FOLDER", "elsewhere"), ", and then: ")
		}
	}
	return nil
}

// files returns the content of all files below a path, which need not exist.
func (d *desk) files(path string) map[string]string {
	d.t.Helper()
	all := map[string]string{}
	if _, err := os.Stat(path); os.IsNotExist(err) {
		return all
	}
	d.must(filepath.WalkDir(path, func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		data, err := os.ReadFile(name)
		all[name] = string(data)
		return err
	}))
	return all
}

// addGroup makes the group "hr" of all agents and the submitter.
func (d *desk) addGroup() {
	time.Sleep(5 * time.Second) // The agents check in.
	change := &gridv1.GroupChange{Name: "hr", Confirm: true, Submitters: []string{d.grid.User.Identity.ID().String()}}
	for _, m := range d.grid.Agents {
		id := m.Node().ID()
		change.Machines = append(change.Machines, id[:])
	}
	operator, err := d.grid.NewUser(peer.Operator, "it").Connect()
	d.must(err)
	defer func() { d.must(operator.Close()) }()
	_, err = operator.AskCoordinator(d.t.Context(), "a group", gridv1.NewGroupsClient, gridv1.GroupsClient.Add, change)
	d.must(err)
}

// revokeWrongPC does what gridcoordinator revoke does.
func (d *desk) revokeWrongPC() {
	n := d.grid.Coordinator.Node()
	conn, err := n.Dialer.Conn(n.Address(), n.ID())
	d.must(err)
	_, err = gridv1.NewControlClient(conn).Revoke(d.t.Context(), &gridv1.RevokeRequest{Key: d.wrong.Node().ID().String()})
	d.must(err)
	d.t.Log("the operator has revoked the wrong PC")
}

// jobID returns the whole ID of the job.
func (d *desk) jobID() jobs.JobID {
	d.t.Helper()
	for _, j := range d.grid.Coordinator.LiveJobs() {
		if j.ID.Short() == d.job {
			return j.ID
		}
	}
	d.t.Fatalf("the coordinator has no job %q", d.job)
	return jobs.JobID{}
}

// packCopies returns the paths of all copies of one pack of the job, which has one shard. choice selects the pack.
func (d *desk) packCopies(choice int) []string {
	d.t.Helper()
	shard := jobs.ShardID{Job: d.jobID()}
	store := d.grid.User.Submitted(shard.Job, nil).Stewards(shard)[0].Node().Store
	var packs, copies []string
	for _, id := range testenv.Must(store.Query().IDs(records.Scope{Shard: shard, Reports: true})) {
		report, _, _, err := store.Holders(id)
		if d.must(err); !report.Pack.IsZero() {
			packs = append(packs, report.Pack.Digest.String())
		}
	}
	if len(packs) == 0 {
		d.t.Fatal("the job has no pack")
	}
	for _, m := range d.grid.Agents {
		found, err := filepath.Glob(filepath.Join(m.State, "blobs", "*"+packs[choice%len(packs)]+"*"))
		d.must(err)
		copies = append(copies, found...)
	}
	if len(copies) == 0 {
		d.t.Fatal("no agent has the pack")
	}
	return copies
}

// losePack deletes all copies of a pack while the agents are off.
func (d *desk) losePack(choice int) {
	copies := d.packCopies(choice)
	for _, m := range d.grid.Agents {
		m.Stop()
	}
	for _, m := range d.grid.Agents { // Agents that shut down may have made more copies.
		d.must(os.RemoveAll(filepath.Join(m.State, "blobs", filepath.Base(copies[0]))))
	}
	for _, m := range d.grid.Agents {
		m.Start()
	}
	d.grid.AwaitPool(len(d.grid.Agents))
}
