package service

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"time"

	"idlegrid/agent/internal/local"
	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
)

const (
	daemonFolder = "/Library/LaunchDaemons"
	agentFolder  = "/Library/LaunchAgents" // of what each user's session starts

	applicationFirewall macFirewall = "/usr/libexec/ApplicationFirewall/socketfilterfw"
)

// sources are the files that the service has on this system.
func (s Service) sources() []source {
	list := []source{{s.plistPath(), s.plist}}
	if s.Helper != "" {
		path := filepath.Join(agentFolder, s.label()+"-session.plist")
		list = append(list, source{path, func() (string, error) { return s.helperFile("plist") }})
	}
	return list
}

func (s Service) plistPath() string { return filepath.Join(daemonFolder, s.label()+".plist") }

// installedCommand returns the command line in the service's property list, or nil.
func (s Service) installedCommand() []string {
	text, err := os.ReadFile(s.plistPath())
	if err != nil {
		return nil
	}
	return plistCommand(text)
}

// Log returns the path of the service's log.
func (s Service) Log() string { return s.macLog() }

// privileged returns an error if the caller may not change services here.
func privileged() error {
	if os.Geteuid() != 0 {
		return notPrivileged("run it as root: sudo …")
	}
	return nil
}

// Check returns why the service cannot be installed here, by this caller, or could not run.
func (s Service) Check() error {
	if err := privileged(); err != nil {
		return err
	}
	return errors.Join(trusted(s.Program), passable(filepath.Dir(s.State)))
}

// Install makes the service's user, writes its property list and loads it, which starts it, now and with the system. Its
// helper starts with each desktop's session from the next login on. One that is installed already is replaced and
// restarted. The state folder becomes the user's.
func (s Service) Install(ctx context.Context, to io.Writer) error {
	files, err := s.definition()
	if err != nil {
		return err
	}
	if err := s.Check(); err != nil {
		return err
	}
	if err := s.makeUser(ctx); err != nil {
		return fmt.Errorf("make the service's user: %w", err)
	}
	say(to, "user %s", s.macUser())
	if err := durable.SharedFolder(s.macLogs()); err != nil { // Every user can read the other logs there, too.
		return err
	}
	logs := Service{State: s.macLogs()}
	if err := errors.Join(logs.giveState(s.macUser()), s.giveState(s.macUser())); err != nil {
		return err
	}
	if s.Works {
		if err := s.makeSocketFolder(); err != nil {
			return err
		}
	}
	if err := write(files, to); err != nil {
		return err
	}
	if err := s.unload(ctx); err != nil {
		return err
	}
	applicationFirewall.open(ctx, s.Program, to)
	if err := s.Start(ctx); err != nil {
		return err
	}
	say(to, "started; it starts with the system from now on; its log: %s", s.Log())
	if s.Helper != "" {
		say(to, "the session helper starts at each user's next login")
	}
	return nil
}

// makeSocketFolder makes the folder of the local socket, which everybody gets through: launchd makes none.
func (s Service) makeSocketFolder() error {
	folder := Service{State: filepath.Dir(local.DefaultPath(s.State))}
	if err := durable.SharedFolder(folder.State); err != nil {
		return err
	}
	return folder.giveState(s.macUser())
}

// makeUser makes the service's user, unless it is there: a role, with the first free number of roles.
func (s Service) makeUser(ctx context.Context) error {
	if _, err := user.Lookup(s.macUser()); err == nil {
		return nil
	}
	list, err := call(ctx, "dscl", ".", "-list", "/Users", "UniqueID")
	if err != nil {
		return err
	}
	return createRoleAccount(list, func(id string) error {
		output, err := call(ctx, "sysadminctl", "-addUser", s.macUser(), "-fullName", s.Display, "-roleAccount",
			"-UID", id, "-shell", "/usr/bin/false", "-home", "/var/empty")
		if err != nil {
			return err
		}
		// sysadminctl can refuse and still exit with 0.
		if _, err := call(ctx, "dscl", ".", "-read", "/Users/"+s.macUser(), "UniqueID"); err != nil {
			return fmt.Errorf("sysadminctl did not create user %s (%.*s): %w", id, maxOutput, output, err)
		}
		return nil
	})
}

// Uninstall stops the service and removes everything that Install made, less the log. The state folder stays, root's.
func (s Service) Uninstall(ctx context.Context, to io.Writer) error {
	if err := s.installed(); err != nil {
		return err
	}
	state, err := call(ctx, "plutil", "-extract", "WorkingDirectory", "raw", s.plistPath())
	if err != nil {
		return err
	}
	if err := s.unload(ctx); err != nil {
		return err
	}
	say(to, "stopped")
	if command := s.installedCommand(); len(command) > 0 {
		applicationFirewall.close(ctx, command[0], to)
	}
	if err := s.remove(to); err != nil {
		return err
	}
	if s.Works {
		socket := local.DefaultPath(state)
		for _, path := range []string{socket, filepath.Dir(socket)} {
			if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	if _, err := user.Lookup(s.macUser()); err == nil {
		// Whoever gets the user's number next must not get its keys.
		s.State = state
		if err := s.giveState("root"); err != nil {
			return err
		}
		// It removes the entry and no more. sysadminctl would remove the home too, which is /var/empty, others' as well.
		if _, err := call(ctx, "dscl", ".", "-delete", "/Users/"+s.macUser()); err != nil {
			// macOS can refuse this even to root. The next installation reuses the account.
			say(to, "warning: cannot remove the user %s, which cannot log in: %v", s.macUser(), err)
		} else {
			say(to, "removed user %s", s.macUser())
		}
	}
	say(to, "kept %s, now owned by root, and %s", state, s.macLogs())
	return nil
}

// Start starts the service. One that ended by itself is loaded still, and cannot be loaded again.
func (s Service) Start(ctx context.Context) error {
	if err := s.installed(); err != nil {
		return err
	}
	how := []string{"bootstrap", "system", s.plistPath()}
	if _, err := call(ctx, "launchctl", "print", "system/"+s.label()); err == nil {
		how = []string{"kickstart", "system/" + s.label()}
	}
	if _, err := call(ctx, "launchctl", how...); err != nil {
		return jobs.WithHint(err, "its log may say why: %s", s.Log())
	}
	return nil
}

// Stop stops the service until the system starts again.
func (s Service) Stop(ctx context.Context) error {
	if err := s.installed(); err != nil {
		return err
	}
	return s.unload(ctx)
}

// installed returns an error if there is no such service, or the caller may not change it.
func (s Service) installed() error {
	if err := privileged(); err != nil {
		return err
	}
	if _, err := os.Stat(s.plistPath()); errors.Is(err, fs.ErrNotExist) {
		return s.notInstalled()
	}
	return nil
}

// unload has launchd end the service, if it is loaded, and waits until it is gone: bootout may return before that, and
// until then the service cannot be loaded again.
func (s Service) unload(ctx context.Context) error {
	// An error of it counts only if the service stays: there may have been none.
	_, failed := call(ctx, "launchctl", "bootout", "system/"+s.label())
	ctx, cancel := context.WithTimeoutCause(ctx, 2*stopWithin, jobs.Errorf(jobs.Unavailable, "%s does not end", s.Name))
	defer cancel()
	for {
		_, gone := call(ctx, "launchctl", "print", "system/"+s.label())
		if ctx.Err() != nil {
			return errors.Join(context.Cause(ctx), failed)
		}
		if gone != nil {
			return nil
		}
		await.Sleep(ctx, 100*time.Millisecond)
	}
}

// AdoptState gives a state folder that was created after Install to the service's user.
func (s Service) AdoptState() error { return s.giveState(s.macUser()) }
