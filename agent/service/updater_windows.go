package service

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"unsafe"

	"golang.org/x/sys/windows"

	"idlegrid/agent/internal/updater"
	"idlegrid/jobs"
)

func mayPin() error {
	if err := privileged(); err != nil {
		return err
	}
	folder, err := updater.PackageFolder()
	if err == nil {
		err = checkProgram(packagedUpdater(folder), trust.checkReadOnly)
	}
	if err != nil {
		return fmt.Errorf("the updater would run as SYSTEM: %w", err)
	}
	return nil
}

func packagedUpdater(folder updater.Folder) string {
	return filepath.Join(filepath.Dir(string(folder)), updater.Program)
}

func makeUpdaterFolder(folder updater.Folder) error {
	descriptor, err := windows.SecurityDescriptorFromString("O:BA" + readOnlyForUsers)
	if err != nil {
		return err
	}
	attributes := &windows.SecurityAttributes{SecurityDescriptor: descriptor}
	attributes.Length = uint32(unsafe.Sizeof(*attributes))
	return jobs.Ignore(windows.CreateDirectory(windows.StringToUTF16Ptr(string(folder)), attributes), windows.ERROR_ALREADY_EXISTS)
}

func enableUpdater(ctx context.Context, folder updater.Folder) error {
	program, err := copyUpdater(folder)
	if err != nil {
		return err
	}
	return updaterTask(program).create(ctx)
}

func disableUpdater(ctx context.Context) error {
	_, err := deleteTask(ctx, updaterTaskName)
	return err
}

// copyUpdater copies the MSI's updater into the folder, and returns the copy's path. The task runs the copy, so the MSI's file is
// never in use, and an installation that a power cut interrupts cannot remove the updater.
func copyUpdater(folder updater.Folder) (string, error) {
	data, err := os.ReadFile(packagedUpdater(folder))
	if err != nil {
		return "", err
	}
	program := filepath.Join(string(folder), updater.Program)
	temp, err := os.Create(program + ".tmp")
	if err != nil {
		return "", err
	}
	_, err = temp.Write(data)
	if err := errors.Join(err, temp.Sync(), temp.Close()); err != nil {
		return "", err
	}
	if os.Rename(temp.Name(), program) == nil {
		return program, nil
	}
	// A running program cannot be replaced, but it can be renamed.
	if err := os.Rename(program, program+".old"); err != nil {
		return "", err
	}
	if err := os.Rename(temp.Name(), program); err != nil {
		return "", errors.Join(err, os.Rename(program+".old", program))
	}
	return program, nil
}

// refreshUpdater is Install's part. It renews the copy, so that a release can also fix the updater. It keeps an existing task, which
// may be running this installation.
func refreshUpdater(ctx context.Context, to io.Writer) (err error) {
	installation, found := updater.Locate()
	if !found {
		return nil
	}
	defer func() {
		if err != nil {
			err = jobs.WithHint(fmt.Errorf("renew the updater: %w", err), "correct the fault, or first run: gridagent join --upgrade-key none")
		}
	}()
	if keys, err := installation.Folder.Keys(); err != nil || len(keys) == 0 {
		return err
	}
	if err := errors.Join(mayPin(), installation.Folder.CheckProtected()); err != nil {
		return err
	}
	program, err := copyUpdater(installation.Folder)
	if err != nil {
		return err
	}
	say(to, "updater, run as SYSTEM by the task %s: %s", updaterTaskName, program)
	if exists, err := hasTask(updaterTaskName); err != nil || exists {
		return err
	}
	return updaterTask(program).create(ctx)
}

// removeUpdater is Uninstall's part. A failure is only a warning, because the package must stay removable.
func removeUpdater(ctx context.Context, to io.Writer) {
	folder, err := updater.PackageFolder()
	if err == nil {
		err = os.RemoveAll(string(folder))
	}
	if err = errors.Join(err, disableUpdater(ctx)); err != nil {
		say(to, "warning: delete the task %s and the folder %s by hand: %v", updaterTaskName, folder, err)
	}
}
