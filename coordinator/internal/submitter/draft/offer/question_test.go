package offer

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"idlegrid/coordinator/internal/submitter/keyboard"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/jobs"
	"idlegrid/jobs/notice"
)

// person gives some answers, and then none.
type person struct {
	answers []string
	isBusy  bool
	screen  []string
}

func (p *person) IsFree() bool { return !p.isBusy }

func (p *person) Ask(ctx context.Context, text string) (string, error) {
	if p.screen = append(p.screen, text); len(p.screen) > len(p.answers) {
		return "", keyboard.ErrNoAnswer
	}
	return p.answers[len(p.screen)-1], ctx.Err()
}

// desk is a login and a project with the script run.py and the other files a.ini and lib/b.py.
type desk struct {
	*testing.T
	login    string
	job      Job
	options  Options
	messages string
}

func newDesk(t *testing.T) *desk {
	t.Helper()
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Chdir(put(t, t.TempDir(), map[string]string{"run.py": "", "a.ini": "a=1", "lib/b.py": ""}))
	d := &desk{T: t, login: t.TempDir(), job: Job{Dir: ".", Sent: []string{"run.py"}, Script: "run.py"}}
	d.options = Options{
		Answers: Answers{dir: filepath.Join(d.login, answersFolder), grid: "office"},
		Notify:  func(n notice.Notice) { d.messages += n.String() + "\n" },
		Wording: Wording{Send: "say yes", Decline: "say no", Inputs: "--input", Unit: "unit"},
	}
	d.inMake(0)
	return d
}

// inMake lets the following jobs run in the make with a process number, or outside make for 0.
func (d *desk) inMake(process int32) {
	before := currentMakeRun
	d.Cleanup(func() { currentMakeRun = before })
	currentMakeRun = func() makeRun { return makeRun{Process: process} }
}

// choose runs the job for a user, who may be nil, and checks the number of questions.
func (d *desk) choose(user *person, questions int) (Choice, error) {
	d.Helper()
	o := d.options
	if d.messages = ""; user != nil {
		o.Terminal = user
	}
	got, err := Choose(d.Context(), d.job, o)
	if user != nil && len(user.screen) != questions {
		d.Fatalf("expected %d questions, got %q", questions, user.screen)
	}
	return got, err
}

// expect checks that the job runs with some files.
func (d *desk) expect(user *person, questions int, files ...string) Choice {
	d.Helper()
	got, err := d.choose(user, questions)
	if err != nil || !slices.Equal(got.Files, files) {
		d.Fatalf("sent %q, %v; expected %q", got.Files, err, files)
	}
	return got
}

// expectRefusal checks that the job needs a decision, and that its error or hint has a text.
func (d *desk) expectRefusal(user *person, questions int, text string) {
	d.Helper()
	_, err := d.choose(user, questions)
	if !errors.Is(err, ErrUndecided) || jobs.KindOf(err) != jobs.Denied || !strings.Contains(err.Error()+"\n"+jobs.HintOf(err), text) {
		d.Fatalf("got %v, %q; expected a refusal with %q", err, jobs.HintOf(err), text)
	}
}

// deliver writes a file as the output of a job with a scope.
func (d *desk) deliver(scope, name string) {
	d.Helper()
	put(d, ".", map[string]string{name: "result"})
	if err := provenance.UserStore().RecordOutputs(".", map[string]provenance.Output{name: {Content: jobs.DigestOf([]byte("result"))}}, scope); err != nil {
		d.Fatal(err)
	}
}

func says(answers ...string) *person { return &person{answers: answers} }

func TestTheQuestion(t *testing.T) {
	d, user := newDesk(t), says("list", "", "yy", " Yes")
	put(t, ".", map[string]string{"token.json": "", ".env": ""})
	d.job.Group = "hr"
	d.expect(user, 4, "a.ini", "lib/b.py")
	const question = "Send them too, so that your script finds them? The machines of group hr can read them. [y/n/list] "
	want := []string{
		"2 more files here (3 bytes) are not sent: a.ini, lib/b.py\n  left out even after a yes: token.json (may be private)\n" + question,
		"Left out even after a yes:\n  token.json (may be private)\nFiles that a yes sends:\n  a.ini (3 bytes)\n  lib/b.py (0 bytes)\n" + question,
		question, question,
	}
	if !slices.Equal(user.screen, want) || d.messages != "" {
		t.Errorf("the screen has %q, and the messages are %q", user.screen, d.messages)
	}
}

func TestSilenceDecidesNothing(t *testing.T) {
	d := newDesk(t)
	const text = "not sent: a.ini, lib/b.py\nto send them, say yes (all machines of the grid can then read them)\nto run without them, say no"
	d.expectRefusal(nil, 0, text)
	d.expectRefusal(&person{answers: []string{"y"}, isBusy: true}, 0, text)
	d.expectRefusal(says(), 1, text)
	d.expectRefusal(says(""), 2, text)
	d.expect(says("y"), 1, "a.ini", "lib/b.py")
}

func TestAYesCoversOnlyItsFilesScriptGridAndGroup(t *testing.T) {
	d := newDesk(t)
	d.expect(says("y"), 1, "a.ini", "lib/b.py")
	d.expect(nil, 0, "a.ini", "lib/b.py")
	for _, field := range []*string{&d.job.Script, &d.job.Group, &d.options.Answers.grid} {
		before := *field
		*field = "other"
		d.expectRefusal(nil, 0, "a.ini")
		*field = before
	}
	put(t, ".", map[string]string{"new/c": "", "empty/deep/": ""})
	d.expectRefusal(nil, 0, "not sent: new/c\n")
	user := says("y")
	got := d.expect(user, 1, "a.ini", "lib/b.py", "new/c")
	if !strings.HasPrefix(user.screen[0], "1 more file here (0 bytes) is not sent: new/c\n") || strings.Join(got.Folders, " ") != "empty empty/deep lib new" {
		t.Errorf("the question is %q, and the folders are %q", user.screen, got.Folders)
	}
	if entries, err := os.ReadDir("."); err != nil || len(entries) != 5 {
		t.Errorf("the folder has %v, %v", entries, err)
	}
}

func TestAYesCoversTheFilesOfItsUnits(t *testing.T) {
	for _, isLocal := range []bool{false, true} {
		d := newDesk(t)
		d.job.Sent, d.job.UnitFiles, d.job.IsLocal = []string{"run.py", "a.ini"}, []string{"a.ini"}, isLocal
		d.expect(says("y"), 1, "lib/b.py")
		if d.job = (Job{Dir: ".", Sent: []string{"run.py"}, Script: "run.py"}); isLocal { // No PC has seen the file.
			d.expectRefusal(nil, 0, "not sent: a.ini\n")
		} else {
			d.expect(nil, 0, "a.ini", "lib/b.py")
		}
	}
}

func TestAYesCoversItsOwnUnchangedOutputs(t *testing.T) {
	d := newDesk(t)
	scope := d.expect(says("y"), 1, "a.ini", "lib/b.py").Scope
	d.deliver(scope, "out")
	d.expect(nil, 0, "a.ini", "lib/b.py", "out")
	put(t, ".", map[string]string{"out": "RESULT"})
	d.expectRefusal(nil, 0, "not sent: out\n")

	for name, change := range map[string]func(*Job){
		"another script": func(j *Job) { j.Script = "other" }, "a group": func(j *Job) { j.Group = "hr" }, "a local run": func(j *Job) { j.IsLocal = true },
	} {
		other := d.job
		change(&other)
		got, err := Choose(t.Context(), other, Options{Send: new(false), Answers: d.options.Answers})
		if err != nil {
			t.Fatal(name, err)
		}
		d.deliver(got.Scope, "out")
		d.expectRefusal(nil, 0, "not sent: out\n")
	}
}

func TestOutputsNeedADecisionWithoutAYes(t *testing.T) {
	d := newDesk(t)
	d.job.Sent = []string{"run.py", "a.ini", "lib/b.py"}
	d.deliver(d.expect(nil, 0).Scope, "out")
	d.expectRefusal(nil, 0, "not sent: out\n")
}

func TestAYesLastsForARunOfMake(t *testing.T) {
	d := newDesk(t)
	d.inMake(1)
	d.expect(says("y"), 1, "a.ini", "lib/b.py")
	put(t, ".", map[string]string{"c": ""})
	d.expect(nil, 0, "a.ini", "c", "lib/b.py")
	d.job.Script = "second.py"
	d.expect(nil, 0, "a.ini", "c", "lib/b.py")
	d.job.Group = "hr"
	d.expectRefusal(nil, 0, "a.ini")

	d.job.Group = ""
	d.inMake(2) // The stored yes covers the folder, so it lasts for this run too.
	d.expect(nil, 0, "a.ini", "c", "lib/b.py")
	put(t, ".", map[string]string{"d": ""})
	d.expect(nil, 0, "a.ini", "c", "d", "lib/b.py")

	put(t, ".", map[string]string{"e": ""})
	for _, process := range []int32{3, 0} {
		d.inMake(process)
		d.expectRefusal(nil, 0, "not sent: e\n")
	}
}

func TestAYesLastsForAProcess(t *testing.T) {
	for _, isLocal := range []bool{false, true} {
		d := newDesk(t)
		d.job.IsLocal = isLocal
		d.options.Agreed = d.expect(says("y"), 1, "a.ini", "lib/b.py").Scope
		put(t, ".", map[string]string{"c": ""})
		d.expect(nil, 0, "a.ini", "c", "lib/b.py")
		if d.options.Agreed, d.job.IsLocal = "", false; isLocal { // No PC has seen the file.
			d.expectRefusal(nil, 0, "not sent: c\n")
		} else {
			d.expect(nil, 0, "a.ini", "c", "lib/b.py")
		}
	}
}

func TestAYesOfAProcessDoesNotCrossGrids(t *testing.T) {
	d := newDesk(t)
	d.options.Agreed = d.expect(says("y"), 1, "a.ini", "lib/b.py").Scope
	d.options.Answers.grid = "other"
	d.expectRefusal(nil, 0, "a.ini")
}

func TestARestrictedJobEndsTheYesOfARunOfMake(t *testing.T) {
	for _, restricted := range []Job{{Dir: ".", Group: "hr"}, {Dir: ".", IsLocal: true}} {
		d := newDesk(t)
		d.inMake(1)
		d.expect(says("y"), 1, "a.ini", "lib/b.py")
		if _, err := Choose(t.Context(), restricted, d.options); err != nil {
			t.Fatal(err)
		}
		d.expect(nil, 0, "a.ini", "lib/b.py")
		put(t, ".", map[string]string{"salaries.csv": ""})
		d.expectRefusal(nil, 0, "not sent: salaries.csv\n")
	}
}

func TestANoHoldsForTheScriptUntilItIsForgotten(t *testing.T) {
	d := newDesk(t)
	if d.expect(says("No"), 1); !strings.Contains(d.messages, "gridctl forget-answers") {
		t.Errorf("the messages are %q", d.messages)
	}
	put(t, ".", map[string]string{"c": ""})
	if d.options.Default = "true"; !d.expect(says("y"), 0).IsFinal {
		t.Error("a later file could change the choice")
	}
	d.job.Script, d.options.Default = "other", ""
	d.expectRefusal(nil, 0, "a.ini")
	d.job.Script = "run.py"
	for _, want := range []bool{true, false} {
		if found, err := Forget(d.login, "."); found != want || err != nil {
			t.Fatalf("Forget: %t, %v", found, err)
		}
	}
	d.expect(says("y"), 1, "a.ini", "c", "lib/b.py")
}

func TestANoKeepsTheFilesOfAnEarlierYes(t *testing.T) {
	d := newDesk(t)
	d.expect(says("y"), 1, "a.ini", "lib/b.py")
	put(t, ".", map[string]string{"new/c": ""})
	if got := d.expect(says("n"), 1, "a.ini", "lib/b.py"); slices.Contains(got.Folders, "new") {
		t.Errorf("the folders are %q", got.Folders)
	}
	putSized(t, ".", "out/%d", 1100, 0)
	d.expect(nil, 0, "a.ini", "lib/b.py")
	put(t, ".", map[string]string{"a.ini": "password = hunter2"})
	if d.expect(nil, 0, "lib/b.py"); !strings.Contains(d.messages, "a.ini (seems to contain a password)") {
		t.Errorf("the messages are %q", d.messages)
	}
	d.options.Send = new(false)
	d.expect(nil, 0)
}

func TestTheAnswersOfAnEarlierRelease(t *testing.T) {
	d := newDesk(t)
	store := func(text string) {
		put(t, d.options.Answers.dir, map[string]string{recordName(provenance.Resolved(".")): text})
	}
	store(`{"folder": "x", "declined": true, "declined_outputs": true}`)
	d.expectRefusal(nil, 0, "a.ini")
	store(`{"declined": true, "approvals": [{"script": "run.py", "grid": "office", "group": "", "paths": ["a.ini", "lib", "lib/b.py"],
		"given": {"process_group": 7, "time": "2026-12-01T10:00:00Z"}}]}`)
	d.expect(nil, 0, "a.ini", "lib/b.py")
}

func TestTheVariableAnswersOnlyForUndecidedJobs(t *testing.T) {
	d := newDesk(t)
	d.options.Default = "true"
	d.expect(says("n"), 0, "a.ini", "lib/b.py")
	d.options.Default = "false"
	d.expect(says("y"), 0)
	d.options.Default = "maybe"
	if _, err := d.choose(nil, 0); jobs.KindOf(err) != jobs.Invalid || !strings.Contains(err.Error(), DefaultVariable) {
		t.Errorf("got %v", err)
	}
	d.options.Default = "" // Neither answer was stored.
	d.expect(says("y"), 1, "a.ini", "lib/b.py")
	put(t, ".", map[string]string{"c": ""})
	d.options.Default = "false"
	d.expect(nil, 0, "a.ini", "lib/b.py")
	d.options.Default, d.job.Script = "true", ""
	d.expect(nil, 0)
}

func TestAFolderWithoutAnOfferNeedsADecision(t *testing.T) {
	for text, fill := range map[string]func(*desk){
		"many of them in raw/": func(d *desk) { putSized(d, ".", "raw/%d", 1100, 0) },
		"is a home folder": func(d *desk) {
			d.Setenv("HOME", provenance.Resolved("."))
			d.Setenv("USERPROFILE", provenance.Resolved("."))
		},
		"has db.ini (seems to contain a password)": func(d *desk) {
			d.job.Sent = []string{"run.py", "a.ini", "lib/b.py"}
			put(d, ".", map[string]string{"db.ini": "password=hunter2"})
		},
		"which a unit does not get because the job has reuse": func(d *desk) {
			d.job.Sent, d.job.UnitFiles, d.job.Reuses = []string{"run.py", "a.ini", "lib/b.py"}, []string{"a.ini", "lib/b.py"}, true
		},
		"has large0 (too large)": func(d *desk) {
			d.job.Sent = []string{"run.py", "a.ini", "lib/b.py"}
			putSized(d, ".", "large%d", 1, maxBytes+1)
		},
	} {
		t.Run(text, func(t *testing.T) {
			d, user := newDesk(t), says("list", "n")
			fill(d)
			d.expectRefusal(nil, 0, "with --input; to run with only the listed files, say no")
			if d.expectRefusal(user, 2, text); !strings.Contains(user.screen[0], text) || !strings.Contains(user.screen[1], "  run.py\n") {
				t.Errorf("the screen has %q", user.screen)
			}
			d.expect(says("y"), 1)
			d.expect(nil, 0)
		})
	}
}

func TestAFolderThatOutgrowsItsYesNeedsADecision(t *testing.T) {
	d := newDesk(t)
	d.options.Agreed = d.expect(says("y"), 1, "a.ini", "lib/b.py").Scope
	putSized(t, ".", "out/%d", 1100, 0)
	d.expectRefusal(nil, 0, "out/")
	d.expect(says("y"), 1, "a.ini", "lib/b.py")
}

func TestTheFilesOfOtherUnits(t *testing.T) {
	for name, c := range map[string]struct {
		files  int
		size   int64
		reuses bool
		cause  string
	}{
		"at the limit": {files: maxFiles - 2},
		"too many":     {files: maxFiles - 1, cause: "the folder has too many files"},
		"too large":    {files: 2, size: maxBytes / 2, cause: "the folder is too large"},
		"reuse":        {files: 2, reuses: true, cause: "the job has reuse"},
	} {
		t.Run(name, func(t *testing.T) {
			d, user := newDesk(t), says("y")
			putSized(t, ".", "data/raw/%d", c.files, c.size)
			for i := range c.files {
				d.job.UnitFiles = append(d.job.UnitFiles, fmt.Sprint("data/raw/", i))
			}
			d.job.Sent, d.job.Reuses = append(d.job.Sent, d.job.UnitFiles...), c.reuses
			if got := d.expect(user, 1, "a.ini", "lib/b.py"); got.SharesUnitFiles != (c.cause == "") {
				t.Errorf("SharesUnitFiles: %t", got.SharesUnitFiles)
			}
			for _, text := range []string{user.screen[0], d.messages} {
				isTold := strings.Contains(text, "each unit gets only its own files, because "+c.cause) && strings.Contains(text, "name data/raw with --input")
				if isTold != (c.cause != "") {
					t.Errorf("got %q", text)
				}
			}
		})
	}
}

func TestNestedFoldersNeedADecision(t *testing.T) {
	d, user := newDesk(t), says("y")
	d.job.Sent = []string{"run.py", "a.ini", "lib/b.py"}
	put(t, ".", map[string]string{"runs/1/": "", "runs/2/": ""})
	d.expectRefusal(nil, 0, "not sent: runs/\n")
	if got := d.expect(user, 1); !slices.Contains(got.Folders, "runs/2") || !strings.HasPrefix(user.screen[0], "2 empty folders here") {
		t.Errorf("the folders are %q, after the question %q", got.Folders, user.screen)
	}
}

func TestNoQuestion(t *testing.T) {
	d := newDesk(t)
	d.job.Script = ""
	d.expect(says("y"), 0)
	d.job.Script, d.job.Sent = "run.py", []string{"run.py", "a.ini", "lib/b.py"}
	put(t, ".", map[string]string{"token.json": "", "figures/": ""})
	if got := d.expect(says("y"), 0); len(got.Folders) > 0 || got.IsAgreed || got.IsFinal || !strings.Contains(d.messages, "token.json") {
		t.Errorf("got %+v", got)
	}
}

func TestAnInterruptIsNoAnswer(t *testing.T) {
	d := newDesk(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	o := d.options
	o.Terminal = says("y")
	if _, err := Choose(ctx, d.job, o); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
	d.expect(says("y"), 1, "a.ini", "lib/b.py")
}

func TestConcurrentCommandsAskOnce(t *testing.T) {
	d, users := newDesk(t), make([]person, 8)
	var commands sync.WaitGroup
	for i := range users {
		o := d.options
		users[i].answers, o.Terminal, o.Notify = []string{"y"}, &users[i], func(notice.Notice) {}
		commands.Go(func() {
			if got, err := Choose(t.Context(), d.job, o); err != nil || len(got.Files) != 2 {
				t.Error(got.Files, err)
			}
		})
	}
	commands.Wait()
	if asked := slices.DeleteFunc(users, func(p person) bool { return len(p.screen) == 0 }); len(asked) != 1 {
		t.Errorf("%d commands have asked", len(asked))
	}
}

func TestADamagedRecordSendsNothing(t *testing.T) {
	for _, text := range []string{"{", `{"approvals": [{"script": "run.py", "grid": "office", "paths": ["../a"]}]}`} {
		d := newDesk(t)
		put(t, d.options.Answers.dir, map[string]string{recordName(provenance.Resolved(".")): text})
		if d.expectRefusal(nil, 0, "a.ini"); !strings.Contains(d.messages, "warning: your earlier answer") {
			t.Errorf("the messages are %q", d.messages)
		}
		d.expect(says("y"), 1, "a.ini", "lib/b.py")
	}
}

func TestAnAnswerThatCannotBeKeptCountsOnce(t *testing.T) {
	d := newDesk(t)
	d.options.Answers.dir = filepath.Join(put(t, d.login, map[string]string{"file": ""}), "file")
	if d.expect(says("y"), 1, "a.ini", "lib/b.py"); !strings.Contains(d.messages, "cannot be remembered") {
		t.Errorf("the messages are %q", d.messages)
	}
}
