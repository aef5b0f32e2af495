package main

import (
	"fmt"
	"time"
)

// wakeTimeout leaves the tester time to wake a PC whose timer has failed.
const wakeTimeout = 25 * time.Minute

// wakePhase puts the PC to sleep, so it runs only with --with-sleep.
func (t *trial) wakePhase() []step {
	const rights = "the service may set timers and suspend"
	return t.phase("wake",
		t.installStep("install", t.agentPackage, "office", "wake"),
		// doctor checks the rights of the service, and try-wake checks the hardware.
		step{name: rights, needs: "install", run: func() error { return t.doctor(judgeWake) }},
		step{name: "a timer wakes this PC", needs: rights, timeout: wakeTimeout, run: func() error {
			// Otherwise the agent would set a timer too, and could suspend the PC again.
			if err := t.runAll([]string{t.system.agent, "policy", "set", "wake", "false"}); err != nil {
				return err
			}
			return t.expect("woke within", t.system.agent, "try-wake")
		}},
	)
}

// judgeWake accepts an agent that can sleep and wake by a timer. It ignores the adapter, because the test's grid is on
// loopback.
func judgeWake(findings []finding) error {
	if problems := notOK(findings, "wake: sleep state", "wake: timer", "wake: suspend"); problems != "" {
		return fmt.Errorf("not ok: %s", problems)
	}
	return nil
}
