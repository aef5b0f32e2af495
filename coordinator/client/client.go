// Package client submits jobs to an idlegrid pool and reads their results from a Go program. It uses the same logins,
// job files and results folders as gridctl.
//
// Records and results are verified before they are returned. Only Login, Submit and Retry need the coordinator. Errors have
// a kind and often a hint for the user; see jobs.KindOf and jobs.HintOf.
//
// Call Login once, Open to connect, and Client.Submit or Client.Job to get a Job. example_test.go is a complete program, which
// go test runs on a local grid. Unlike gridctl, Submit runs all units of a job with reuse, and Job.Download runs no combine step.
//
// The module path is idlegrid, which go get cannot fetch. Point your module at a checkout:
//
//	go mod edit -require=idlegrid@v0.0.0 -replace=idlegrid=../idlegrid
//	go mod tidy
package client

import (
	"context"
	"net"

	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/draft/offer"
	"idlegrid/coordinator/internal/submitter/draft/sent"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/coordinator/internal/submitter/gridclient/preflight"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/risk"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/tools"
)

// Options configure a Client.
type Options struct {
	// Login is a folder written by Login or by gridctl login. Required.
	Login string
	// Dial opens connections to the coordinator and the agents; nil means TCP. The client adds TLS.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Notify receives warnings and notes for the user, possibly from several goroutines; nil discards them.
	Notify func(message string)
	// Allow lists folders outside a job's folder, such as a network drive, into which the job's links may lead.
	Allow []string
	// AcceptRisks is like gridctl's --accept-risk. It lists the risks to results that are no error, such as missing:.env, and the files and
	// variables that jobs may include although they look private. Each is a name from the hint of an error, or a glob.
	AcceptRisks []string
}

// Client is one user's connection to a grid. Its methods, except Close, may be called concurrently.
type Client struct {
	grid     *gridclient.Client
	notify   func(notice.Notice)
	allow    []string
	accepted risk.Accepted
	answers  offer.Answers
}

// Login redeems a submitter's or operator's token, and stores the new key and certificate in a folder.
func Login(ctx context.Context, folder, token string) error {
	_, err := connection.Enrol(ctx, folder, token)
	return err
}

// Open connects to the grid of a login. The client renews the login's certificate when that is due.
func Open(ctx context.Context, o Options) (*Client, error) {
	g, err := gridclient.Open(ctx, gridclient.Options{Login: o.Login, Dial: o.Dial})
	if err != nil {
		return nil, err
	}
	accepted := risk.Accepted{Names: o.AcceptRisks, Option: "Options.AcceptRisks"}
	return &Client{grid: g, notify: notice.AsText(o.Notify), allow: o.Allow, accepted: accepted, answers: offer.AnswersOf(o.Login)}, nil
}

// Close closes the connections and deletes temporary files. Jobs keep running.
func (c *Client) Close() error { return c.grid.Close() }

// Submit checks a job.yaml, solves its packages, uploads its files and submits it. Mistakes in the file are returned as
// manifest.Problems. Submit refuses a file or value that looks private, unless the job.yaml names it singly or Options.AcceptRisks has it.
// It also refuses a job whose results would probably be wrong, unless that risk is accepted.
// It sends the folder's other files if the job has send_folder, or as far as this login's user has agreed to that in gridctl.
func (c *Client) Submit(ctx context.Context, path string) (*Job, error) {
	d, err := draft.Prepare(ctx, draft.Source{Path: path}, draft.Options{
		Notify: c.notify, Allow: c.allow, Accepted: c.accepted, Folder: draft.FolderOptions{Answers: c.answers},
		CountPrograms: func(group string, programs []string) (map[string]tools.Count, error) {
			return preflight.CountPrograms(ctx, c.grid.Conn, group, programs)
		},
	})
	if err != nil {
		return nil, err
	}
	if err := c.grid.RefreshPool(ctx); err != nil {
		return nil, err
	}
	announce := func(upload sent.Description) { c.notify(notice.Infof("sending %s", upload.Summary)) }
	submitted, err := job.Submit(ctx, c.grid, d, job.SubmitOptions{Notify: c.notify, Announce: announce})
	if err != nil {
		return nil, err
	}
	return &Job{client: c, job: submitted.Job}, nil
}

// Job finds a job by six or more digits of its ID, or the newest job with that name. For a retry it returns the original job.
// A job that gridctl has submitted with reuse includes its reused results if they are on this machine; see Progress.Partial.
func (c *Client) Job(ctx context.Context, idOrName string) (*Job, error) {
	if err := c.grid.RefreshPool(ctx); err != nil {
		return nil, err
	}
	found, err := job.Open(ctx, c.grid, idOrName, job.Options{Notify: c.notify})
	if err != nil {
		return nil, err
	}
	return &Job{client: c, job: found}, nil
}
