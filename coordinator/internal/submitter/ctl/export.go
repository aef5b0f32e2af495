package ctl

import (
	"errors"
	"io"

	"github.com/spf13/cobra"

	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
)

func exportFlags(cmd *cobra.Command, o *deliver.Exports) {
	cmd.Flags().StringVar(&o.Collect, "collect", "", "copy the result files of all units into `FOLDER`")
	tableFlags(cmd, o)
}

func tableFlags(cmd *cobra.Command, o *deliver.Exports) {
	f := cmd.Flags()
	f.StringVar(&o.Table, "table", "", "write the units' output and parameters to `FILE` (.csv or .jsonl)")
	f.BoolVar(&o.Rows, "rows", false, "with --table: join the CSV or JSON that the units give under one header")
	f.Func("columns", "with --rows: the `NAMES` of the columns, such as a,b, if the units' CSV has no header", func(text string) (err error) {
		o.Columns, err = results.ParseColumns(text)
		return err
	})
	f.StringVar(&o.From, "from", "", "with --table or --concat: read the result file `NAME`, or the one that matches a glob, instead of standard output")
}

// programOutput passes a program's output on, without control characters if it goes to a terminal.
type programOutput struct{ to io.Writer }

func (w programOutput) Write(p []byte) (int, error) {
	if err := writeTo(w.to, p); err != nil {
		return 0, err
	}
	return len(p), nil
}

// showExports reports the table and the collected files.
func (d *delivery) showExports() {
	if changes := d.TableChanges; changes != nil {
		d.showTableChanges(*changes)
		if !d.options.NoFolder {
			d.sayRoutine("wrote %s", d.options.Table)
		}
	}
	if d.TableKept {
		d.say("%s was not replaced, because these results are not complete", d.options.Table)
		if d.isResumed() {
			d.hint("to get a table anyway, move that file away and run: " + d.continueCommand())
		}
	}
	if d.Collected != nil {
		d.showCollected(*d.Collected)
	}
}

func (a *app) showTableChanges(c results.Changes) {
	if c.DoubtfulHeader != "" {
		a.say("warning: the first line of the units' output became the header, but it looks like data: %.80q", c.DoubtfulHeader)
		a.hint("if the output has no header, name its columns with --columns a,b")
	}
	if c.WithoutRows > 0 {
		a.sayRoutine("%s gave no row", count(c.WithoutRows, "unit"))
	}
	if c.Escaped > 0 {
		a.say("warning: added a leading ' to %s that a spreadsheet would run as a formula", count(c.Escaped, "cell"))
	}
	if c.Binary > 0 {
		a.say("warning: replaced bytes that are not UTF-8 text in %s", count(c.Binary, "cell"))
	}
	if c.Long > 0 {
		a.say("warning: a spreadsheet may truncate %s of more than 32,767 characters", count(c.Long, "cell"))
	}
	if c.Escaped+c.Binary+c.Long > 0 {
		a.hint("a .jsonl table has the exact output")
	}
}

func (d *delivery) showCollected(c results.Collected) {
	dir := d.options.Collect
	if c.Files > 0 || !d.options.Temporary {
		d.sayRoutine("collected %s in %s", count(c.Files, "file"), dir)
	}
	if c.Removed > 0 {
		d.say("removed %s that only the earlier results had from %s", count(c.Removed, "file"), dir)
	}
	for _, w := range c.Withheld[:min(len(c.Withheld), maxListed)] {
		d.say("not collected: %.200q: %s", w.Path, brief(w.Reason))
	}
	if more := len(c.Withheld) - maxListed; more > 0 {
		d.say("and %d more", more)
	}
	if len(c.Repeated) > 0 {
		d.say("warning: several units wrote the same contents to %s, such as %.200q, and one copy counts; if they append to it, print the data instead",
			count(len(c.Repeated), "file"), c.Repeated[0])
	}
	if len(c.Undeleted) > 0 {
		d.say("warning: the units deleted or moved %s, such as %.200q; gridctl deletes none of yours", count(len(c.Undeleted), "file"), c.Undeleted[0])
	}
	if c.Unlisted > 0 {
		d.say("warning: the units had no room to report %d more deletions, empty folders or executable bits, so those are missing here", c.Unlisted)
	}
	if len(c.Stale) > 0 {
		d.say("warning: %s still has %s from earlier results, such as %.200q", dir, count(len(c.Stale), "file"), c.Stale[0])
	}
}

// explainExport adds a hint to the error of an export.
func (d *delivery) explainExport(err error) error {
	if !errors.Is(err, deliver.ErrWithheld) {
		if d.job != nil && !d.options.NoFolder && !d.staysResumable(err) {
			d.say("no unit has to run again: the results are in %s, and gridctl results exports them", d.Dir)
		}
		return err
	}
	withheld := d.Collected.Withheld
	err = jobs.Errorf(jobs.Exists, "%s not collected in %s; all results are in %s", count(len(withheld), "file"), d.options.Collect, d.Dir)
	replacing := d.options
	replacing.Replace = true
	switch {
	case d.awaitsReplace():
		return jobs.WithHint(err, "to overwrite the existing files: %s --replace", d.continueCommand())
	case !d.hasReplaceable():
		return jobs.WithHint(err, "copy the files that you want from there; if units clash, give each one's files their own names")
	case !d.Complete():
		return jobs.WithHint(err, "--replace overwrites files only with complete results; gridctl results accepts incomplete ones "+
			"with --partial and, if the job has verify, --verify=false")
	case d.job == nil:
		return jobs.WithHint(err, "pass --replace to overwrite the existing files")
	}
	return jobs.WithHint(err, "to overwrite the existing files: %s", replacing.fetchCommand(d.job))
}
