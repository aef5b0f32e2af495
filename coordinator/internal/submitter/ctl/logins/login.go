package logins

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"strings"

	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/draft/offer"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/pending"
	"idlegrid/jobs"
	"idlegrid/jobs/notice"
)

// ConfigVariable names the folder with the logins, in place of the user's own.
const ConfigVariable = "GRID_CONFIG"

// Login is the login that a command line selects. It reads nothing until it is used.
type Login struct {
	Config  string // the folder with the logins; empty: the user's own
	Context string // the login's name; empty: the current one
	// Flags are the flags that a suggested command must repeat to use the same login, quoted for the shell.
	Flags []string
	// Dial opens connections to peers; nil means TCP. Tests set it to use a simulated network.
	Dial func(ctx context.Context, address string) (net.Conn, error)

	con *console.Console
}

// New returns the current login. It prints its messages on con.
func New(con *console.Console) *Login { return &Login{con: con} }

// folder returns the folder of the context in use.
func (login *Login) folder() (string, error) {
	l, err := login.openLogins()
	if err != nil {
		return "", err
	}
	return l.folder(l.current), l.checkCurrent()
}

// MakeFolderAbsolute keeps the login usable after a change of the working directory.
func (login *Login) MakeFolderAbsolute() (err error) {
	if login.Config != "" {
		login.Config, err = filepath.Abs(login.Config)
	}
	return err
}

// Open connects to the grid with the login of the current context.
func (login *Login) Open(ctx context.Context) (*gridclient.Client, error) {
	return open(ctx, login, gridclient.Open)
}

// open calls connect with the options of the current context, and explains a missing login.
func open[T any](ctx context.Context, login *Login, connect func(context.Context, gridclient.Options) (*T, error)) (*T, error) {
	l, err := login.openLogins()
	if err == nil {
		err = l.checkCurrent()
	}
	if err != nil {
		return nil, err
	}
	notify := func(text string) { login.con.Infof("%s", text) }
	g, err := connect(ctx, gridclient.Options{Login: l.folder(l.current), Dial: login.Dial, OnRelay: func() {
		login.con.Notify(notice.Progressf("some agents cannot be reached from this machine: relaying through the coordinator"))
	}, OnSleepers: notify, OnBusy: notify})
	if missing, ok := errors.AsType[*connection.NoLoginError](err); ok {
		return nil, l.notLoggedIn(missing.Cause)
	}
	return g, err
}

// WithConn is WithGrid for a command that works on no job.
func (login *Login) WithConn(ctx context.Context, use func(*connection.Conn) error) error {
	conn, err := open(ctx, login, func(_ context.Context, o gridclient.Options) (*connection.Conn, error) {
		return connection.New(o.Options)
	})
	if err != nil {
		return err
	}
	if err = conn.Connect(ctx); err == nil {
		err = use(conn)
	}
	return errors.Join(err, conn.Close())
}

// WithGrid calls use with a client of the current context.
func (login *Login) WithGrid(ctx context.Context, use func(*gridclient.Client) error) error {
	g, err := login.Open(ctx)
	if err != nil {
		return err
	}
	return errors.Join(use(g), g.Close())
}

// WithJob calls use with the whole job that a name leads to.
func (login *Login) WithJob(ctx context.Context, name string, use func(*job.Job) error) error {
	return login.WithGrid(ctx, func(g *gridclient.Client) error {
		j, err := job.Open(ctx, g, name, job.Options{Notify: login.con.Notify})
		if err != nil {
			return err
		}
		return use(j)
	})
}

// WithJobs calls use with the named jobs. The name of a retry selects only that retry.
func (login *Login) WithJobs(ctx context.Context, names []string, use func(*gridclient.Client, []*job.Job) error) error {
	return login.WithGrid(ctx, func(g *gridclient.Client) error {
		list, err := job.OpenAll(ctx, g, names, job.Options{KeepRetry: true, Notify: login.con.Notify})
		if err != nil {
			return err
		}
		return use(g, list)
	})
}

// PendingStore returns the store of the current login.
func (login *Login) PendingStore() (pending.Store, error) {
	folder, err := login.folder()
	if err != nil {
		return pending.Store{}, err
	}
	return pending.Open(folder)
}

// ListPending lists the login's undelivered commands. It reports those that have expired or cannot be read.
func (login *Login) ListPending() (pending.Store, pending.Listing, error) {
	store, err := login.PendingStore()
	if err != nil {
		return store, pending.Listing{}, err
	}
	listing, err := store.List()
	if err != nil {
		login.con.Warn(err.Error())
	}
	for _, r := range listing.Lost {
		if r.Ended {
			continue
		}
		login.con.Infof("job %s expired on %s before its command was resumed: %s", r.Job.Short(), console.Until(r.Expires), r.Line)
		login.con.Hint("if this computer's date is wrong, correct it and resume; any results that it had downloaded are in its results folder, and it ran in " + r.Folder.Path)
	}
	return store, listing, nil
}

// MarkEnded records that a job, whose command may have been interrupted, is now cancelled or sealed.
func (login *Login) MarkEnded(id jobs.JobID) {
	store, err := login.PendingStore()
	if err == nil {
		err = store.MarkEnded(id)
	}
	if err != nil {
		login.con.Warn(err.Error())
	}
}

// ResumeCommand returns the command that resumes a job with the same login.
func (login *Login) ResumeCommand(id jobs.JobID) string {
	return strings.Join(append([]string{"gridctl resume", id.Short()}, login.Flags...), " ")
}

// Answers returns those of the current login. A command that needs the login reports any fault in it.
func (login *Login) Answers() offer.Answers {
	dir, err := login.folder()
	if err != nil {
		return offer.Answers{}
	}
	return offer.AnswersOf(dir)
}
