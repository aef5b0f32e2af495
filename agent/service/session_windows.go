package service

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"unsafe"

	"github.com/shirou/gopsutil/v3/process"
	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/registry"
)

// runKey lists the programs that start at every login.
const runKey = `SOFTWARE\Microsoft\Windows\CurrentVersion\Run`

// windowlessHelper returns the helper's command. It uses gridagentw.exe, which opens no console, if that is installed.
func (s Service) windowlessHelper() []string {
	command := s.helperCommand()
	windowless := strings.TrimSuffix(s.Program, ".exe") + "w.exe"
	if _, err := os.Stat(windowless); err == nil {
		command[0] = windowless
	}
	return command
}

// installHelper starts the helper at every login, and if possible in the sessions that are already open.
func (s Service) installHelper(ctx context.Context, to io.Writer) error {
	key, _, err := registry.CreateKey(registry.LOCAL_MACHINE, runKey, registry.SET_VALUE)
	if err != nil {
		return err
	}
	command := s.windowlessHelper()
	line := windows.ComposeCommandLine(command)
	if err := errors.Join(key.SetStringValue(s.helperName(), line), key.Close()); err != nil {
		return err
	}
	say(to, "session helper, started at every login: %s", line)
	if err := s.startHelpers(ctx, command); err != nil {
		say(to, "users who are logged in without a helper count as present until their next login (cannot start it now: %v)", err)
	}
	return nil
}

// removeHelper deletes the helper's registry entry and ends the running helpers, which keep the program file locked.
func (s Service) removeHelper(ctx context.Context, to io.Writer) error {
	key, _, err := registry.CreateKey(registry.LOCAL_MACHINE, runKey, registry.QUERY_VALUE|registry.SET_VALUE)
	if err != nil {
		return err
	}
	defer key.Close()
	line, _, err := key.GetStringValue(s.helperName())
	if errors.Is(err, registry.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	if err := s.endHelpers(ctx, line); err != nil {
		say(to, "warning: a session helper may run until its user logs off: %v", err)
	}
	return key.DeleteValue(s.helperName())
}

func (s Service) endHelpers(ctx context.Context, line string) error {
	command, err := windows.DecomposeCommandLine(line)
	if err != nil || len(command) == 0 {
		return err
	}
	helpers, err := s.runningHelpers(ctx, command[0])
	for _, pid := range helpers {
		err = errors.Join(err, terminate(pid))
	}
	return err
}

func terminate(pid uint32) error {
	handle, err := windows.OpenProcess(windows.PROCESS_TERMINATE|windows.SYNCHRONIZE, false, pid)
	if err != nil {
		return err
	}
	defer windows.CloseHandle(handle)
	if err := windows.TerminateProcess(handle, 1); err != nil {
		return err
	}
	_, err = windows.WaitForSingleObject(handle, uint32(stopWithin.Milliseconds()))
	return err
}

// runningHelpers returns the processes that run program as a helper. Those that cannot be inspected are left out.
func (s Service) runningHelpers(ctx context.Context, program string) (helpers []uint32, err error) {
	launched := filepath.Join(filepath.Dir(program), s.Name+".exe") // by gridagentw.exe
	pids, err := process.PidsWithContext(ctx)
	for _, pid := range pids {
		p := process.Process{Pid: pid}
		if path, err := p.ExeWithContext(ctx); err != nil || !strings.EqualFold(path, program) && !strings.EqualFold(path, launched) {
			continue
		}
		if line, err := p.CmdlineWithContext(ctx); err == nil && strings.Contains(line, " "+s.Helper) {
			helpers = append(helpers, uint32(pid))
		}
	}
	return helpers, err
}

// startHelpers starts the helper in each open session that has none. Only SYSTEM, as which installers run, may do that.
func (s Service) startHelpers(ctx context.Context, command []string) error {
	helpers, err := s.runningHelpers(ctx, command[0])
	if err != nil {
		return err
	}
	skip := map[uint32]bool{0: true} // the session of services
	for _, pid := range helpers {
		var session uint32
		if windows.ProcessIdToSessionId(pid, &session) == nil {
			skip[session] = true
		}
	}
	var first *windows.WTS_SESSION_INFO
	var n uint32
	if err := windows.WTSEnumerateSessions(0, 0, 1, &first, &n); err != nil {
		return err
	}
	defer windows.WTSFreeMemory(uintptr(unsafe.Pointer(first)))
	for _, session := range unsafe.Slice(first, n) {
		if !skip[session.SessionID] && (session.State == windows.WTSActive || session.State == windows.WTSDisconnected) {
			err = errors.Join(err, startInSession(session.SessionID, command))
		}
	}
	return err
}

// startInSession starts a command on a session's desktop, as its user.
func startInSession(session uint32, command []string) error {
	var token windows.Token
	if err := windows.WTSQueryUserToken(session, &token); err != nil {
		return err
	}
	defer token.Close()
	var environment *uint16
	if err := windows.CreateEnvironmentBlock(&environment, token, false); err != nil {
		return err
	}
	defer windows.DestroyEnvironmentBlock(environment)
	text := windows.StringToUTF16Ptr // validate has refused NULs
	startup := windows.StartupInfo{Desktop: text(`winsta0\default`)}
	startup.Cb = uint32(unsafe.Sizeof(startup))
	var started windows.ProcessInformation
	err := windows.CreateProcessAsUser(token, text(command[0]), text(windows.ComposeCommandLine(command)), nil, nil, false,
		windows.CREATE_UNICODE_ENVIRONMENT|windows.DETACHED_PROCESS, environment, text(filepath.Dir(command[0])), &startup, &started)
	if err != nil {
		return err
	}
	return errors.Join(windows.CloseHandle(started.Thread), windows.CloseHandle(started.Process))
}
