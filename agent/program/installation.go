package program

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"time"

	"idlegrid/agent/peer/node"
	"idlegrid/agent/service"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
)

// answerTimeout bounds the wait for a daemon that its service manager has started.
const answerTimeout = 2 * time.Minute

// Installation describes how the daemon of a state folder is run on this machine: as a service, which a package, the MSI or the
// install command created, or by hand. Hints get their commands from it.
type Installation struct {
	Service   service.Service
	IsService bool

	system       string // as runtime.GOOS
	defaultState bool
}

// InstallationOf looks up the installation of a daemon, which is gridagent or gridcoordinator.
func InstallationOf(daemon, state string) Installation {
	s := service.Coordinator("", state, nil)
	if daemon != s.Name {
		s = service.Agent("", state, nil)
	}
	i := Installation{system: runtime.GOOS, defaultState: filepath.Clean(state) == filepath.Join(stateRoot(), strings.TrimPrefix(daemon, "grid"))}
	i.Service, i.IsService = s.Installed()
	return i
}

// HowToStart returns a hint on starting the daemon of a state folder.
func HowToStart(daemon, state string) string { return InstallationOf(daemon, state).HowToStart() }

// HowToStart returns a hint on starting the daemon.
func (i Installation) HowToStart() string {
	switch {
	case i.IsService:
		return "start it with: " + i.administer("start")
	case i.defaultState:
		return "install and start it as a service with: " + i.Command("install")
	}
	return "start it with: " + i.Command("run")
}

// HowToRestart returns a hint on restarting the daemon.
func (i Installation) HowToRestart() string {
	if i.IsService {
		return "restart it with: " + i.administer("restart")
	}
	return "stop its process, then " + i.HowToStart()
}

// HowToSet returns a hint on setting a flag of the run command permanently.
func (i Installation) HowToSet(flag, value string) string {
	if i.IsService {
		return fmt.Sprintf("add the line `%s: %s` to %s and %s", flag, value, filepath.Join(i.Service.State, configFile), i.HowToRestart())
	}
	return fmt.Sprintf("add --%s %s to the command `%s run`", flag, value, i.Service.Name)
}

// Command returns the command line for a subcommand that has --state, with the rights and the folder that it needs.
func (i Installation) Command(subcommand string, args ...string) string {
	words := []string{subcommand}
	if !i.defaultState {
		words = append(words, "--state", i.quote(i.Service.State))
	}
	line := strings.Join(append(words, args...), " ")
	if i.IsService || i.defaultState {
		return i.administer(line)
	}
	return i.Service.Name + " " + line
}

// administer returns a command line that needs an administrator.
func (i Installation) administer(arguments string) string {
	program := i.Service.Name
	if i.IsService && i.Service.Program != "/usr/bin/"+program { // Other folders may be missing from the administrator's PATH.
		program = i.quote(i.Service.Program)
	}
	if i.system == "windows" {
		return program + " " + arguments + " (in an administrator's Command Prompt)"
	}
	return "sudo " + program + " " + arguments
}

var plainWord = regexp.MustCompile(`^[\w./:+@-]+$`)

// QuoteArgument quotes a word of a suggested command for this system's shell.
func QuoteArgument(word string) string { return Installation{system: runtime.GOOS}.quote(word) }

// quote protects a path from the system's shell.
func (i Installation) quote(path string) string {
	switch {
	case plainWord.MatchString(path):
		return path
	case i.system == "windows":
		return `"` + path + `"`
	}
	return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'"
}

// CheckStart returns why Start would fail. Commands call it for --start before they change anything.
func (i Installation) CheckStart() error {
	if i.IsService {
		return service.CheckControl()
	}
	return jobs.WithHint(jobs.Errorf(jobs.NotFound, "--start: no %s service is installed for the state folder %s", i.Service.Name, i.Service.State),
		"repeat the command without --start, then %s", i.HowToStart())
}

// Start starts or restarts the service, and waits until it answers.
func (i Installation) Start(ctx context.Context, to io.Writer) error {
	if err := i.Service.Restart(ctx); err != nil {
		return err
	}
	if err := awaitAnswer(ctx, i.Service.State); err != nil {
		return jobs.WithHint(jobs.Errorf(jobs.Unavailable, "the service %s was started, but does not answer: %w", i.Service.Name, err),
			"read its log: %s", i.Service.Log())
	}
	_, err := fmt.Fprintf(to, "the service %s is running\n", i.Service.Name)
	return err
}

// awaitAnswer polls the daemon of a state folder. It returns the last error if there is no answer in time.
func awaitAnswer(ctx context.Context, state string) error {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	for {
		_, err := node.AskStatus(ctx, state)
		if err == nil {
			return nil
		}
		if !await.Sleep(ctx, 200*time.Millisecond) {
			return err
		}
	}
}
