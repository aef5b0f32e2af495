package results

import (
	"bytes"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/rlibrary"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// maxRestartNotices bounds the different messages about restart files, which may name each unit's own file.
const maxRestartNotices = 3

// Notice summarizes a message in the standard error of units.
type Notice struct {
	Units     int
	FirstUnit uint64
	Message   string // of that unit; untrusted
	AllFailed bool   // none of the units is accepted
}

// Notices are the messages about some units. Package warnings describes them.
type Notices struct {
	// Omissions covers the accepted units whose results lack files that the submitter probably expects.
	Omissions Notice
	// Killed covers the units whose background processes were killed. Its Message lists their programs.
	Killed Notice
	// Replaced covers the units whose result is from a copy that replaced a long run.
	Replaced Notice
	// RestartFiles covers the units that resumed from their restart files, or could not use them.
	RestartFiles []Notice
	// MissingPrograms covers the units that called a program which their PC lacks. Each Message is a program's name.
	MissingPrograms []Notice
	// MissingRPackages is the same for the packages that R could not load.
	MissingRPackages []Notice
}

// Notices reads the messages of the accepted and failed units.
func (f *Folder) Notices() (n Notices, err error) {
	for row := range f.Rows().All() {
		if row.Status != ledger.Accepted && row.Status != ledger.Failed {
			continue
		}
		stderr, err := f.readStderr(row.Unit, maxStderr)
		if err != nil {
			return n, err
		}
		n.Add(row.Unit, row.Status, stderr)
	}
	return n, nil
}

// UnitNotices reads the messages of one unit.
func (f *Folder) UnitNotices(unit uint64, status ledger.Status) (Notices, error) {
	stderr, err := f.readStderr(unit, maxStderr)
	return NoticesOf(unit, status, stderr), err
}

// NoticesOf returns the messages of one unit.
func NoticesOf(unit uint64, status ledger.Status, stderr []byte) (n Notices) {
	n.Add(unit, status, stderr)
	return n
}

// Add adds the messages of one unit.
func (n *Notices) Add(unit uint64, status ledger.Status, stderr []byte) {
	n.AddMessages(unit, status, MessagesIn(status, stderr))
}

// Messages are one unit's contribution to Notices.
type Messages struct {
	Omission string

	killed, replaced                                string
	restartFiles, missingPrograms, missingRPackages []string
}

// MessagesIn finds the messages in a unit's standard error.
func MessagesIn(status ledger.Status, stderr []byte) Messages {
	omission, killed, _ := strings.Cut(jobs.OmissionIn(tailOf(stderr)), jobs.KilledProcesses)
	if status == ledger.Failed { // Its failure names the missing file.
		omission = ""
	}
	replaced := ""
	if bytes.Contains(tailOf(stderr), []byte(jobs.CopyLine(jobs.ReplacedRun))) {
		replaced = jobs.ReplacedRun
	}
	return Messages{
		strings.TrimSuffix(omission, "; "), killed, replaced, jobs.RestartMessagesIn(tailOf(stderr)), MissingPrograms(stderr), rlibrary.MissingIn(stderr),
	}
}

// IsEmpty reports whether there is no message.
func (m Messages) IsEmpty() bool {
	return len(m.Omission)+len(m.killed)+len(m.replaced)+len(m.restartFiles)+len(m.missingPrograms)+len(m.missingRPackages) == 0
}

// AddMessages is Add for messages that were extracted earlier.
func (n *Notices) AddMessages(number uint64, status ledger.Status, m Messages) {
	unit := Notice{Units: 1, FirstUnit: number, AllFailed: status != ledger.Accepted}
	n.Omissions.count(unit, m.Omission)
	n.Killed.count(unit, m.killed)
	n.Replaced.count(unit, m.replaced)
	n.RestartFiles = countMessages(n.RestartFiles, unit, m.restartFiles, maxRestartNotices)
	n.MissingPrograms = countMessages(n.MissingPrograms, unit, m.missingPrograms, maxMissingPrograms)
	n.MissingRPackages = countMessages(n.MissingRPackages, unit, m.missingRPackages, maxMissingPrograms)
}

// count adds a unit, unless its message is empty.
func (n *Notice) count(unit Notice, message string) {
	if message == "" {
		return
	}
	if n.Units == 0 {
		*n, n.Message = unit, message
		return
	}
	n.Units, n.AllFailed = n.Units+1, n.AllFailed && unit.AllFailed
}

// countMessages adds a unit's messages to a list of at most limit notices.
func countMessages(notices []Notice, unit Notice, messages []string, limit int) []Notice {
	for _, message := range messages {
		if i := slices.IndexFunc(notices, func(known Notice) bool { return known.Message == message }); i >= 0 {
			notices[i].count(unit, message)
		} else if len(notices) < limit {
			unit.Message = message
			notices = append(notices, unit)
		}
	}
	return notices
}
