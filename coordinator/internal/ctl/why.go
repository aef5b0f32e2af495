package ctl

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"idlegrid/coordinator/internal/gridclient"
	"idlegrid/coordinator/internal/why"
)

func newWhyCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "why JOB",
		Short: "Explain why a job is waiting",
		Long: "why counts the agents by what keeps them from running a job: memory, platform, native programs not allowed,\n" +
			"disk space, firewalls, owners at their PCs, another job, packages that are being installed, or units that fail on\n" +
			"some PCs only. It never names a PC. The coordinator must be running.",
		Example: "  gridctl why delays",
		Args:    exactly("JOB"),
		RunE:    func(cmd *cobra.Command, args []string) error { return a.why(cmd.Context(), args) },
	}
	a.outputFlag(cmd)
	return cmd
}

// whyView is the output of why in JSON.
type whyView struct {
	ID      string       `json:"id"`
	State   string       `json:"state"`
	Reasons []why.Reason `json:"reasons"`
}

func (a *app) why(ctx context.Context, names []string) (err error) {
	g, err := a.openGrid(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, g.Close()) }()
	list, err := g.FindJobs(ctx, names)
	if err != nil {
		return err
	}
	s := g.Statuses(ctx, list)[0]
	v := &whyView{ID: s.ID, State: s.State, Reasons: []why.Reason{}}
	d := data{value: v}
	switch s.State {
	case gridclient.StateHeld:
		a.say("%s", waitReason(s))
	case gridclient.StateRunning, gridclient.StateUnknown:
		reasons, err := g.Why(ctx, list)
		if err != nil {
			return err
		}
		if v.Reasons = reasons[0]; len(v.Reasons) == 0 {
			a.say("%s", why.Summary(nil))
			break
		}
		a.say("job %s (%s): %s units done, %d leased to %s", s.Job.Short(), clean(s.Name), doneText(s), s.Lent, count(s.Agents, "agent"))
		if s.State == gridclient.StateUnknown {
			a.say("not all of its stewards answer: gridctl describe %s names them", s.Job.Short())
		} else if text := why.Unleased(v.Reasons, s.Agents); text != "" {
			a.say("%s", text)
		}
		d.rows = [][]string{{"AGENTS", "REASON", "REMEDY"}}
	default:
		a.say("nothing is waiting; job %s %s", s.Job.Short(), sentence(s))
		if runs := g.WithRetries(list[0]); len(runs) > 1 {
			a.say("failed units were retried as a separate job, which may be waiting: gridctl why %s", runs[len(runs)-1].ID.Short())
		}
	}
	for _, r := range v.Reasons {
		d.rows, d.names = append(d.rows, []string{fmt.Sprint(r.Agents), r.Text, r.Remedy}), append(d.names, r.Code)
	}
	return a.show(d)
}

// waitReason explains a job that is held or waiting. It is empty for any other.
func waitReason(s gridclient.Status) string {
	id, name := s.Job.Short(), clean(s.Name)
	switch {
	case s.State == gridclient.StateHeld && s.FailureLimit:
		return fmt.Sprintf("job %s (%s) is held because too many units failed\n"+
			"hint: gridctl logs %[1]s --failed lists them; gridctl release %[1]s runs the rest anyway, gridctl cancel %[1]s ends the job", id, name)
	case s.State == gridclient.StateHeld:
		return fmt.Sprintf("job %s (%s) is held\nhint: gridctl release %[1]s", id, name)
	case s.Waiting != "":
		return fmt.Sprintf("job %s (%s) is waiting: %s\nhint: gridctl why %[1]s", id, name, clean(s.Waiting))
	}
	return ""
}
