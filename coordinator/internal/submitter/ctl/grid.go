package ctl

import (
	"context"
	"errors"
	"time"

	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/jobs"
	"idlegrid/jobs/notice"
)

// openGrid connects to the grid with the login of the current context.
func (login *Login) openGrid(ctx context.Context) (*gridclient.Client, error) {
	l, err := login.openLogins()
	if err == nil {
		err = l.checkCurrent()
	}
	if err != nil {
		return nil, err
	}
	notify := func(text string) { login.con.say("%s", text) }
	g, err := gridclient.Open(ctx, gridclient.Options{Login: l.folder(l.current), Dial: login.dial, OnRelay: func() {
		login.con.notify(notice.Progressf("some agents cannot be reached from this machine: relaying through the coordinator"))
	}, OnSleepers: notify, OnBusy: notify})
	if missing, ok := errors.AsType[*gridclient.NoLoginError](err); ok {
		return nil, l.notLoggedIn(missing.Cause)
	}
	return g, err
}

// withGrid calls use with a client of the current context.
func (login *Login) withGrid(ctx context.Context, use func(*gridclient.Client) error) error {
	g, err := login.openGrid(ctx)
	if err != nil {
		return err
	}
	return errors.Join(use(g), g.Close())
}

// withJob calls use with the whole job that a name leads to.
func (login *Login) withJob(ctx context.Context, name string, use func(*job.Job) error) error {
	return login.withGrid(ctx, func(g *gridclient.Client) error {
		j, err := job.Open(ctx, g, name, job.Options{Notify: login.con.notify})
		if err != nil {
			return err
		}
		return use(j)
	})
}

// withJobs calls use with the named jobs. The name of a retry selects only that retry.
func (login *Login) withJobs(ctx context.Context, names []string, use func(*gridclient.Client, []*job.Job) error) error {
	return login.withGrid(ctx, func(g *gridclient.Client) error {
		list, err := job.OpenAll(ctx, g, names, job.Options{KeepRetry: true, Notify: login.con.notify})
		if err != nil {
			return err
		}
		return use(g, list)
	})
}

// withMonitor is withJobs for a command that covers all of the user's jobs unless it names some.
func withMonitor(ctx context.Context, con *Console, login *Login, names []string, use func(*gridclient.Client, *job.Monitor) error) error {
	if len(names) > 0 {
		return login.withJobs(ctx, names, func(g *gridclient.Client, list []*job.Job) error { return use(g, job.Watch(g, list)) })
	}
	return login.withGrid(ctx, func(g *gridclient.Client) error {
		monitor, err := job.WatchAll(ctx, g)
		if err != nil {
			return err
		}
		if len(monitor.Jobs()) >= gridclient.MaxListedJobs {
			con.say("only the newest %d jobs are listed; name an older one to see it", gridclient.MaxListedJobs)
		}
		return use(g, monitor)
	})
}

// within runs a command until its --timeout ends it.
func within(ctx context.Context, timeout time.Duration, run func(context.Context) error) error {
	if err := checkTimeout(timeout); err != nil {
		return err
	}
	ctx, cancel := withTimeout(ctx, timeout)
	defer cancel()
	return because(ctx, run(ctx))
}

// because returns why ctx ended in place of what that did to the call under way.
func because(ctx context.Context, err error) error {
	if err == nil || ctx.Err() == nil {
		return err
	}
	return jobs.WithHint(context.Cause(ctx), "%s", jobs.HintOf(err))
}
