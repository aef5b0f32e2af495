package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// phases returns all steps. Each phase has a grid of its own, and starts and ends on a PC without an agent.
func (t *trial) phases() [][]step {
	var office, server []string
	officeSteps := []step{
		{name: "a damaged token installs no agent", run: t.refuseDamagedToken},
		{name: "install", required: true, run: func() error { return t.install(t.agentPackage, "office", office...) }},
		{name: "account and access rights", run: t.checkConfinement},
		{name: "keep_awake is on", run: t.checkKeepAwake},
		{name: "doctor", run: func() error { return t.doctor(judgeAll) }},
	}
	if t.system.native {
		office, server = append(office, "native"), append(server, "native")
		officeSteps = append(officeSteps, t.selfTestStep())
	}
	phases := [][]step{
		t.phase("office", officeSteps...),
		// An always-on agent works although the tester is at the PC.
		t.phase("jobs", append([]step{
			{name: "install", required: true, run: func() error { return t.install(t.agentPackage, "always-on", server...) }},
			{name: "WebAssembly", run: t.runWebAssembly},
		}, t.nativeSteps()...)...),
	}
	if t.previousPackage != "" {
		phases = append(phases, t.phase("upgrade",
			step{name: "install " + versionOf(t.previousPackage), required: true, run: func() error { return t.install(t.previousPackage, "always-on") }},
			step{name: "upgrade and keep the identity", required: true, run: t.upgrade},
			step{name: "WebAssembly", run: t.runWebAssembly},
		))
	}
	// This phase is late, because a service manager that misses the crash may also fail to remove the service.
	phases = append(phases, t.phase("crash",
		step{name: "install", required: true, run: func() error { return t.install(t.agentPackage, "always-on") }},
		step{name: "the service restarts", run: t.restartAfterCrash},
	))
	if t.withSleep { // It is the last, because Windows sleeps again two minutes after a timer has woken it.
		phases = append(phases, t.wakePhase())
	}
	return phases
}

// phase puts steps between the start of a grid and the removal of the agent.
func (t *trial) phase(name string, steps ...step) []step {
	steps = append([]step{{name: "start a grid", required: true, run: t.startGrid}}, steps...)
	steps = append(steps, step{name: "remove", cleanup: true, run: func() error {
		for _, command := range t.system.describe {
			_ = t.runAll(command) // The transcript shows any error.
		}
		t.recordLogs()
		return errors.Join(t.removeAndPurge(), t.stopGrid())
	}})
	for i := range steps {
		steps[i].name = name + ": " + steps[i].name
	}
	return steps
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
		if removal := t.remove(); removal != nil {
			return errors.Join(err, removal)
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
