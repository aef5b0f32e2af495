package offer

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"idlegrid/coordinator/internal/submitter/keyboard"
	"idlegrid/coordinator/internal/submitter/results"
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
	}
	return d
}

// expect runs the job for a user, who may be nil, and checks the number of questions and the sent files.
func (d *desk) expect(user *person, questions int, files ...string) Choice {
	d.Helper()
	o := d.options
	if d.messages = ""; user != nil {
		o.Terminal = user
	}
	got, err := Choose(d.Context(), d.job, o)
	if err != nil || !slices.Equal(got.Files, files) || user != nil && len(user.screen) != questions {
		d.Fatalf("sent %q, %v, for %+v; expected %q after %d questions", got.Files, err, user, files, questions)
	}
	return got
}

// startNewShellJob makes the folder's first approval look like that of an earlier command.
func (d *desk) startNewShellJob() {
	d.Helper()
	r, err := d.options.Answers.load(results.Resolved("."))
	r.Approvals[0].Given.ProcessGroup++
	if err := errors.Join(err, d.options.Answers.save(r)); err != nil {
		d.Fatal(err)
	}
}

func says(answers ...string) *person { return &person{answers: answers} }

func TestTheQuestion(t *testing.T) {
	d, user := newDesk(t), says("list", "yy", " Yes")
	put(t, ".", map[string]string{"out/1.txt": "", "out/2.txt": "", "token.json": "", ".env": ""})
	if err := results.UserWritten().RecordOutputs("out", []string{"1.txt", "2.txt"}); err != nil {
		t.Fatal(err)
	}
	d.job.Group = "hr"
	d.expect(user, 3, "a.ini", "lib/b.py", "out/1.txt", "out/2.txt")
	const question = "Send them too, so that your script finds them? The machines of group hr can read them. [y/N/list] "
	want := []string{
		"4 more files here (3 bytes) are not sent: a.ini, lib/b.py\n  outputs of earlier runs: out/\n" +
			"  left out even after a yes: token.json (may be private)\n" + question,
		"Left out even after a yes:\n  token.json (may be private)\nOutputs of earlier runs, which a yes sends:\n  out/1.txt (0 bytes)\n" +
			"  out/2.txt (0 bytes)\nFiles that a yes sends:\n  a.ini (3 bytes)\n  lib/b.py (0 bytes)\n" + question,
		question,
	}
	if !slices.Equal(user.screen, want) || d.messages != "" {
		t.Errorf("the screen has %q, and the messages are %q", user.screen, d.messages)
	}
}

func TestAYesCoversOnlyItsFilesScriptGridAndGroup(t *testing.T) {
	d := newDesk(t)
	d.expect(says("y"), 1, "a.ini", "lib/b.py")
	d.expect(says(), 0, "a.ini", "lib/b.py")
	for _, field := range []*string{&d.job.Script, &d.job.Group, &d.options.Answers.grid} {
		before := *field
		*field = "other"
		if !d.expect(nil, 0).NeedsAnswer || !strings.Contains(d.messages, "is for another script, grid or group: a.ini") {
			t.Errorf("no question is due, or the messages are %q", d.messages)
		}
		*field = before
	}
	put(t, ".", map[string]string{"new/c": "", "empty/deep/": ""})
	got := d.expect(nil, 0, "a.ini", "lib/b.py")
	if !slices.Equal(got.Folders, []string{"empty", "empty/deep", "lib"}) || !strings.Contains(d.messages, "does not cover them: new/c") {
		t.Errorf("the folders are %q, and the messages %q", got.Folders, d.messages)
	}
	user := says("y")
	if d.expect(user, 1, "a.ini", "lib/b.py", "new/c"); !strings.HasPrefix(user.screen[0], "1 more file here (0 bytes) is not sent: new/c\n") {
		t.Errorf("the question is %q", user.screen)
	}
	if entries, err := os.ReadDir("."); err != nil || len(entries) != 5 {
		t.Errorf("the folder has %v, %v", entries, err)
	}
}

func TestAYesSurvivesChangesOfTheFolder(t *testing.T) {
	d := newDesk(t)
	d.expect(says("y"), 1, "a.ini", "lib/b.py")
	put(t, ".", map[string]string{"c": ""})
	d.expect(says("n"), 1, "a.ini", "lib/b.py")
	putSized(t, ".", "out/%d", 1100, 0)
	d.expect(says(), 0, "a.ini", "lib/b.py")
	put(t, ".", map[string]string{"a.ini": "password = hunter2"})
	if d.expect(nil, 0, "lib/b.py"); !strings.Contains(d.messages, "a.ini (seems to contain a password)") {
		t.Errorf("the messages are %q", d.messages)
	}
	d.options.Send = new(false)
	d.expect(says(), 0)
}

func TestANoHoldsForTheFolderUntilItIsForgotten(t *testing.T) {
	for _, user := range []*person{says(""), says("n"), says("No"), says()} {
		d := newDesk(t)
		if d.expect(user, 1); !strings.Contains(d.messages, "gridctl forget-answers") {
			t.Errorf("the messages are %q", d.messages)
		}
		d.job.Script = "other"
		d.expect(says("y"), 0)
		for _, want := range []bool{true, false} {
			if found, err := Forget(d.login, "."); found != want || err != nil {
				t.Fatalf("Forget: %t, %v", found, err)
			}
		}
		d.expect(says("y"), 1, "a.ini", "lib/b.py")
	}
}

func TestANoToOutputsDoesNotHideLaterFiles(t *testing.T) {
	d := newDesk(t)
	d.expect(says("y"), 1, "a.ini", "lib/b.py")
	d.job.IsOutput = func(name string) bool { return strings.HasPrefix(name, "out/") }
	put(t, ".", map[string]string{"out/1": ""})
	if keyboard.ProcessGroup() != 0 { // A later command of the same Makefile does not ask.
		d.expect(says(), 0, "a.ini", "lib/b.py")
		d.startNewShellJob()
	}
	d.expect(says("n"), 1, "a.ini", "lib/b.py")
	put(t, ".", map[string]string{"out/2": ""})
	if d.expect(says(), 0, "a.ini", "lib/b.py"); d.messages != "" {
		t.Errorf("the messages are %q", d.messages)
	}
	put(t, ".", map[string]string{"c": ""})
	if got := d.expect(says("y"), 1, "a.ini", "c", "lib/b.py"); slices.Contains(got.Folders, "out") {
		t.Errorf("the folders are %q", got.Folders)
	}
}

func TestNoQuestion(t *testing.T) {
	d := newDesk(t)
	d.expect(&person{answers: []string{"y"}, isBusy: true}, 0)
	d.job.Script = ""
	d.expect(says("y"), 0)
	d.job.Script, d.job.Sent = "run.py", []string{"run.py", "a.ini", "lib/b.py"}
	put(t, ".", map[string]string{"db.ini": "password=hunter2"})
	d.expect(says("y"), 0)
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

func TestConcurrentCommandsWaitOnce(t *testing.T) {
	d, users := newDesk(t), make([]person, 8)
	var commands sync.WaitGroup
	for i := range users {
		j, o := d.job, d.options
		if o.Terminal, o.Notify = &users[i], func(notice.Notice) {}; keyboard.ProcessGroup() != 0 {
			j.Dir = put(t, t.TempDir(), map[string]string{"a": ""})
		}
		commands.Go(func() {
			if _, err := Choose(t.Context(), j, o); err != nil {
				t.Error(err)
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
		put(t, d.options.Answers.dir, map[string]string{recordName(results.Resolved(".")): text})
		if d.expect(nil, 0); !strings.Contains(d.messages, "warning: your earlier answer") {
			t.Errorf("the messages are %q", d.messages)
		}
		d.expect(says("y"), 1, "a.ini", "lib/b.py")
	}
}

func TestAnAnswerThatCannotBeKeptIsNotAsked(t *testing.T) {
	d := newDesk(t)
	d.options.Answers.dir = filepath.Join(put(t, d.login, map[string]string{"file": ""}), "file")
	if d.expect(says("y"), 0); !strings.Contains(d.messages, "cannot offer") {
		t.Errorf("the messages are %q", d.messages)
	}
}
