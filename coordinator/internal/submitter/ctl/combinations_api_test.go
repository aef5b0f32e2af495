package ctl

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/client"
	"idlegrid/coordinator/internal/browse"
	"idlegrid/coordinator/internal/submitter/gridclient"
	gridv1 "idlegrid/proto/grid/v1"
)

// This file has the ways to fetch results that are not commands.

// withClient calls use with the job in the Go client.
func (d *desk) withClient(ctx context.Context, use func(*client.Job) error) error {
	c, err := client.Open(ctx, client.Options{Login: d.login.Login, Dial: d.login.Dial})
	if err != nil {
		return err
	}
	defer func() { d.must(c.Close()) }()
	j, err := c.Job(ctx, d.job)
	if err != nil {
		return err
	}
	return use(j)
}

func (c *trial) tryClient(ctx context.Context) (a attempt) {
	err := c.withClient(ctx, func(j *client.Job) error {
		if _, err := j.Wait(ctx); err != nil {
			return err
		}
		p, err := j.Download(ctx, "out")
		if a.unitsFailed = p.Failed > 0; err != nil || !p.Complete() {
			return errors.Join(err, fmt.Errorf("not complete: %+v", p))
		}
		return j.Seal(ctx)
	})
	c.t.Logf("the Go client: %v", err)
	a.succeeded, a.unverified = err == nil, err != nil && strings.Contains(err.Error(), "not verified")
	return a
}

func (c *trial) retryWithoutCommands() {
	if c.way != byClient {
		c.expect(exitDone, "gridctl retry "+c.job)
		return
	}
	c.must(c.withClient(c.t.Context(), func(j *client.Job) error {
		_, err := j.Retry(c.t.Context(), client.RetryOptions{})
		return err
	}))
}

// serveEvent has the fields of the events of gridctl serve.
type serveEvent struct {
	Event, State, Status, Folder, Message string
	Unit, Accepted, Failed                int
}

// tryServe attaches to the job, reads its results, and acknowledges them if they are complete.
func (c *trial) tryServe(ctx context.Context) (a attempt) {
	stdin, requests := io.Pipe()
	events, stdout := io.Pipe()
	term := &terminal{stdin: stdin}
	term.stdout.onWrite = func(p []byte) { _, _ = stdout.Write(p) } // The session may have stopped reading.
	var outputs []string
	ended := make(chan error, 1)
	go func() {
		var err error
		outputs, err = serveSession(c.job, requests, json.NewDecoder(events), &a)
		ended <- errors.Join(err, requests.Close(), events.Close())
	}()
	c.runIn(ctx, term, "gridctl serve")
	c.must(errors.Join(stdin.Close(), stdout.Close()))
	err := <-ended
	c.t.Logf("the client of serve: %v", err)
	if a.succeeded = err == nil; a.succeeded {
		c.must(differs("the results of serve", outputs, c.allStdout()))
	}
	return a
}

// serveSession returns the output of each unit once the job is acknowledged.
func serveSession(id string, requests io.Writer, events *json.Decoder, a *attempt) (outputs []string, _ error) {
	for acknowledged := false; ; {
		var e serveEvent
		err := events.Decode(&e)
		switch e.Event {
		case "hello":
			_, err = fmt.Fprintf(requests, `{"request":"attach","id":"a","job":%q}`+"\n", id)
		case "result":
			var text []byte
			text, err = os.ReadFile(filepath.Join(e.Folder, "stdout"))
			outputs = append(outputs, make([]string, max(0, e.Unit+1-len(outputs)))...)
			outputs[e.Unit] += string(text) // A unit that is reported twice then differs.
		case "done":
			if a.unitsFailed = e.Failed > 0; e.Accepted != len(outputs) || e.State != "done" && e.State != "sealed" {
				return nil, fmt.Errorf("not complete: %+v", e)
			}
			acknowledged = true
			_, err = fmt.Fprintln(requests, `{"request":"ack","id":"a"}`)
		case "error":
			a.unverified, err = strings.Contains(e.Message, "not verified"), errors.New(e.Message)
		case "closed":
			if acknowledged {
				return outputs, nil
			}
			err = errors.New("serve has ended before the job")
		}
		if err != nil {
			return nil, err
		}
	}
}

// webReader returns the reader of the web UI, which the caller closes.
func (d *desk) webReader() *browse.Reader {
	connect := func() (*gridclient.Client, error) { return gridclient.ForNode(d.grid.Coordinator.Node()) }
	mayHaveFailures := func(run records.Job) ([]*gridv1.SummaryReply, error) {
		return slices.Repeat([]*gridv1.SummaryReply{{Failed: 1}}, int(run.Manifest.Shards())), nil
	}
	return browse.New(connect, mayHaveFailures, slog.New(slog.DiscardHandler))
}

// tryWebUI downloads the table and the archive. Of a job with reuse, they have only the units that ran.
func (c *trial) tryWebUI(ctx context.Context) (a attempt) {
	if r := c.runIn(ctx, &terminal{}, "gridctl wait "+c.job); r.code != exitDone {
		a.unitsFailed = r.code == exitIncomplete
		return a
	}
	reader := c.webReader()
	defer reader.Close()
	var table, archive bytes.Buffer
	var partial []bool
	to := func(w io.Writer) browse.Destination {
		return func(p bool) io.Writer {
			partial = append(partial, p)
			return w
		}
	}
	err := errors.Join(reader.Table(ctx, c.jobID(), to(&table)), reader.Archive(ctx, c.jobID(), to(&archive)))
	c.t.Logf("the web UI: partial %v, %v", partial, err)
	if err != nil || c.fault == lostPack && slices.Contains(partial, true) && c.checkTableText(table.String(), c.ran) != nil {
		return a
	}
	files, err := zip.NewReader(bytes.NewReader(archive.Bytes()), int64(archive.Len()))
	c.must(err)
	c.must(errors.Join(differs("partial", partial, []bool{c.reuse, c.reuse}), c.checkTableText(table.String(), c.ran), c.checkUnits(files, c.ran)))
	a.succeeded = true
	return a
}
