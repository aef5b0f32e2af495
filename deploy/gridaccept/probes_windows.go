package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"
	"unsafe"

	win "golang.org/x/sys/windows"
)

var systemProbes = map[string]func(prober){
	"batch":   prober.batchFiles,
	"desktop": prober.desktop,
	"paths": func(p prober) {
		// Go's runtime lifts the limit on paths for its own process, whatever the PC's setting. Other programs have the limit.
		const isLongPathAwareProcess = 0x80
		win.RtlGetCurrentPeb().BitField &^= isLongPathAwareProcess
		p.pathLengths()
	},
}

// batchFiles starts one batch file in several ways. It also lists the folders above it, because cmd.exe may need that.
func (p prober) batchFiles() {
	const marker = "the-batch-file-ran"
	dir, err := os.Getwd()
	if err == nil {
		err = os.WriteFile("run.bat", []byte("@echo "+marker+"\r\n"), 0o600)
	}
	if err != nil {
		p.report(err, "write a batch file")
		return
	}
	file := filepath.Join(dir, "run.bat")
	withoutDrive := strings.TrimPrefix(file, filepath.VolumeName(file))
	for _, variant := range []struct{ name, arguments, input string }{
		{name: "cmd.exe without a batch file", arguments: "/c echo " + marker},
		{name: "run.bat", arguments: "/c run.bat"},
		{name: `.\run.bat`, arguments: `/c .\run.bat`},
		{name: `call .\run.bat`, arguments: `/c call .\run.bat`},
		{name: "the full path", arguments: `/s /c ""` + file + `""`},
		{name: "call with the full path", arguments: `/c call "` + file + `"`},
		{name: "call without the drive", arguments: `/c call "` + withoutDrive + `"`},
		{name: "commands on standard input", arguments: "/q", input: "echo " + marker + "\r\nexit\r\n"},
	} {
		out, err := runShell(variant.arguments, variant.input)
		if err == nil && !strings.Contains(out, marker) {
			err = errors.New("exit status 0 without the expected output")
		}
		if err != nil {
			err = withLastLine(err, out)
		}
		p.report(err, "%s", variant.name)
	}
	// cmd.exe gives no error code, so these calls supply one. A denial is normal in the sandbox.
	parent, root := filepath.Dir(dir), filepath.VolumeName(dir)+`\`
	for _, folder := range [][2]string{{"the parent folder", parent}, {"the drive's root", root}} {
		_, listErr := os.ReadDir(folder[1])
		_, attributesErr := win.GetFileAttributes(win.StringToUTF16Ptr(folder[1]))
		p.report(nil, "%s: listing %s, attributes %s", folder[0], access(listErr), access(attributesErr))
	}
}

func access(err error) string {
	if err == nil {
		return "allowed"
	}
	if code, ok := errors.AsType[syscall.Errno](err); ok {
		return fmt.Sprintf("refused (error %d)", uint32(code))
	}
	return err.Error()
}

// runShell runs cmd.exe, and returns both of its output streams.
func runShell(arguments, input string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, os.Getenv("ComSpec")) //nolint:gosec // The sandbox sets the variable.
	cmd.SysProcAttr = &syscall.SysProcAttr{CmdLine: "cmd.exe /d " + arguments}
	cmd.Stdin = strings.NewReader(input) // Otherwise Go opens the null device, which the sandbox denies.
	cmd.WaitDelay = time.Second
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// desktop tries what libraries such as ctypes and Tk need. Nothing else in a probe loads user32.dll.
func (p prober) desktop() {
	runtime.LockOSThread() // A desktop and a window belong to a thread.
	defer runtime.UnlockOSThread()
	level, err := integrityLevel()
	p.report(err, "integrity level %s", level)
	user32 := win.NewLazySystemDLL("user32.dll")
	err = user32.Load()
	if p.report(err, "load user32.dll"); err != nil {
		return
	}
	for _, object := range [][2]string{{"window station", "GetProcessWindowStation"}, {"desktop", "GetThreadDesktop"}} {
		name, err := userObjectName(user32, object[1])
		p.report(err, "%s %q", object[0], name)
	}
	class := win.StringToUTF16Ptr("STATIC")
	//nolint:gosec // a system call
	window, _, err := user32.NewProc("CreateWindowExW").Call(0, uintptr(unsafe.Pointer(class)), 0, 0, 0, 0, 1, 1, 0, 0, 0, 0)
	if window != 0 { // It ends with this process.
		err = nil
	}
	p.report(err, "create a hidden window")
}

// userObjectName returns the name of the object that a function of user32 returns for this thread.
func userObjectName(user32 *win.LazyDLL, function string) (string, error) {
	object, _, err := user32.NewProc(function).Call(uintptr(win.GetCurrentThreadId())) // GetProcessWindowStation ignores it.
	if object == 0 {
		return "", err
	}
	const nameIndex = 2 // UOI_NAME
	var name [win.MAX_PATH]uint16
	//nolint:gosec // a system call
	ok, _, err := user32.NewProc("GetUserObjectInformationW").Call(object, nameIndex, uintptr(unsafe.Pointer(&name)), unsafe.Sizeof(name), 0)
	if ok == 0 {
		return "", err
	}
	return win.UTF16ToString(name[:]), nil
}

// integrityLevel returns the SID of this process's level. That of an AppContainer is S-1-16-4096, which means low.
func integrityLevel() (string, error) {
	var label struct {
		win.Tokenmandatorylabel
		_ [64]byte // for the SID
	}
	buffer, size := (*byte)(unsafe.Pointer(&label)), uint32(unsafe.Sizeof(label)) //nolint:gosec // a system call
	if err := win.GetTokenInformation(win.GetCurrentProcessToken(), win.TokenIntegrityLevel, buffer, size, &size); err != nil {
		return "unknown", err
	}
	return label.Label.Sid.String(), nil
}
