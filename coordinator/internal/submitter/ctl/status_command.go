package ctl

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/parallel"
)

const (
	// The widths of a command in tables and messages, in characters.
	shortCommandWidth = 48
	longCommandWidth  = 120

	// commandsTimeout limits how long status waits for the encrypted commands of all confidential jobs.
	commandsTimeout = 3 * time.Second
)

// statusView is a job in the output of status.
type statusView struct {
	job.Document
	Command []string `json:"command,omitempty"` // absent if it cannot be read

	shown   gridclient.Status // with retries and reused results
	summary string            // of the command
}

// statusViews adds each job's command to its status. Only the submitter's login can decrypt that of a confidential job.
func statusViews(ctx context.Context, all []job.Status) []statusView {
	ctx, cancel := context.WithTimeout(ctx, commandsTimeout)
	defer cancel()
	views := make([]statusView, len(all))
	for i, s := range slices.Backward(all) { // If the time runs out, the newest jobs matter most.
		v, run := &views[i], s.Of.Selected()
		*v = statusView{Document: s.Document(), shown: s.Status, summary: "(confidential)"}
		if run.Manifest.IsEncrypted() && s.Ended() { // The agents delete its files, and searching for them would be slow.
			continue
		}
		if m, _, err := s.Of.Client().Contents(ctx, run); err == nil {
			v.Command, v.summary = m.Args, cmp.Or(parallel.Summary(m.Args), "-")
		}
	}
	return views
}

// shortCommand returns the start of a command on one line.
func shortCommand(command string, width int) string {
	line := []rune(strings.Join(strings.Fields(command), " "))
	if len(line) > width {
		return string(line[:width-1]) + "…"
	}
	return string(line)
}

// noteInterrupted points out the jobs whose commands can be resumed.
func noteInterrupted(con *Console, login *Login, list []*job.Job) error {
	_, listing, err := login.listPending()
	for _, r := range listing.Interrupted {
		if !r.Ended && slices.ContainsFunc(list, func(j *job.Job) bool { return j.ID() == r.Job }) {
			con.say("the command of job %s has not delivered its results; to finish it: %s", r.Job.Short(), login.resumeCommand(r.Job))
		}
	}
	return err
}
