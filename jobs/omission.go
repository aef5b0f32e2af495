package jobs

import "bytes"

// omissionPrefix starts the line that an agent appends to a unit's standard error when the result lacks files.
const omissionPrefix = "[idlegrid: "

// KilledProcesses starts the last part of an OmissionLine's message if background processes of the unit had to be killed. The names of
// their programs follow it. The parts of a message are separated by a semicolon and a space.
const KilledProcesses = "background processes were killed: "

// OmissionLine formats a one-line message about files that are missing from a unit's result, for the end of its standard error.
// A result has no field for it, because released clients refuse fields that they do not know.
func OmissionLine(message string) string { return omissionPrefix + message + "]\n" }

// OmissionIn returns the message of the OmissionLine with which a unit's standard error ends, or "". It is untrusted text.
func OmissionIn(stderr []byte) string {
	text, closed := bytes.CutSuffix(stderr, []byte("]\n"))
	message, found := bytes.CutPrefix(text[bytes.LastIndexByte(text, '\n')+1:], []byte(omissionPrefix))
	if !closed || !found {
		return ""
	}
	return string(message)
}
