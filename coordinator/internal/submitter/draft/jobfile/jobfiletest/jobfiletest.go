// Package jobfiletest loads jobs for tests, without the other files of their folders.
package jobfiletest

import (
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/draft/offer"
)

// Read loads the text of a job.yaml in a folder.
func Read(text, dir string, allow ...string) (*jobfile.Spec, error) {
	document, err := jobfile.Read(strings.NewReader(text), "job.yaml", dir)
	if err != nil {
		return nil, err
	}
	loader, err := document.Load(jobfile.Options{Allow: allow})
	if err != nil {
		return nil, err
	}
	defer loader.Close()
	return loader.Finish(offer.Choice{})
}

// Module returns a valid WebAssembly program, with a label that makes it differ from others.
func Module(label string) string {
	return "\x00asm\x01\x00\x00\x00\x01\x04\x01\x60\x00\x00\x03\x02\x01\x00\x05\x03\x01\x00\x01" +
		"\x07\x13\x02\x06_start\x00\x00\x06memory\x02\x00\x0a\x04\x01\x02\x00\x0b" + string([]byte{0, byte(len(label) + 2), 0}) + label + "."
}
