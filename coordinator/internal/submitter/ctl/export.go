package ctl

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/sent"
	"idlegrid/coordinator/internal/submitter/warnings"
	"idlegrid/jobs"
	"idlegrid/jobs/notice"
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

// exportsText names the files that a one-line job has written, for the end of its last line.
func (d *delivery) exportsText() string {
	var written []string
	if d.TableChanges != nil {
		written = append(written, d.options.Table)
	}
	if c := d.Collected; c != nil && c.Files > 0 {
		written = append(written, program.Count(c.Files, "file")+" in the current folder")
	}
	if len(written) == 0 {
		return ""
	}
	return ", wrote " + strings.Join(written, " and ")
}

// showExports reports the table and the collected files.
func (d *delivery) showExports() {
	isNamed := d.options.Temporary && d.Complete() // by exportsText
	if changes := d.TableChanges; changes != nil {
		showTableChanges(d.con, *changes)
		if !d.options.NoFolder && !isNamed {
			d.con.say("wrote %s", d.options.Table)
		}
	}
	if d.TableKept {
		d.con.say("%s was not replaced, because these results are not complete", d.options.Table)
		if d.isResumed() {
			d.con.hint("to get a table anyway, move that file away and run: " + d.continueCommand())
		}
	}
	if c := d.Collected; c != nil {
		if !isNamed && (c.Files > 0 || !d.options.Temporary) {
			d.con.say("collected %s in %s", program.Count(c.Files, "file"), d.options.Collect)
		}
		d.showCollected(*c)
	}
}

func showTableChanges(con *Console, c results.Changes) {
	if c.DoubtfulHeader != "" {
		con.notify(notice.Warningf("the first line of the units' output became the header, but it looks like data: %.80q", c.DoubtfulHeader).
			WithHint("if the output has no header, name its columns with --columns a,b"))
	}
	if c.WithoutRows > 0 {
		con.say("%s gave no row", program.Count(c.WithoutRows, "unit"))
	}
	if c.Escaped > 0 {
		con.warnf("added a leading ' to %s that a spreadsheet would run as a formula", program.Count(c.Escaped, "cell"))
	}
	if c.Binary > 0 {
		con.warnf("replaced bytes that are not UTF-8 text in %s", program.Count(c.Binary, "cell"))
	}
	if c.Long > 0 {
		con.warnf("a spreadsheet may truncate %s of more than 32,767 characters", program.Count(c.Long, "cell"))
	}
	if c.Escaped+c.Binary+c.Long > 0 {
		con.hint("a .jsonl table has the exact output")
	}
}

func (d *delivery) showCollected(c results.Collected) {
	dir := d.options.Collect
	if c.Removed > 0 {
		d.con.say("removed %s that only the earlier results had from %s", program.Count(c.Removed, "file"), dir)
	}
	for _, w := range c.Withheld[:min(len(c.Withheld), maxListed)] {
		d.con.say("not collected: %.200q: %s", w.Path, brief(w.Reason))
	}
	if more := len(c.Withheld) - maxListed; more > 0 {
		d.con.say("and %d more", more)
	}
	d.showOverwritten(c.Unsent)
	if len(c.Repeated) > 0 {
		d.con.notify(notice.Warningf("several units wrote the same contents to %s, such as %.200q, and one copy counts",
			program.Count(len(c.Repeated), "file"), c.Repeated[0]).
			WithHint("if they append to it, print the data instead"))
	}
	if len(c.Undeleted) > 0 {
		d.con.warnf("the units deleted or moved %s, such as %.200q, but gridctl deletes none of yours", program.Count(len(c.Undeleted), "file"), c.Undeleted[0])
	}
	if c.Unlisted > 0 {
		d.con.warnf("the units had no room to report %d more deletions, empty folders or executable bits, so those are missing here", c.Unlisted)
	}
	if len(c.Stale) > 0 {
		d.con.warnf("%s still has %s from earlier results, such as %.200q", dir, program.Count(len(c.Stale), "file"), c.Stale[0])
	}
}

// showOverwritten prints the remedy for a script that reads the files which its results overwrite. explainExport has the other remedy.
func (d *delivery) showOverwritten(u results.Unsent) {
	if len(d.Overwritten) == 0 {
		return
	}
	steps, caveat := d.adviser.RemedyFor(d.Overwritten), fmt.Sprintf(" (%s can then read them)", sent.Job{Group: d.manifest.Group.NameOrEmpty()}.Readers())
	if steps == "" {
		steps, caveat = "add them to the inputs", " (they look private, and a PC can return any name)"
	}
	if u.BackupFolder != "" {
		steps = "copy them back, " + steps
	}
	if d.draft == nil {
		steps += d.adviser.OrInputFlag
	}
	hint := fmt.Sprintf("if your script reads, appends to or skips existing files, %s%s, and run it again with --replace", steps, caveat)
	if warning := warnings.OfUnsent(u, d.options.Collect); warning.Text != "" {
		d.con.notify(warning.WithHint(hint))
	} else {
		d.con.hint(hint)
	}
}

// explainExport adds a hint to the error of an export.
func (d *delivery) explainExport(err error) error {
	if !errors.Is(err, deliver.ErrWithheld) {
		if d.job != nil && !d.options.NoFolder && !d.staysResumable(err) {
			d.con.say("no unit has to run again: the results are in %s, and gridctl results exports them", d.Dir)
		}
		return err
	}
	withheld := d.Collected.Withheld
	err = jobs.Errorf(jobs.Exists, "%s not collected in %s, but all results are in %s", program.Count(len(withheld), "file"), d.options.Collect, d.Dir)
	replacing := d.options
	replacing.Replace = true
	var condition string
	if len(d.Overwritten) > 0 {
		condition = ", if your script only writes them"
	}
	switch {
	case d.awaitsReplace():
		return jobs.WithHint(err, "to overwrite the existing files%s: %s --replace", condition, d.continueCommand())
	case !d.hasReplaceable():
		return jobs.WithHint(err, "copy the files that you want from there; if units clash, give each one's files their own names")
	case !d.Complete():
		return jobs.WithHint(err, "--replace overwrites files only with complete results; gridctl results accepts incomplete ones "+
			"with --partial and, if the job has verify, --verify=false")
	case d.job == nil:
		return jobs.WithHint(err, "pass --replace to overwrite the existing files%s", condition)
	}
	return jobs.WithHint(err, "to overwrite the existing files%s: %s", condition, replacing.fetchCommand(d.job))
}

func (d *delivery) printFollowed(unit uint64, p results.Parameters, r *results.Result) error {
	stdout, err := r.Data().Stdout.Bytes()
	if err != nil {
		return err
	}
	if d.con.format != formatJSON {
		_, err := d.con.output(d.con.stdout).Write(stdout)
		return err
	}
	row := results.Row{Unit: unit, Status: r.Status}.WithFailure(r.Failure)
	return results.WriteJSONLine(d.con.output(d.con.stdout), row, p, stdout)
}
