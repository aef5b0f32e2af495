package power

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"

	"github.com/godbus/dbus/v5"

	"idlegrid/jobs"
)

// lock is an entry of logind's ListInhibitors.
type lock struct {
	What, Who, Why, Mode string
	UID, PID             uint32
}

// blocks reports whether the lock forbids an operation. A delay lock does not; the other modes are block and block-weak.
func (l lock) blocks(operation string) bool {
	return l.Mode != "delay" && slices.Contains(strings.Split(l.What, ":"), operation)
}

func (s System) locks(ctx context.Context) ([]lock, error) {
	var locks []lock
	if err := s.callLogind(ctx, &locks, logindManager+".ListInhibitors"); err != nil {
		return nil, fmt.Errorf("list the sleep locks: %w", err)
	}
	return locks, nil
}

// Suspend asks logind to suspend the machine, and usually returns before the sleep. It returns ErrInUse if another program
// holds a sleep or idle lock, or if a shutdown is scheduled. The caller must check that no user is present.
func (s System) Suspend(ctx context.Context) error {
	locks, err := s.locks(ctx)
	if err != nil {
		return err
	}
	for _, l := range locks {
		if int(l.PID) != os.Getpid() && (l.blocks("sleep") || l.blocks("idle")) {
			// The program's name stays out of the error, and so out of the log: it shows what the owner runs.
			return fmt.Errorf("%w: another program holds a sleep or idle lock", ErrInUse)
		}
	}
	if err := s.checkNoShutdown(ctx); err != nil {
		return err
	}
	const interactive = false
	err = s.callLogind(ctx, nil, logindManager+".Suspend", interactive)
	if isBlockedByLock(err) {
		return fmt.Errorf("%w: %w", ErrInUse, err)
	}
	if err != nil {
		return jobs.WithHint(fmt.Errorf("suspend: %w", err), checkLogind)
	}
	return nil
}

// isBlockedByLock reports whether logind refused because of a lock. In systemd 257, only the text distinguishes that from a
// refusal by polkit.
func isBlockedByLock(err error) bool {
	var refusal dbus.Error
	return errors.As(err, &refusal) &&
		(refusal.Name == logind+".BlockedByInhibitorLock" || strings.Contains(refusal.Error(), "active block inhibitor"))
}

// checkNoShutdown returns ErrInUse if a shutdown or reboot is scheduled, because logind's Suspend would cancel it.
func (s System) checkNoShutdown(ctx context.Context) error {
	var scheduled struct {
		Action string
		Micros uint64
	}
	err := s.callLogind(ctx, &scheduled, "org.freedesktop.DBus.Properties.Get", logindManager, "ScheduledShutdown")
	switch {
	case errors.As(err, new(dbus.Error)):
		return nil // An implementation of logind that lacks the property schedules no shutdowns.
	case err != nil:
		return fmt.Errorf("read the scheduled shutdown: %w", err)
	case scheduled.Micros != 0 && scheduled.Micros != math.MaxUint64: // Both mean none. Action may name the last suspend.
		return fmt.Errorf("%w: a shutdown is scheduled", ErrInUse)
	}
	return nil
}

func (s System) suspendForTrial(ctx context.Context) error { return s.Suspend(ctx) }
