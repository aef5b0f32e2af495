package conda

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"idlegrid/agent/executor/internal/host"
)

// ErrNoScripts reports that a package has a script, and that this machine cannot run scripts. Other packages may still install.
var ErrNoScripts = errors.New("this machine's sandbox cannot run scripts")

// A command that lacks memory or a working disk prints one of these texts, or ends with one of these statuses on Windows.
const (
	printedIOError, printedNoMemory       = "Input/output error", "Cannot allocate memory"
	statusNoMemory, statusCommitmentLimit = 0xc0000017, 0xc000012d
)

// errNotInPackages marks a missing file that the packages should have contained.
var errNotInPackages = errors.New("the packages lack a file")

// commandError is the failure of a script or of Python.
type commandError struct {
	err    error
	output []byte // its end
}

func (e *commandError) Error() string {
	return strings.TrimSpace(e.err.Error() + "\n" + string(bytes.ToValidUTF8(bytes.TrimSpace(e.output), nil)))
}

func (e *commandError) Unwrap() error { return e.err }

// printed reports whether the command's output has one of the texts. Commands run in the C locale, and this is all that they
// reveal of their failed system calls.
func (e *commandError) printed(texts ...string) bool {
	return slices.ContainsFunc(texts, func(text string) bool { return bytes.Contains(e.output, []byte(text)) })
}

func tooLarge(needed, available int64) error {
	return fmt.Errorf("%w: they need at least %d MiB, and %d MiB are available", ErrTooLarge, needed>>20, available>>20)
}

var tooLargeMessage = regexp.MustCompile(`: they need at least (\d{1,12}) MiB, and`)

// NeededBytes returns the size in the message of an ErrTooLarge, for a caller in another process. ok is false for other messages.
func NeededBytes(message string) (bytes int64, ok bool) {
	match := tooLargeMessage.FindStringSubmatch(message)
	if match == nil {
		return 0, false
	}
	mib, err := strconv.ParseInt(match[1], 10, 64)
	return mib << 20, err == nil
}

// IsOutOfSpace reports whether Install failed because the packages exceed Options.MaxBytes, or a command found the disk full.
func IsOutOfSpace(err error) bool {
	if command, ok := errors.AsType[*commandError](err); ok && command.printed(
		"No space left on device", "Disk quota exceeded", "There is not enough space on the disk") {
		return true
	}
	return errors.Is(err, ErrTooLarge)
}

// IsMachineFault reports whether Install clearly failed because of this machine, so that the same packages may install
// elsewhere. Other errors, such as a script's failure for its own reasons, may be the fault of the packages.
func IsMachineFault(err error) bool {
	if errors.Is(err, errNotInPackages) {
		return false
	}
	if host.IsBlocked(err) || errors.Is(err, ErrNoScripts) {
		return true
	}
	if command, ok := errors.AsType[*commandError](err); ok {
		if exit, ok := errors.AsType[*exec.ExitError](err); ok {
			return exit.ExitCode() == exitNotFound || host.IsBlockedStatus(uint32(exit.ExitCode())) || command.printed(
				printedIOError, printedNoMemory,
				"Application Control policy has blocked", "Device Guard policy", "blocked by group policy")
		}
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) || errors.Is(err, exec.ErrNotFound) {
		return true
	}
	return hasMachineErrno(err)
}

// isTemporary reports whether a command that failed may succeed a little later.
func isTemporary(err error) bool {
	if command, ok := errors.AsType[*commandError](err); ok && command.printed(printedIOError, printedNoMemory) {
		return true
	}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		if status := uint32(exit.ExitCode()); !exit.Exited() || status == statusNoMemory || status == statusCommitmentLimit {
			return true
		}
	}
	return errors.Is(err, context.Canceled) || IsOutOfSpace(err) || hasMachineErrno(err)
}

func hasMachineErrno(err error) bool {
	errno, ok := errors.AsType[syscall.Errno](err)
	return ok && slices.Contains(machineErrnos, errno)
}
