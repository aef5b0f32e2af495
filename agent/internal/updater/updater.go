// Package updater is the privileged part of upgrades through the grid. It installs a release that a pinned key has signed, and
// returns to the previous package unless the new agent becomes healthy.
//
//	agent ──Request, packages, Verdict──▶ Inbox ──▶ Updater ──▶ dpkg, rpm or msiexec
//	  ▲                                                │
//	  └───────────── keys, Status ◀── Folder ◀─────────┘
//
// The updater trusts only its Folder. It uses no network, writes nothing into the agent's folders, and passes only its own verified
// copies to the package manager. An attacker with the agent's account can therefore choose only whether and when a signed, newer
// release is installed, and whether that release stays or the version before it returns.
//
// Keep this package small, and import only the standard library, golang.org/x/sys and package release.
//
// # Rollbacks
//
// The new agent has ten minutes to declare itself healthy (DefaultTimeout). If the rollback then fails, the updater tries four more times
// (maxRollbacks), after pauses of 1, 2, 4 and 8 minutes.
package updater

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"time"

	"idlegrid/agent/release"
)

const (
	// DefaultTimeout is the usual value of Updater.Timeout.
	DefaultTimeout = 10 * time.Minute
	pollEvery      = time.Second
	retryEvery     = 30 * time.Second
	// maxRollbacks bounds the attempts to install the fallback. The pauses between them add up to 15 minutes.
	maxRollbacks = 5
	// shutdownGrace is how long a package manager may still run once the updater is to stop.
	shutdownGrace = 30 * time.Second
	// shutdownNotice is how long a failed installation waits for a stop signal. A shutdown can make the installation fail before it
	// reaches the updater, and must not count against the release.
	shutdownNotice = 10 * time.Second
)

// ErrBusy means that the package manager has changed nothing, because another installation is in progress.
var ErrBusy = errors.New("another installation is in progress")

// System is the machine on which an Updater runs.
type System interface {
	// Install installs a package of a version, even the installed or an older one, and restarts the agent.
	Install(ctx context.Context, path, version string) error
	// InstalledVersion returns the version of the installed package.
	InstalledVersion(ctx context.Context) (string, error)
	// StayAwake prevents sleep until release is called.
	StayAwake() (release func(), err error)
}

// Updater handles the agent's requests. Only one may run at a time.
type Updater struct {
	Installation
	// InboxRoot is a folder that the agent cannot replace, and InboxPath the relative path of the Inbox in it.
	InboxRoot, InboxPath string
	System               System
	// Timeout bounds each installation, and the wait for the new agent's verdict.
	Timeout time.Duration
	Log     *slog.Logger
}

// Run finishes an interrupted upgrade, or else handles the agent's request if there is a new one. The outcome is in the Folder's
// Status. If ctx ends, the next Run resumes the upgrade.
func (u *Updater) Run(ctx context.Context) error {
	s, err := u.Folder.Status()
	if err != nil {
		return err
	}
	if s.Phase.Active() {
		s = resume(s)
	} else {
		var request Request
		if err := u.readMessage(RequestFile, &request); errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err != nil {
			return err
		}
		if request.ID == s.Request || time.Now().After(request.Until) {
			return nil
		}
		s = u.accept(ctx, request, s)
	}
	if s.Phase.Active() {
		if s, err = u.upgrade(ctx, s); err != nil {
			return err
		}
	}
	return u.finish(ctx, s)
}

// upgrade takes steps until the phase is final. It keeps the machine awake.
func (u *Updater) upgrade(ctx context.Context, s Status) (Status, error) {
	if allowSleep, err := u.System.StayAwake(); err != nil {
		u.Log.Warn("cannot prevent sleep during the upgrade", "err", err)
	} else {
		defer allowSleep()
	}
	for s.Phase.Active() && ctx.Err() == nil {
		if err := u.save(s); err != nil && s.Phase == Installing && !s.Interrupted {
			return s, err // Once the machine was changed, a full disk must not prevent the rollback.
		}
		s = u.step(ctx, s)
	}
	return s, ctx.Err() // A step that was cancelled has no outcome to save.
}

// finish does not return before the outcome is saved, because the next run would repeat the last step.
func (u *Updater) finish(ctx context.Context, s Status) error {
	for u.save(s) != nil {
		if s.Phase != Installed { // This makes room. A repeated step would need only the fallback, which is kept.
			if err := u.removePackagesExcept(s.Kept); err != nil {
				u.Log.Warn("cannot remove a package", "err", err)
			}
		}
		if !sleep(ctx, retryEvery) {
			return ctx.Err()
		}
	}
	return u.removePackagesExcept(s.Kept)
}

func (u *Updater) save(s Status) error {
	u.Log.Info("upgrade", "phase", s.Phase, "version", s.Plan.Target.Version, "message", s.Message)
	err := u.Folder.saveStatus(s)
	if err != nil {
		u.Log.Warn("cannot save the status", "err", err)
	}
	return err
}

// resume repeats an interrupted installation once. The new package may be the reason for a second interruption.
func resume(s Status) Status {
	if s.Interrupted && s.Phase != Restoring {
		s.Phase, s.Message = Restoring, "the upgrade was interrupted twice"
	}
	s.Interrupted = true
	return s
}

// accept verifies a request, checks the machine, and copies the packages. The phase is Installing only if all of that has succeeded.
func (u *Updater) accept(ctx context.Context, request Request, last Status) Status {
	pinned, keysErr := u.Folder.Keys()
	kept := last.KeptPackage(pinned)
	if u.verifyCopy(kept) != nil {
		kept = release.Package{}
	}
	s := Status{Request: request.ID, Phase: Refused, Kept: kept, Pinned: pinned.Texts()}
	installed, versionErr := u.System.InstalledVersion(ctx)
	r, plan, err := Verify(request.Release, pinned, u.Platform, installed, kept)
	if err = cmp.Or(keysErr, versionErr, err); err != nil {
		s.Message = err.Error()
		return s
	}
	obstacle, err := u.Preflight.Obstacle(ctx, spaceToInstall)
	if err != nil {
		obstacle = "cannot check for a hold and for free space: " + err.Error()
	}
	if obstacle != "" {
		s.Phase, s.Message = Postponed, obstacle
		return s
	}
	for _, p := range []release.Package{plan.Target, plan.Fallback} {
		if p == kept {
			continue
		}
		data, err := u.readInbox(PackageFile(p), p.Size+1)
		if err == nil && !p.Matches(data) {
			s.Message = p.File + " was altered: it does not have the size and SHA-256 in the signed list"
			return s
		}
		if err == nil {
			err = u.Folder.write(PackageFile(p), data)
		}
		if err != nil {
			s.Phase, s.Message = Postponed, fmt.Sprintf("cannot copy %s: %v", p.File, err)
			return s
		}
	}
	s.Phase, s.Plan, s.Kept, s.Keys = Installing, plan, plan.Fallback, r.Keys
	return s
}

// Verify checks a release with the pinned keys, and returns the upgrade of a machine. See release.Release.Plan. Only a new
// request is verified, so a release that expires during its installation can still be completed or rolled back.
func Verify(signed release.Signed, pinned release.Keys, platform, installed string, kept release.Package) (release.Release, release.Plan, error) {
	r, err := signed.Verify(pinned)
	if err != nil {
		return release.Release{}, release.Plan{}, err
	}
	plan, err := r.Plan(platform, installed, kept)
	return r, plan, cmp.Or(err, r.CheckExpiry(time.Now()))
}

func (u *Updater) removePackagesExcept(kept release.Package) error {
	entries, err := os.ReadDir(string(u.Folder))
	for _, e := range entries {
		if packageFilePattern.MatchString(e.Name()) && e.Name() != PackageFile(kept) {
			err = errors.Join(err, os.Remove(u.Folder.path(e.Name())))
		}
	}
	return err
}

// sleep reports whether the time has passed before ctx ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
