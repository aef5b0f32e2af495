package session

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"syscall"
	"time"

	"golang.org/x/sys/windows"

	"idlegrid/jobs/await"
	"idlegrid/jobs/backoff"
)

const (
	// supervisedVariable marks the child of Supervise.
	supervisedVariable = "IDLEGRID_SUPERVISED"
	// metricShuttingDown is SM_SHUTTINGDOWN.
	metricShuttingDown = 0x2000
)

var (
	freeConsole   = windows.NewLazySystemDLL("kernel32.dll").NewProc("FreeConsole")
	systemMetrics = windows.NewLazySystemDLL("user32.dll").NewProc("GetSystemMetrics")
)

// Supervise repeats this process's command line in a child, in which it calls helper, and restarts the child whenever it
// ends. Windows starts the helper only once per login, and the service has no right to start programs in a session.
func Supervise(ctx context.Context, log *slog.Logger, helper func() error) error {
	if os.Getenv(supervisedVariable) != "" {
		return helper()
	}
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find this program: %w", err)
	}
	_, _, _ = freeConsole.Call() // closes the console window; fails only if there is none
	retry := backoff.Doubling{First: firstRetry, Max: lastRetry}
	for delay := retry.First; ; delay = retry.Next(delay) {
		started := time.Now()
		// A program that starts during logoff shows an error dialog.
		if ending, _, _ := systemMetrics.Call(metricShuttingDown); ending == 0 {
			child := exec.CommandContext(ctx, self, os.Args[1:]...)
			child.Env = append(os.Environ(), supervisedVariable+"=1")
			child.SysProcAttr = &syscall.SysProcAttr{CreationFlags: windows.DETACHED_PROCESS}
			err := child.Run()
			log.Warn("the session helper ended", "error", err)
		}
		if time.Since(started) > lasting {
			delay = retry.First
		}
		if !await.Sleep(ctx, delay) {
			return nil
		}
	}
}
