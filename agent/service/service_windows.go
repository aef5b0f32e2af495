package service

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/registry"
	"golang.org/x/sys/windows/svc"
	"golang.org/x/sys/windows/svc/eventlog"
	"golang.org/x/sys/windows/svc/mgr"

	"idlegrid/jobs"
	"idlegrid/jobs/await"
)

const (
	// forgetFailures is after how many seconds without a failure the first recovery action counts again.
	forgetFailures = 24 * 60 * 60
	// look is how often a service that starts or stops is looked at.
	look = 100 * time.Millisecond
	// startWithin bounds the wait for a service to run: as long as the service manager waits for a sign of life.
	startWithin = 30 * time.Second
)

func (s Service) definition() ([]file, error) {
	s, err := s.resolve()
	if err != nil {
		return nil, err
	}
	return []file{{text: s.settings()}}, nil
}

// resolve validates the service, and completes its firewall scope from the last installation.
func (s Service) resolve() (Service, error) {
	installed, err := s.installedFirewall()
	if err != nil {
		return s, fmt.Errorf("read the installed firewall scope: %w", err)
	}
	if s.Firewall, err = s.Firewall.resolve(installed); err != nil {
		return s, err
	}
	return s, s.validate()
}

// registryKey is the service's key below HKEY_LOCAL_MACHINE. Windows deletes it with the service.
func (s Service) registryKey() string { return `SYSTEM\CurrentControlSet\Services\` + s.Name }

// Check returns why the service cannot be installed here, by this caller.
func (s Service) Check() error {
	if err := privileged(); err != nil {
		return err
	}
	if err := checkProgram(s.Program, trust.checkFile); err != nil || s.Helper == "" {
		return err
	}
	return checkProgram(s.windowlessHelper()[0], trust.checkFile)
}

// privileged returns an error if the caller may not change services.
func privileged() error {
	m, err := connect()
	if err != nil {
		return err
	}
	return m.Disconnect()
}

// Log returns the path of the service's log.
func (s Service) Log() string { return s.logPath() }

func connect() (*mgr.Mgr, error) {
	m, err := mgr.Connect()
	if errors.Is(err, windows.ERROR_ACCESS_DENIED) {
		return nil, notPrivileged("run it as administrator")
	}
	if err != nil {
		return nil, fmt.Errorf("service manager: %w", err)
	}
	return m, nil
}

// with calls do with the service's handle.
func (s Service) with(do func(*mgr.Service) error) error {
	m, err := connect()
	if err != nil {
		return err
	}
	h, err := m.OpenService(s.Name)
	switch {
	case errors.Is(err, windows.ERROR_SERVICE_DOES_NOT_EXIST):
		err = s.notInstalled()
	case err == nil:
		err = errors.Join(do(h), h.Close())
	}
	return errors.Join(err, m.Disconnect())
}

// Install makes the service, gives its account the state folder, has it started with the system from now on, and starts
// it. Its helper starts with each session from the next login on. One that is installed already is replaced and restarted.
func (s Service) Install(ctx context.Context, to io.Writer) error {
	s, err := s.resolve()
	if err != nil {
		return err
	}
	if err := s.AdoptState(); err != nil { // before there is a service that could start in a user's folder
		return err
	}
	if err := s.create(ctx); err != nil {
		return err
	}
	say(to, "service %s, as %s", s.Name, s.virtualAccount())
	if s.Works {
		say(to, "access to %s: users can only read", filepath.Dir(s.State))
	}
	say(to, "access to %s: the system, administrators and the service", s.State)
	if s.Helper != "" {
		if err := s.installHelper(ctx, to); err != nil {
			return fmt.Errorf("install the session helper: %w", err)
		}
	}
	if err := s.storeFirewall(); err != nil {
		return fmt.Errorf("store the firewall scope: %w", err)
	}
	s.openFirewall(ctx, to)
	err = s.with(func(h *mgr.Service) error {
		s.tune(h, to)
		return s.start(ctx, h)
	})
	if err != nil {
		return err
	}
	say(to, "started; it starts with the system from now on; its log: %s", s.logPath())
	if s.Works { // Last, so that a failed upgrade keeps the updater of the version that Windows Installer restores.
		return refreshUpdater(ctx, to)
	}
	return nil
}

// create makes the service, or stops it and gives it its new settings.
func (s Service) create(ctx context.Context) error {
	m, err := connect()
	if err != nil {
		return err
	}
	command := s.command(ServeVerb)
	c := mgr.Config{
		ServiceType: windows.SERVICE_WIN32_OWN_PROCESS, StartType: mgr.StartAutomatic, ErrorControl: mgr.ErrorNormal,
		DisplayName: s.Display, Description: s.Description, ServiceStartName: s.virtualAccount(),
	}
	h, err := m.OpenService(s.Name)
	switch {
	case errors.Is(err, windows.ERROR_SERVICE_DOES_NOT_EXIST):
		h, err = m.CreateService(s.Name, s.Program, c, command[1:]...)
	case err == nil:
		if err = s.stop(ctx, h); err == nil {
			err = s.setCommand(h)
		}
	}
	if h != nil {
		err = errors.Join(err, h.Close())
	}
	if err := errors.Join(err, m.Disconnect()); err != nil {
		return fmt.Errorf("make service %s: %w", s.Name, err)
	}
	return nil
}

// setCommand gives a service another command line, and has it start with the system.
func (s Service) setCommand(h *mgr.Service) error {
	if s.KeepArgs {
		command, err := s.readCommand()
		if err != nil {
			return fmt.Errorf("read the installed flags: %w", err)
		}
		s.Args = command[min(len(command), len(Service{}.command(ServeVerb))):]
	}
	line, err := windows.UTF16PtrFromString(windows.ComposeCommandLine(s.command(ServeVerb)))
	if err != nil {
		return err
	}
	return windows.ChangeServiceConfig(h.Handle, windows.SERVICE_NO_CHANGE, mgr.StartAutomatic, windows.SERVICE_NO_CHANGE, line,
		nil, nil, nil, nil, nil, nil)
}

// installedCommand returns the service's command line, or nil.
func (s Service) installedCommand() []string {
	command, err := s.readCommand()
	if err != nil {
		return nil
	}
	return command
}

func (s Service) readCommand() ([]string, error) {
	key, err := registry.OpenKey(registry.LOCAL_MACHINE, s.registryKey(), registry.QUERY_VALUE)
	if err != nil {
		return nil, err
	}
	defer key.Close()
	line, _, err := key.GetStringValue("ImagePath")
	if err != nil {
		return nil, err
	}
	return windows.DecomposeCommandLine(line)
}

// KeepOwner has nothing to do: who may see a folder of Windows may see what is made in it.
func KeepOwner(*os.Root) error { return nil }

// MayRun has nothing to refuse, for the same reason.
func MayRun(string) error { return nil }

// tune sets what a service can do without, and tells what this system does not take.
func (s Service) tune(h *mgr.Service, to io.Writer) {
	restart := mgr.RecoveryAction{Type: mgr.ServiceRestart, Delay: restartAfter}
	preshutdown := struct{ timeout uint32 }{uint32(stopWithin.Milliseconds())}
	delayed := struct{ delayed uint32 }{1}
	for _, one := range []struct {
		what string
		err  error
	}{
		{"restart after a crash", h.SetRecoveryActions([]mgr.RecoveryAction{restart, restart, restart}, forgetFailures)},
		{"restart after an error", h.SetRecoveryActionsOnNonCrashFailures(true)},
		{"delayed start", windows.ChangeServiceConfig2(h.Handle, windows.SERVICE_CONFIG_DELAYED_AUTO_START_INFO, (*byte)(unsafe.Pointer(&delayed)))},
		{"the shutdown timeout", windows.ChangeServiceConfig2(h.Handle, windows.SERVICE_CONFIG_PRESHUTDOWN_INFO, (*byte)(unsafe.Pointer(&preshutdown)))},
		{"event log", s.registerLog()},
	} {
		if one.err != nil {
			say(to, "warning: cannot configure %s: %v", one.what, one.err)
		}
	}
}

// registerLog has the event log know the service's messages. It may have them already.
func (s Service) registerLog() error {
	key, err := registry.OpenKey(registry.LOCAL_MACHINE, `SYSTEM\CurrentControlSet\Services\EventLog\Application\`+s.Name, registry.QUERY_VALUE)
	if err == nil {
		return key.Close()
	}
	return eventlog.InstallAsEventCreate(s.Name, eventlog.Error|eventlog.Warning|eventlog.Info)
}

// Uninstall stops the service and removes everything that Install, PrepareSandbox and PinReleaseKeys made. The state folder stays, as it is.
func (s Service) Uninstall(ctx context.Context, to io.Writer) error {
	err := s.with(func(h *mgr.Service) error {
		if err := s.stop(ctx, h); err != nil {
			return err
		}
		say(to, "stopped")
		return h.Delete()
	})
	if s.Works && (err == nil || jobs.KindOf(err) == jobs.NotFound) { // The tasks outlast a service that was deleted by hand.
		undoPreparedSandbox(ctx, to)
		removeUpdater(ctx, to)
	}
	if err != nil {
		return err
	}
	if s.Helper != "" {
		if err := s.removeHelper(ctx, to); err != nil {
			return fmt.Errorf("remove the session helper: %w", err)
		}
	}
	s.closeFirewall(ctx, to)
	if err := eventlog.Remove(s.Name); err != nil && !errors.Is(err, registry.ErrNotExist) {
		return fmt.Errorf("event log: %w", err)
	}
	say(to, "removed service %s", s.Name)
	say(to, "kept the state folder")
	return nil
}

// Start starts the service.
func (s Service) Start(ctx context.Context) error {
	return s.with(func(h *mgr.Service) error { return s.start(ctx, h) })
}

// Stop stops the service until the system starts again.
func (s Service) Stop(ctx context.Context) error {
	return s.with(func(h *mgr.Service) error { return s.stop(ctx, h) })
}

func (s Service) start(ctx context.Context, h *mgr.Service) error {
	if err := h.Start(); err != nil && !errors.Is(err, windows.ERROR_SERVICE_ALREADY_RUNNING) {
		return s.startError(err)
	}
	return s.await(ctx, h, svc.Running, startWithin)
}

func (s Service) stop(ctx context.Context, h *mgr.Service) error {
	if _, err := h.Control(svc.Stop); err != nil && !errors.Is(err, windows.ERROR_SERVICE_NOT_ACTIVE) {
		return fmt.Errorf("stop %s: %w", s.Name, err)
	}
	return s.await(ctx, h, svc.Stopped, stopWithin)
}

// await waits until the service is in a state. One that ended instead of running is an error.
func (s Service) await(ctx context.Context, h *mgr.Service, want svc.State, within time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	tick := time.Tick(look)
	for {
		now, err := h.Query()
		switch {
		case err != nil:
			return err
		case now.State == want:
			return nil
		case now.State == svc.Stopped:
			return jobs.WithHint(jobs.Errorf(jobs.Unavailable, "%s ended (exit code %d)", s.Name, now.Win32ExitCode), "its log says why: %s", s.logPath())
		}
		if !await.Next(ctx, tick) {
			return jobs.WithHint(jobs.Errorf(jobs.Unavailable, "%s is still in state %d: %w", s.Name, now.State, ctx.Err()), "its log may say why: %s", s.logPath())
		}
	}
}
