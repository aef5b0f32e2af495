package ctl

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"idlegrid/coordinator/client"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/lists"
)

// unitCounts is the part of a status that all views have.
type unitCounts struct{ Units, Accepted, Failed, Open int }

// checkViews checks that every view shows these failed units, and all others as accepted.
func (c *trial) checkViews(failed []int) {
	want := unitCounts{Units: len(c.inputs), Accepted: len(c.inputs) - len(failed), Failed: len(failed)}
	c.must(errors.Join(
		c.checkCommandViews(want, failed), differs("logs --failed", c.loggedFailures(), failed),
		c.checkFolderView(failed), c.checkClientView(want, failed), c.checkWebView(failed),
	))
}

func (c *trial) checkCommandViews(want unitCounts, failed []int) error {
	code := exitDone
	if want.Failed > 0 {
		code = exitIncomplete
	}
	shows := func(view, text, pattern string, args ...any) error {
		if pattern = fmt.Sprintf(pattern, args...); !regexp.MustCompile(pattern).MatchString(text) {
			return fmt.Errorf("%s does not match %s: %s", view, pattern, text)
		}
		return nil
	}
	errs := []error{
		shows("wait", c.expect(code, "gridctl wait "+c.job).stderr, `\(study\): ((%d/)?%d units accepted|sealed)`, want.Accepted, want.Units),
		shows("status", c.expect(exitDone, "gridctl status "+c.job).stdout, ` %d/%d +%d `, want.Accepted, want.Units, want.Failed),
		shows("watch", c.expect(code, "gridctl watch "+c.job).stdout, `\b%d/%d\b`, want.Accepted, want.Units),
	}
	for view, code := range map[string]int{"status": exitDone, "watch": code, "describe": exitDone} {
		var got struct {
			Total    unitCounts
			Failures []struct{ Unit int }
		}
		c.must(json.Unmarshal([]byte(c.expect(code, "gridctl "+view+" -o json "+c.job).stdout), &got))
		if errs = append(errs, differs("total of "+view, got.Total, want)); view == "describe" {
			var units []int
			for _, f := range got.Failures {
				units = append(units, f.Unit)
			}
			errs = append(errs, differs("the failures of describe", units, failed[:min(len(failed), console.MaxListed)]))
		}
	}
	return errors.Join(errs...)
}

func (c *trial) loggedFailures() (units []int) {
	for field := range strings.FieldsSeq(c.expect(exitDone, "gridctl logs --failed -o name "+c.job).stdout) {
		unit, err := strconv.Atoi(field)
		c.must(err)
		units = append(units, unit)
	}
	return units
}

// unitLine describes a unit in a list.
func unitLine(unit any, file, status string) string { return fmt.Sprintln(unit, file, status) }

// unitLines returns the list that a view must have if it shows the units of these inputs.
func (c *trial) unitLines(inputs []uint64, failed []int) (lines []string) {
	all := c.units()
	for unit, input := range inputs {
		status := ledger.Accepted
		if slices.Contains(failed, slices.Index(all, input)) {
			status = ledger.Failed
		}
		lines = append(lines, unitLine(unit, inputPath(input), status.String()))
	}
	return lines
}

// checkFolderView reads the folder of the way, or downloads one if the way has none.
func (c *trial) checkFolderView(failed []int) error {
	dir := c.folder()
	if dir == "" {
		dir = "view"
		defer func() { c.must(os.RemoveAll("view")) }()
		c.run("gridctl results -d view " + c.job)
	}
	for name, content := range c.files(dir) { // With --replace, incomplete results are in a folder inside it.
		if filepath.Base(name) == "job.json" && strings.Contains(content, c.job) {
			dir = filepath.Dir(name)
		}
	}
	text, err := os.ReadFile(filepath.Join(dir, "units.json"))
	c.must(err)
	var rows []indexRow
	c.must(json.Unmarshal(text, &rows))
	var got []string
	for _, r := range rows {
		got = append(got, unitLine(r.Unit, r.Parameters["file"], r.Status))
	}
	return differs("the results folder", got, c.unitLines(c.units(), failed))
}

func (c *trial) checkClientView(want unitCounts, failed []int) error {
	ctx, lines := c.t.Context(), c.unitLines(c.units(), failed)
	return c.withClient(ctx, func(j *client.Job) error {
		p, err := j.Progress(ctx)
		c.must(err)
		visited := uint64(0)
		err = j.Results(ctx, func(r client.Result) error {
			status := ledger.Accepted
			if visited++; r.Failure.Failed() {
				status = ledger.Failed
			}
			return differs("a unit of the Go client", unitLine(r.Unit, r.Parameters["file"], status.String()), lines[r.Unit])
		})
		err = errors.Join(err, differs("the units that the Go client visits", visited, want.Units))
		got := unitCounts{Units: int(p.Units), Accepted: int(p.Accepted), Failed: int(p.Failed)}
		return errors.Join(err, differs("the Go client", got, want), differs("Complete", p.Complete(), len(failed) == 0))
	})
}

func (c *trial) checkWebView(failed []int) error {
	if c.group || c.ran == nil { // The web UI cannot read a confidential job, and has only the units that ran.
		return nil
	}
	reader := c.webReader()
	defer reader.Close()
	list, err := reader.Units(c.t.Context(), c.jobID(), 0, uint64(len(c.ran)))
	if err := errors.Join(err, list.NoParameters); err != nil {
		return fmt.Errorf("the web UI: %w", err)
	}
	var got []string
	for _, u := range list.Units {
		got = append(got, unitLine(u.Number, u.Values[slices.Index(list.Columns, "file")], u.Status.String()))
	}
	want := c.unitLines(c.ran, failed)
	onlyFailed, err := reader.Failed(c.t.Context(), c.jobID(), 0, uint64(len(c.ran)))
	var gotFailed []string
	for _, u := range onlyFailed.Units {
		gotFailed = append(gotFailed, got[u.Number])
	}
	wantFailed := lists.Filter(want, func(line string) bool { return strings.Contains(line, "failed") })
	return errors.Join(err, differs("the web UI", got, want), differs("the web UI's failed units", gotFailed, wantFailed))
}
