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
