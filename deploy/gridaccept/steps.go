package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// The first steps of each phase that installs an agent.
const (
	unpackStep = "unpack the tools"
	gridStep   = "start a grid"
)

// phases returns all steps. Each phase with an agent has a grid of its own, and starts and ends on a PC without an agent.
func (t *trial) phases() (phases [][]step) {
	var features []string
	if t.system.native {
		features = []string{"native"}
	}
	if t.system.isWindows {
		phases = append(phases, named("windows", t.protectionSteps()))
	}
	// This phase is the first, so that nothing that another has left behind can affect the jobs.
	phases = append(phases, t.phase("jobs", append([]step{
		t.installStep("install", t.agentPackage, "always-on", features...), // It works although the tester is at the PC.
		{name: "WebAssembly", needs: "install", run: t.runWebAssembly},
	}, t.nativeSteps()...)...))

	office := []step{
		{name: "a damaged token installs no agent", needs: gridStep, timeout: installTimeout, run: t.refuseDamagedToken},
		t.installStep("install", t.agentPackage, "office", features...),
		{name: "account and access rights", needs: "install", run: t.checkConfinement},
		{name: "keep_awake is on", needs: "install", run: t.checkKeepAwake},
		{name: "doctor", needs: "install", run: func() error { return t.doctor(judgeAll) }},
	}
	if t.system.native {
		office = append(office, t.selfTestStep())
	}
	phases = append(phases, t.phase("office", office...))

	if t.previousPackage != "" {
		const upgrade = "upgrade and keep the identity"
		install := t.installStep("install "+versionOf(t.previousPackage), t.previousPackage, "always-on")
		phases = append(phases, t.phase("upgrade",
			install,
			step{name: upgrade, needs: install.name, timeout: installTimeout, run: t.upgrade},
			step{name: "WebAssembly", needs: upgrade, run: t.runWebAssembly},
		))
	}
	// This phase is late, because a service manager that misses the crash may also fail to remove the service.
	phases = append(phases, t.phase("crash",
		t.installStep("install", t.agentPackage, "always-on"),
		step{name: "the service restarts", needs: "install", run: t.restartAfterCrash},
	))
	if t.withSleep { // It is the last to install, because Windows sleeps again two minutes after a timer has woken it.
		phases = append(phases, t.wakePhase())
	}
	if t.system.isWindows {
		phases = append(phases, named("windows", []step{{name: "blocked files", run: t.findBlockedFiles}}))
	}
	return phases
}

// phase puts steps between the start of a grid and the removal of the agent.
func (t *trial) phase(name string, steps ...step) []step {
	start := []step{{name: unpackStep, run: t.unpackTools}, {name: gridStep, needs: unpackStep, run: t.startGrid}}
	remove := step{name: "remove", cleanup: true, timeout: installTimeout, run: func() error {
		for _, command := range t.system.describe {
			_ = t.runAll(command) // The transcript shows any error.
		}
		t.recordLogs()
		return errors.Join(t.removeAndPurge(), t.stopGrid())
	}}
	return named(name, slices.Concat(start, steps, []step{remove}))
}

// named adds the name of a phase to those of its steps.
func named(phase string, steps []step) []step {
	for i, s := range steps {
		steps[i].name = phase + ": " + s.name
		if s.needs != "" {
			steps[i].needs = phase + ": " + s.needs
		}
	}
	return steps
}

func (t *trial) installStep(name, file, class string, features ...string) step {
	return step{name: name, needs: gridStep, timeout: installTimeout, run: func() error { return t.install(file, class, features...) }}
}

func (t *trial) refuseDamagedToken() error {
	token, err := t.newToken("--class", "office")
	if err != nil {
		return err
	}
	const message = "not a join token"
	before := t.countInOutput(message)
	refused := t.runInstaller(t.agentPackage, token[:len(token)/2]) != nil
	explained := t.countInOutput(message) > before
	t.recordLogs()
	switch {
	case !refused:
		err = errors.New("the installation succeeded")
	case !explained:
		err = errors.New("the installation failed for another reason")
	case t.system.purge == nil && t.hasService(): // The MSI rolls back; elsewhere the package is installed before the join.
		err = errors.New("the installer left the service behind")
	}
	if t.hasService() {
		gone, removal := t.removeOrForce()
		if err = errors.Join(err, removal); !gone {
			return err
		}
	}
	return errors.Join(err, t.purge())
}

func (t *trial) checkConfinement() (all error) {
	for _, e := range t.system.confinement {
		out, err := t.run(e.command[0], e.command[1:]...)
		switch {
		case err != nil:
		case !strings.Contains(out, e.want):
			err = fmt.Errorf("%s does not print %q", e.command[0], e.want)
		case e.unwanted != "" && strings.Contains(out, e.unwanted):
			err = fmt.Errorf("%s prints %q", e.command[0], e.unwanted)
		}
		all = errors.Join(all, err)
	}
	return all
}

var keepAwakeOn = regexp.MustCompile(`(?m)^keep_awake +true `)

func (t *trial) checkKeepAwake() error {
	out, err := t.run(t.system.agent, "policy", "show")
	if err == nil && !keepAwakeOn.MatchString(out) {
		return errors.New("the policy does not have it")
	}
	return err
}

// process identifies the running agent.
type process struct {
	ID  string
	PID int
}

func (t *trial) agentProcess() (p process, err error) {
	text, err := os.ReadFile(filepath.Join(t.system.state, "addresses.json"))
	if err != nil {
		return p, err
	}
	if err := json.Unmarshal(text, &p); err != nil {
		return p, err
	}
	if p.ID == "" || p.PID <= 0 {
		return p, errors.New("addresses.json names no running agent")
	}
	return p, nil
}

// replaceProcess runs commands, and waits until the same agent runs in a new process.
func (t *trial) replaceProcess(commands func(old process) [][]string) error {
	old, err := t.agentProcess()
	if err != nil {
		return err
	}
	if err := t.runInstallerCommands(commands(old)); err != nil {
		return err
	}
	err = t.await(func() error {
		now, err := t.agentProcess()
		switch {
		case err != nil:
			return err
		case now.PID == old.PID:
			return errors.New("the service did not start again")
		case now.ID != old.ID:
			return fmt.Errorf("the agent's ID changed from %s to %s", old.ID, now.ID)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return t.awaitVersion(t.installed)
}

func (t *trial) restartAfterCrash() error {
	return t.replaceProcess(func(old process) [][]string { return [][]string{t.system.kill(old.PID)} })
}

func (t *trial) upgrade() error {
	t.installed = t.agentPackage
	return t.replaceProcess(func(process) [][]string { return t.system.upgrade(t.agentPackage) })
}
