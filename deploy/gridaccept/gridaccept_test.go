package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/imports/wasi_snapshot_preview1"
)

func TestRunPhase(t *testing.T) {
	for name, c := range map[string]struct {
		first     error
		interrupt bool
		want      []outcome // of first, its child, its grandchild, an independent step and the cleanup
		verdict   string
	}{
		"all pass":                 {want: []outcome{passed, passed, passed, passed, passed}, verdict: "PASSED"},
		"a failure":                {first: errors.New("broken"), want: []outcome{failed, notRun, notRun, passed, passed}, verdict: "FAILED"},
		"a warning":                {first: errWarning, want: []outcome{warned, passed, passed, passed, passed}, verdict: "PASSED"},
		"a tool is missing":        {first: errMissing, want: []outcome{notRun, notRun, notRun, passed, passed}, verdict: "INCOMPLETE"},
		"Ctrl-C in the first step": {interrupt: true, want: []outcome{passed, notRun, notRun, notRun, passed}, verdict: "INCOMPLETE"},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			r := &runner{ctx: ctx}
			pass := func() error { return nil }
			rep := report{results: slices.Collect(r.runPhase([]step{
				{name: "first", run: func() error {
					if c.interrupt {
						cancel()
					}
					return c.first
				}},
				{name: "child", needs: "first", run: pass},
				{name: "grandchild", needs: "child", run: pass},
				{name: "independent", run: pass},
				{name: "remove", cleanup: true, run: func() error { return r.ctx.Err() }},
			}))}
			var got []outcome
			for _, result := range rep.results {
				got = append(got, result.outcome)
			}
			if !slices.Equal(got, c.want) || !strings.HasPrefix(rep.verdict(), c.verdict) || rep.passed() != (c.verdict == "PASSED") {
				t.Errorf("want %v and %s:\n%s", c.want, c.verdict, rep)
			}
			if grandchild := rep.results[2]; grandchild.outcome == notRun && !c.interrupt && grandchild.reason != `it needs the step "first"` {
				t.Errorf("the reason does not name the cause: %s", grandchild)
			}
		})
	}
}

// workflowPhases returns the steps of the workflow on Windows, which has the most.
func workflowPhases() [][]step {
	return (&trial{system: windows(), previousPackage: "gridagent_1.0.0_windows_amd64.msi", withR: true}).phases()
}

func TestStepsNeedEarlierSteps(t *testing.T) {
	for _, phase := range append(workflowPhases(), new(trial).wakePhase()) {
		earlier := map[string]bool{}
		for _, s := range phase {
			if earlier[s.name] || s.needs != "" && !earlier[s.needs] {
				t.Errorf("%q is a duplicate, or needs %q, which is not an earlier step", s.name, s.needs)
			}
			earlier[s.name] = true
		}
	}
}

func TestFailureBlocksOnlyDependentSteps(t *testing.T) {
	probes := []string{"batch files", "the desktop", "loopback", "path length"}
	for broken, survivors := range map[string][]string{
		"Python with numpy":       {"multiprocessing", "a wheel", "prepare-sandbox", "R"},
		"Python":                  {"prepare-sandbox", "batch files, with a prepared sandbox", "R"},
		"the sandbox's self-test": append([]string{"Python", "prepare-sandbox"}, probes...),
		"prepare-sandbox":         {"R"},
		gridStep:                  append([]string{"Python", "R"}, probes...),
	} {
		outcomes := map[string]outcome{}
		for _, phase := range workflowPhases() {
			for i, s := range phase {
				phase[i].run = func() error { return map[string]error{"jobs: " + broken: errors.New("broken")}[s.name] }
			}
			for result := range (&runner{ctx: t.Context()}).runPhase(phase) {
				outcomes[result.step] = result.outcome
			}
		}
		if outcomes["jobs: "+broken] != failed || outcomes["office: doctor"] != passed {
			t.Errorf("%s: %v", broken, outcomes)
		}
		for _, name := range survivors {
			if outcomes["jobs: "+name] != passed {
				t.Errorf("a failure of %q blocks %q", broken, name)
			}
		}
	}
}

func TestTimeoutsFitTheWorkflow(t *testing.T) {
	workflow, err := os.ReadFile("../../.github/workflows/acceptance.yml")
	match := regexp.MustCompile(`Run the acceptance test\s+timeout-minutes: (\d+)`).FindSubmatch(workflow)
	if match == nil {
		t.Fatalf("the workflow has no timeout for the test: %v", err)
	}
	limit, _ := time.ParseDuration(string(match[1]) + "m")
	var total time.Duration
	for _, s := range slices.Concat(workflowPhases()...) {
		total += cmp.Or(s.timeout, defaultTimeout) + minCommandTimeout
	}
	if total > limit {
		t.Errorf("the steps may take %s, but the workflow allows %s", total, limit)
	}
}

func TestAwaitEndsWithTheStep(t *testing.T) {
	r, attempts := &runner{ctx: t.Context()}, 0
	got := r.runStep(step{timeout: time.Nanosecond, run: func() error {
		return r.await(func() error { attempts++; return syscall.Errno(5) })
	}})
	if attempts > 2 || !strings.HasSuffix(got.reason, "(error 5)") {
		t.Errorf("%d attempts: %s", attempts, got)
	}
}

func TestReportIsWrittenAsTheRunGoes(t *testing.T) {
	file := filepath.Join(t.TempDir(), "report")
	var seen []byte
	steps := []step{
		{name: "first", run: func() error { return errors.New("broken") }},
		{name: "second", run: func() (err error) { seen, err = os.ReadFile(file); return err }},
		{name: "third", run: func() error { return nil }},
	}
	if err := (&runner{ctx: t.Context()}).runPhases([][]step{steps}, newReport("packages", steps), file, io.Discard); err != nil {
		t.Fatal(err)
	}
	const want = "FAILED   first: broken\nnot run  second: the test was at this step\nnot run  third: the test did not get this far\n"
	if last, err := os.ReadFile(file); !strings.HasSuffix(string(seen), want) || !strings.HasSuffix(string(last), "ok       third\n") {
		t.Errorf("during the second step:\n%s\nat the end (%v):\n%s", seen, err, last)
	}
}

func TestForcedRemovalLeavesNoAgent(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("it uses Unix commands")
	}
	state, service := t.TempDir(), filepath.Join(t.TempDir(), "service")
	if err := errors.Join(os.WriteFile(service, nil, 0o600), os.WriteFile(filepath.Join(state, "key.pem"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	trial := &trial{runner: runner{ctx: t.Context()}, installed: "package", system: system{
		state: state, service: []string{"ls", service}, dropService: [][]string{{"rm", service}},
		remove: func(string) [][]string { return [][]string{{"false"}} },
	}}
	if err := trial.removeAndPurge(); !strings.HasSuffix(fmt.Sprint(err), "a second attempt removed the agent") {
		t.Errorf("got %v", err)
	}
	if err := trial.checkUnused(); err != nil {
		t.Errorf("the next phase cannot start: %v", err)
	}
}

func TestUnfinishedReportDoesNotPass(t *testing.T) {
	r := newReport("packages", []step{{name: "first"}, {name: "second"}})
	r.results[0].outcome = passed
	if r.passed() || !strings.Contains(r.String(), "\nINCOMPLETE: 1 ok") {
		t.Error(r)
	}
}

func TestFailedRemovalKeepsTheKey(t *testing.T) {
	state := t.TempDir()
	trial := &trial{runner: runner{ctx: t.Context()}, installed: "package", system: system{
		state: state, service: []string{"go", "version"}, remove: func(string) [][]string { return [][]string{{"go", "unknown"}} },
	}}
	if err := trial.removeAndPurge(); !strings.Contains(fmt.Sprint(err), "still installed") {
		t.Errorf("got %v", err)
	}
	if _, err := os.Stat(state); err != nil {
		t.Error(err)
	}
}

func TestKeepsAnAgentThatAppearsLater(t *testing.T) {
	state := t.TempDir()
	trial := &trial{runner: runner{ctx: t.Context()}, installed: "package", system: system{state: state, service: []string{"go", "unknown"}}}
	if err := errors.Join(trial.purge(), os.Mkdir(state, 0o700)); err != nil {
		t.Fatal(err)
	}
	if err := trial.removeAndPurge(); !errors.Is(err, errMissing) {
		t.Errorf("got %v", err)
	}
	if _, err := os.Stat(state); err != nil {
		t.Error(err)
	}
}

func TestReportHasCommandsButNoToken(t *testing.T) {
	r := &runner{ctx: t.Context()}
	join := r.runStep(step{name: "join", run: func() error { return r.runAll([]string{"go", "grid1.eyJ-secret_.x"}) }})
	text := report{results: []result{join}}.String()
	if strings.Contains(text, "secret") || !strings.Contains(text, "FAILED   join: go: exit status 2") || !strings.Contains(text, "$ go TOKEN\n") {
		t.Error(text)
	}
}

const untested = "the self-test for packages has not passed: sandbox"

func TestJudgeFindings(t *testing.T) {
	for _, c := range []struct {
		findings     []finding
		all, sandbox string
	}{
		{[]finding{{"sandbox: install", "ok", ""}, {"dns", "skipped", ""}}, "<nil>", "<nil>"},
		{[]finding{{"sandbox", "ok", ""}, {"firewall", "skipped", ""}}, "needs attention: firewall", untested},
		{[]finding{{"sandbox: install", "ok", ""}, {"power plan", "fault", ""}, {"disk", "warning", ""}}, "needs attention: power plan, disk", "<nil>"},
		{[]finding{{"sandbox: install", "ok", ""}, {"clock", "fault", ""}, {"sandbox: activation", "fault", ""}}, "faults: clock, sandbox: activation", "faults: sandbox: activation"},
		{nil, "doctor checked nothing", "doctor checked nothing"},
		{[]finding{{"sandbox", "fault", "error 5"}}, "faults: sandbox (error 5)", "faults: sandbox (error 5)"},
		{
			[]finding{{"sandbox: install", "ok", "works"}, {"sandbox: scripts", "warning", "denied"}},
			"needs attention: sandbox: scripts (denied)", "needs attention: sandbox: scripts (denied)",
		},
	} {
		if all, sandbox := fmt.Sprint(judgeAll(c.findings)), fmt.Sprint(judgeSandbox(c.findings)); all != c.all || sandbox != c.sandbox {
			t.Errorf("%v: got %q and %q", c.findings, all, sandbox)
		}
	}
}

func TestAcceptsJob(t *testing.T) {
	sandbox := finding{"sandbox", "ok", ""}
	for name, c := range map[string]struct {
		findings        []finding
		plain, packages bool
	}{
		"no agent":           {},
		"WebAssembly only":   {findings: []finding{sandbox}},
		"a faulty sandbox":   {findings: []finding{{"sandbox", "fault", ""}}},
		"no installation":    {findings: []finding{sandbox, {"sandbox: install", "fault", ""}}, plain: true},
		"no batch files":     {findings: []finding{sandbox, {"sandbox: install", "ok", ""}, {"sandbox: scripts", "warning", ""}}, plain: true, packages: true},
		"an unrelated fault": {findings: []finding{sandbox, {"sandbox: install", "ok", ""}, {"clock", "fault", ""}}, plain: true, packages: true},
	} {
		if plain, packages := acceptsJob(c.findings, false), acceptsJob(c.findings, true); plain != c.plain || packages != c.packages {
			t.Errorf("%s: got %t and %t", name, plain, packages)
		}
	}
}

func TestJudgePreparedSandbox(t *testing.T) {
	installed := finding{"sandbox: install", "ok", ""}
	for want, findings := range map[string][]finding{
		"<nil>": {installed, {"sandbox: null device", "ok", ""}, {"sandbox: paths", "ok", ""}, {"sandbox: pipe", "warning", ""}},
		"needs attention: the step did not fix sandbox: paths": {installed, {"sandbox: null device", "ok", ""}, {"sandbox: paths", "warning", ""}},
		untested: {{"sandbox: null device", "ok", ""}, {"sandbox: paths", "ok", ""}},
	} {
		if got := fmt.Sprint(judgePreparedSandbox(findings)); got != want {
			t.Errorf("%v: got %q, want %q", findings, got, want)
		}
	}
}

func TestUndoesOnlyItsOwnPreparation(t *testing.T) {
	trial := &trial{runner: runner{ctx: t.Context()}, system: system{agent: "go"}} // Every command of this agent fails.
	steps := trial.withPreparedSandbox(nil)
	undo := steps[len(steps)-1]
	if got := trial.runStep(undo); got.outcome != notRun || got.transcript != "" {
		t.Errorf("before the preparation: %v\n%s", got, got.transcript)
	}
	results := slices.Collect(trial.runPhase(steps))
	if results[0].outcome != failed || !undo.cleanup || !strings.Contains(results[2].transcript, "prepare-sandbox --undo") {
		t.Errorf("a failed preparation must be undone:\n%s", report{results: results})
	}
}

func TestFindPackage(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new [1]")
	for _, name := range []string{"gridagent_1.2.3_amd64.deb", "gridagent_1.2.3_arm64.deb", "gridctl_1.0.0_amd64.deb", "gridctl_1.2.3_amd64.deb"} {
		if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, name), nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	if file, err := findPackage(dir, "gridagent", "_amd64.deb"); err != nil || versionOf(file) != "1.2.3" || !strings.HasSuffix(file, "amd64.deb") {
		t.Errorf("got %s, %v", file, err)
	}
	for program, want := range map[string]string{"gridctl": "several versions", "gridcoordinator": "has no package"} {
		if _, err := findPackage(dir, program, "_amd64.deb"); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", program, err, want)
		}
	}
}

func TestRefusesPCWithAgent(t *testing.T) {
	existing, absent := t.TempDir(), filepath.Join(t.TempDir(), "absent")
	succeeds, fails := []string{"go", "version"}, []string{"go", "unknown"}
	for name, c := range map[string]struct {
		system  system
		refused bool
	}{
		"unused":       {system{state: absent, agent: absent, service: fails}, false},
		"state folder": {system{state: existing, agent: absent, service: fails}, true},
		"program":      {system{state: absent, agent: existing, service: fails}, true},
		"service":      {system{state: absent, agent: absent, service: succeeds}, true},
	} {
		trial := &trial{runner: runner{ctx: t.Context()}, system: c.system}
		if err := trial.checkUnused(); (err != nil) != c.refused {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAnswerModule(t *testing.T) {
	engine := wazero.NewRuntime(t.Context())
	defer engine.Close(t.Context())
	wasi_snapshot_preview1.MustInstantiate(t.Context(), engine)
	var out strings.Builder
	_, err := engine.InstantiateWithConfig(t.Context(), []byte(answerModule), wazero.NewModuleConfig().WithStdout(&out))
	if err != nil || out.String() != "42\n" {
		t.Errorf("got %q, %v", out.String(), err)
	}
}
