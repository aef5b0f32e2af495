package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"idlegrid/jobs/textfile"
)

// Exit codes of msiexec.
const (
	msiBusy           = 1618
	msiRebootRequired = 3010
)

// runInstallerCommands runs commands until one fails. It does not cancel them on Ctrl-C, which would leave half an installation.
func (t *trial) runInstallerCommands(commands [][]string) error {
	defer t.ignoreInterrupts()()
	for _, command := range commands {
		err := t.runAll(command)
		// Stop waiting for another installation while there is still time for this one.
		for exitCode(err) == msiBusy && time.Until(t.deadline) > defaultTimeout {
			time.Sleep(10 * time.Second)
			err = t.runAll(command)
		}
		if err != nil && exitCode(err) != msiRebootRequired {
			return err
		}
	}
	return nil
}

func exitCode(err error) int {
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return exit.ExitCode()
	}
	return 0
}

// runInstaller installs a package whose agent listens only on loopback.
func (t *trial) runInstaller(file, token string, features ...string) error {
	t.installed = file
	if err := os.MkdirAll(filepath.Dir(t.system.state), 0o755); err != nil { //nolint:gosec // The service must pass through it.
		return err
	}
	if err := os.MkdirAll(t.system.state, 0o700); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(t.system.state, "flags.yaml"), []byte("listen: 127.0.0.1:0\n"), 0o600); err != nil {
		return err
	}
	return t.runInstallerCommands(t.system.install(file, token, features...))
}

func (t *trial) install(file, class string, features ...string) error {
	token, err := t.newToken("--class", class)
	if err != nil {
		return err
	}
	if err := t.runInstaller(file, token, features...); err != nil {
		return err
	}
	return t.awaitVersion(file)
}

// awaitVersion waits until the service answers, and runs the program of a package.
func (t *trial) awaitVersion(file string) error {
	return t.await(func() error { return t.expect(" "+versionOf(file), t.system.agent, "status") })
}

// readLog returns the text of a log file, or the reason why it cannot be read.
func (t *trial) readLog(file string) string {
	if !filepath.IsAbs(file) {
		file = filepath.Join(t.dir, file)
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return err.Error()
	}
	return strings.ToValidUTF8(string(textfile.Decode(text)), "\ufffd") // msiexec may write UTF-16, or a code page.
}

// recordLogs adds the ends of the log files to the transcript.
func (t *trial) recordLogs() {
	for _, file := range t.system.logs {
		text := t.readLog(file)
		fmt.Fprintf(&t.transcript, "-- %s\n%s", file, plainLines(text[max(0, len(text)-30_000):]))
	}
}

// countInOutput counts a message in this step's transcript and in the log files, which may have lines of earlier runs.
func (t *trial) countInOutput(message string) int {
	n := strings.Count(t.transcript.String(), message)
	for _, file := range t.system.logs {
		n += strings.Count(t.readLog(file), message)
	}
	return n
}

// removeAndPurge leaves the PC without an agent. If the service cannot be removed, it keeps the service's files.
func (t *trial) removeAndPurge() error {
	if t.installed == "" {
		return fmt.Errorf("%w: an installation", errMissing)
	}
	if _, err := os.Lstat(t.system.agent); errors.Is(err, fs.ErrNotExist) && !t.hasService() {
		if err := t.purge(); err != nil {
			return err
		}
		return fmt.Errorf("%w: an installed service", errMissing)
	}
	gone, err := t.removeOrForce()
	if !gone {
		return err
	}
	_, keyErr := os.Stat(filepath.Join(t.system.state, "key.pem")) // Removal must keep the identity.
	return errors.Join(err, keyErr, t.purge())
}

// removeOrForce removes the agent. If that fails, it returns the error, but tries again by force, so that later steps can install.
func (t *trial) removeOrForce() (gone bool, err error) {
	remove := t.system.remove(t.installed)
	if err = t.runInstallerCommands(remove); err == nil {
		err = t.awaitRemoval()
	}
	if err == nil {
		return true, nil
	}
	for _, command := range slices.Concat(t.system.dropService, remove) {
		_ = t.runInstallerCommands([][]string{command}) // It fails if its part is already gone. The transcript shows any error.
	}
	if t.awaitRemoval() != nil {
		return false, fmt.Errorf("%w; the agent is still installed: run %s, and delete %s", err, strings.Join(remove[0], " "), t.system.state)
	}
	return true, fmt.Errorf("%w; a second attempt removed the agent", err)
}

func (t *trial) awaitRemoval() error {
	return t.await(func() error { // Windows may delete a service later.
		if _, err := os.Lstat(t.system.agent); !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%s was left behind", t.system.agent)
		}
		if t.hasService() {
			return errors.New("the service was left behind")
		}
		return nil
	})
}

// purge deletes the rest of an installation, including the state folder.
func (t *trial) purge() error {
	t.installed = "" // An agent that appears from now on is not this test's.
	err := t.runInstallerCommands(t.system.purge)
	return errors.Join(err, t.await(func() error { return os.RemoveAll(t.system.state) })) // A virus scanner may hold a file open.
}
