package delivery

import (
	"errors"
	"slices"
	"strings"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/results/table"
	"idlegrid/coordinator/internal/submitter/results/userfolder"
	"idlegrid/jobs"
	"idlegrid/jobs/notice"
)

// exportsText names the files that a one-line job has written, for the end of its last line.
func (d *delivery) exportsText() string {
	var written []string
	if d.TableChanges != nil {
		written = append(written, d.Options.Table)
	}
	if c := d.Collected; c != nil && c.Files > 0 {
		place := d.CollectDir
		if place == "." {
			place = "the current folder"
		}
		written = append(written, program.Count(c.Files, "file")+" in "+place)
	}
	if len(written) == 0 {
		return ""
	}
	return ", wrote " + strings.Join(written, " and ")
}

// showExports reports the table and the collected files.
func (d *delivery) showExports() {
	isNamed := d.Options.Temporary && d.Complete() // by exportsText
	if changes := d.TableChanges; changes != nil {
		showTableChanges(d.con, *changes)
		if !d.Options.NoFolder && !isNamed {
			d.con.Infof("wrote %s", d.Options.Table)
		}
	}
	if d.TableKept {
		d.con.Infof("%s was not replaced, because these results are not complete", d.Options.Table)
		if d.isResumed() {
			d.con.Hint("to get a table anyway, move that file away and run: " + d.continueCommand())
		}
	}
	if c := d.Collected; c != nil {
		if !isNamed && (c.Files > 0 || !d.Options.Temporary) {
			d.con.Infof("collected %s in %s", program.Count(c.Files, "file"), d.CollectDir)
		}
		d.showCollected(*c)
	}
}

func showTableChanges(con *console.Console, c table.Changes) {
	if c.WithoutRows > 0 {
		con.Infof("%s gave no row", program.Count(c.WithoutRows, "unit"))
	}
	if c.Escaped > 0 {
		con.Notef(notice.Harmless, "added a leading ' to %s that a spreadsheet would run as a formula", program.Count(c.Escaped, "cell"))
	}
	if c.Long > 0 {
		con.Notef(notice.Harmless, "a spreadsheet may truncate %s of more than 32,767 characters", program.Count(c.Long, "cell"))
	}
	if c.Escaped+c.Long > 0 {
		con.Hint("a .jsonl table has the exact output")
	}
}

func (d *delivery) showCollected(c userfolder.Collected) {
	dir := d.CollectDir
	if c.Removed > 0 {
		d.con.Infof("removed %s that only the earlier results had from %s", program.Count(c.Removed, "file"), dir)
	}
	for _, w := range c.Withheld[:min(len(c.Withheld), console.MaxListed)] {
		d.con.Infof("not collected: %.200q: %s", w.Path, console.Brief(w.Reason))
	}
	if more := len(c.Withheld) - console.MaxListed; more > 0 {
		d.con.Infof("and %d more", more)
	}
	if len(c.Undeleted) > 0 {
		d.con.Notef(notice.Harmless, "the units deleted or moved %s, such as %.200q, but gridctl deletes none of yours", program.Count(len(c.Undeleted), "file"), c.Undeleted[0])
	}
	if c.Unlisted > 0 {
		d.con.Notef(notice.Harmless, "the units had no room to report %d more deletions, empty folders or executable bits, so those are missing here", c.Unlisted)
	}
	if len(c.Stale) > 0 {
		d.con.Notef(notice.Harmless, "%s still has %s from earlier results, such as %.200q", dir, program.Count(len(c.Stale), "file"), c.Stale[0])
	}
}

// explainExport adds a hint to the error of an export.
func (d *delivery) explainExport(err error) error {
	if !errors.Is(err, deliver.ErrWithheld) {
		if d.job != nil && !d.Options.NoFolder && !d.staysResumable(err) {
			d.con.Infof("no unit has to run again: the results are in %s, and gridctl results exports them", d.Dir)
		}
		return err
	}
	withheld := d.Collected.Withheld
	err = jobs.Errorf(jobs.Exists, "%s not collected in %s, but all results are in %s", program.Count(len(withheld), "file"), d.CollectDir, d.Dir)
	replacing := d.Options
	replacing.Replace = true
	purpose := "to overwrite the existing files"
	if slices.ContainsFunc(withheld, func(w userfolder.Withheld) bool { return w.Reason == userfolder.NewModule }) {
		purpose = "to collect the new modules once you have read them, and to overwrite any existing files"
	}
	switch {
	case d.awaitsReplace():
		return jobs.WithHint(err, "%s: %s --replace", purpose, d.continueCommand())
	case !d.hasReplaceable():
		return jobs.WithHint(err, "check a file there before you copy it, because a PC wrote it; if units clash, give each one's files their own names")
	case !d.Complete():
		return jobs.WithHint(err, "--replace overwrites files only with complete results; gridctl results accepts incomplete ones "+
			"with --partial and, if the job has verify, --verify=false")
	case d.job == nil:
		return jobs.WithHint(err, "pass --replace %s", purpose)
	}
	return jobs.WithHint(err, "pass --replace, or use these results %s: %s", purpose, replacing.FetchCommand(d.job))
}

func (d *delivery) printFollowed(unit uint64, p results.Parameters, r *results.Result) error {
	stdout, err := r.Data().Stdout.Bytes()
	if err != nil {
		return err
	}
	if d.con.Format != console.FormatJSON {
		_, err := d.con.Wrap(d.con.Stdout).Write(stdout)
		return err
	}
	row := results.Row{Unit: unit, Status: r.Status}.WithFailure(r.Failure)
	return table.WriteJSONLine(d.con.Wrap(d.con.Stdout), row, p, stdout)
}
