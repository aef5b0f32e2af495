package main

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// defenderQuery prints a line for each setting. It uses nothing that PowerShell forbids under application control.
const defenderQuery = "try { $s = Get-MpComputerStatus -ErrorAction Stop; $p = Get-MpPreference -ErrorAction Stop } " +
	"catch { 'cannot query Defender: ' + $_.FullyQualifiedErrorId; exit 1 }; " +
	"'AMRunningMode', 'RealTimeProtectionEnabled', 'BehaviorMonitorEnabled', 'AntivirusSignatureVersion' | " +
	"ForEach-Object { $_ + '=' + $s.$_ }; " +
	"'MAPSReporting', 'CloudBlockLevel', 'PUAProtection', 'AttackSurfaceReductionRules_Ids', " +
	"'AttackSurfaceReductionRules_Actions' | ForEach-Object { $_ + '=' + ($p.$_ -join ',') }; " +
	"'ExcludedPaths=' + ($p.ExclusionPath | Measure-Object).Count"

// appControl is a kind of application control. Its query describes its state, and reports whether it may block unsigned programs.
type appControl struct {
	name  string
	query func() (state string, blocks bool, err error)
}

// protectionSteps report the state of the parts of Windows that may block the grid's programs. They only warn.
func (t *trial) protectionSteps() []step {
	steps := []step{{name: "Defender", run: func() error {
		return t.judgeDefender(t.run("powershell", "-NoProfile", "-NonInteractive", "-Command", defenderQuery))
	}}}
	for _, control := range appControls {
		steps = append(steps, step{name: control.name, run: func() error { return t.judgeProtection(control.query()) }})
	}
	return steps
}

func (r *runner) judgeProtection(state string, blocks bool, err error) error {
	switch {
	case err != nil:
		return fmt.Errorf("%w: cannot query it: %w", errWarning, err)
	case blocks:
		return fmt.Errorf("%w: it may block unsigned programs: %s", errWarning, state)
	}
	r.notes = append(r.notes, state)
	return nil
}

// judgeDefender takes the output of defenderQuery. It warns if this run cannot show what Defender would do to the programs.
func (r *runner) judgeDefender(out string, err error) error {
	settings := strings.Split(strings.TrimSpace(out), "\n")
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", errWarning, withLastLine(err, out))
	case !strings.Contains(out, "RealTimeProtectionEnabled="):
		return fmt.Errorf("%w: PowerShell did not print Defender's state", errWarning)
	}
	r.notes = append(r.notes, strings.Join(settings, ", "))
	if !slices.Contains(settings, "RealTimeProtectionEnabled=True") {
		return fmt.Errorf("%w: real-time protection is off, so this run does not test the programs against it", errWarning)
	}
	return nil
}

// blockLogs are the event logs in which Windows records a file that it has blocked, with the query for those events.
var blockLogs = [][2]string{
	{"Microsoft-Windows-Windows Defender/Operational", "EventID=1116 or EventID=1117 or EventID=1121"},
	{"Microsoft-Windows-CodeIntegrity/Operational", "EventID=3077"},
	{"Microsoft-Windows-AppLocker/EXE and DLL", "EventID=8004"},
	{"Microsoft-Windows-AppLocker/MSI and Script", "EventID=8007 or EventID=8029"},
}

// findBlockedFiles warns of events about the grid's files, including those from before this run.
func (t *trial) findBlockedFiles() (all error) {
	for _, log := range blockLogs {
		// Another runner keeps the events about the user's own files out of the report.
		quiet := runner{ctx: t.ctx}
		out, err := quiet.run("wevtutil", "qe", log[0], "/q:*[System[("+log[1]+")]]", "/rd:true", "/c:100", "/f:text")
		if events := gridEvents(out); err == nil && len(events) > 0 {
			fmt.Fprintf(&t.transcript, "-- %s\n%s", log[0], plainLines(strings.Join(events, "")))
			err = fmt.Errorf("events about the grid's files: %d", len(events))
		}
		if err != nil {
			all = errors.Join(all, fmt.Errorf("%s: %w", log[0], err))
		}
	}
	if all != nil {
		return fmt.Errorf("%w: %w", errWarning, all)
	}
	return nil
}

var (
	eventStart = regexp.MustCompile(`(?m)^Event\[\d+\]:?`)
	gridFile   = regexp.MustCompile(`(?i)idlegrid|grid(accept|agent|coordinator|ctl|updater)|micromamba`)
)

// gridEvents returns the events in wevtutil's text that name one of the grid's files.
func gridEvents(text string) []string {
	events := eventStart.Split(strings.ReplaceAll(text, "\x00", ""), -1)
	return slices.DeleteFunc(events, func(event string) bool { return !gridFile.MatchString(event) })
}
