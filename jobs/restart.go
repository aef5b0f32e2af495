package jobs

import "bytes"

const restartPrefix = "[idlegrid restart_files: "

// RestartLine formats a one-line message about a unit's restart files for its standard error. Only more such lines, an EffectsLine
// and an OmissionLine follow it.
func RestartLine(message string) string { return restartPrefix + message + "]\n" }

// RestartMessagesIn returns the message of each RestartLine in a unit's standard error. They are untrusted text.
func RestartMessagesIn(stderr []byte) (messages []string) {
	for line := range bytes.Lines(stderr) {
		text, closed := bytes.CutSuffix(line, []byte("]\n"))
		if message, found := bytes.CutPrefix(text, []byte(restartPrefix)); found && closed {
			messages = append(messages, string(message))
		}
	}
	return messages
}

// ReplacedRun is the message of a copy that has finished before a run which had no known problem.
const ReplacedRun = "a copy on another PC finished first, and replaced a run that had come further"

// CopyLine formats a one-line message about a copy for its standard error. It comes before any RestartLine.
func CopyLine(message string) string { return "[idlegrid copy: " + message + "]\n" }
