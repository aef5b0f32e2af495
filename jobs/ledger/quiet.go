package ledger

import (
	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

// QuietExitText is the failure text of a quiet exit: a run that ended with exit code 1 and wrote nothing to standard error. That is
// how grep, diff and test answer "no", so it fails the unit but does not suggest that the program or the PC is broken.
//
// The text is part of the protocol, because released peers refuse a new failure kind. It is never encrypted.
const QuietExitText = "exit code 1 without an error message"

// IsQuietExit reports whether a failure is marked as a quiet exit.
func IsQuietExit(f jobs.Failure) bool {
	return f == jobs.Failure{Kind: jobs.FailureExit, Text: QuietExitText}
}

// exitOneWithoutOutput is the digest of an outcome that has only the exit code 1.
var exitOneWithoutOutput = (&record.Outcome{ExitCode: 1}).Digest()

// reportsQuietExit also recognizes the quiet exits of older agents, which do not mark them, if the run had no output at all.
func reportsQuietExit(u *record.UnitReport) bool {
	return IsQuietExit(u.Failure) || u.Failure.Kind == jobs.FailureExit && u.Outcome == exitOneWithoutOutput
}
