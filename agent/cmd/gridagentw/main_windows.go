// Command gridagentw starts the gridagent.exe in its own folder without a console window, and exits. The Start menu entry and
// the session helper use it. Build it with -ldflags -H=windowsgui.
package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/windows"
)

func main() {
	if err := start(); err != nil {
		text := windows.StringToUTF16Ptr
		_, _ = windows.MessageBox(0, text(err.Error()), text("Idle grid"), windows.MB_ICONERROR) // There is no other output.
		os.Exit(1)
	}
}

func start() error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	agent := exec.Command(filepath.Join(filepath.Dir(self), "gridagent.exe"), os.Args[1:]...)
	agent.SysProcAttr = &syscall.SysProcAttr{CreationFlags: windows.DETACHED_PROCESS}
	return agent.Start()
}
