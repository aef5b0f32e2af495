package deliver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"idlegrid/coordinator/internal/submitter/draft/unsent"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/coordinator/internal/submitter/results/table"
	"idlegrid/coordinator/internal/submitter/results/userfolder"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/plan"
)

// Exported describes the exports of a delivery.
type Exported struct {
	// TableChanges is set if the table was written. TableKept is set if it was not, because it would have replaced a file with
	// results that are not complete.
	TableChanges *table.Changes
	TableKept    bool
	Collected    *userfolder.Collected // nil if no collection was made
}

// ErrWithheld means that some files of the units were not collected, and that nothing else has failed; see Exported.Collected.
var ErrWithheld = errors.New("not collected")

// exportFolder writes the accepted units in the wanted forms. If one form fails, the others are still written.
func (d *delivery) exportFolder(ctx context.Context, folder *results.Folder) (err error) {
	o := &d.options
	if d.Stage = Exporting; d.Staged {
		return nil // The old table and collected files stay with the old results.
	}
	if o.Table != "" || o.Concat { // The table comes first, because it may have a risk.
		if err = d.exportOutputOf(folder); d.Stage == Withholding {
			return err
		}
	}
	if o.Temporary {
		err = errors.Join(d.replay(folder, d.hooks.Stdout), err)
	}
	if o.Collect != "" {
		err = errors.Join(err, d.collectFiles(ctx, folder))
	}
	if err == nil && d.Collected != nil && len(d.Collected.Withheld) > 0 {
		return ErrWithheld
	}
	return err
}

// replay writes the standard output and error of all units that have ended, in order. It leaves out the output that the table has.
func (d *delivery) replay(folder *results.Folder, to io.Writer) error {
	inTable, replay := !d.options.PrintsOutput(), d.hooks.Replay
	if replay == nil {
		replay = (*results.Folder).CopyOutput
	}
	for row := range d.Rows.All() {
		stdout := to
		if inTable && row.Status == ledger.Accepted {
			stdout = io.Discard
		}
		if err := replay(folder, row.Unit, stdout, d.hooks.Stderr); err != nil {
			return err
		}
	}
	return nil
}

func (d *delivery) collectFiles(ctx context.Context, folder *results.Folder) error {
	o := &d.options
	options := userfolder.Options{
		Replace: o.Replace && (d.Complete() || d.Steps.ReplaceIfIncomplete), Written: d.hooks.Written, Table: o.Table, IsInput: d.inputMatcher(ctx),
		Submitted:  d.description.Created.Add(-time.Minute), // A job's time may be somewhat ahead.
		Protection: o.Protection, Temporary: o.Temporary, Except: o.uncollected(),
	}
	review := new(unsent.Review)
	if d.reviewer != nil {
		review = d.reviewer.review
	}
	if filepath.Clean(o.Collect) == "." || o.Collect == review.Dir { // The inputs are probably here, and a moved file keeps its old time.
		options.Submitted = time.Time{}
	}
	options.Marks, options.Folders, options.Start = review.Marks, review.Folders, review.Start
	if d.needsSync() {
		options.Flush = d.hooks.Flush.Files
	}
	options.Outputs = map[string]provenance.Output{}
	d.trackOutputs(&options)
	collected, err := userfolder.Collect(folder, o.Collect, options)
	if clashes := collected.Clashes(); err == nil && clashes != "" && d.Complete() && d.hooks.AskToReplace != nil {
		if options.Replace, err = d.hooks.AskToReplace(clashes); options.Replace {
			options.Protection = results.Protection{}
			collected, err = userfolder.Collect(folder, o.Collect, options)
		}
	}
	d.Collected = &collected
	d.recordOutputs(o.Collect, options.Outputs)
	return err
}

// trackOutputs sets the options by which a collection recognises the script's earlier outputs, and by which the next one will.
func (d *delivery) trackOutputs(o *userfolder.Options) {
	if d.reviewer == nil || d.Parameters == nil { // All existing files then count as the user's.
		return
	}
	review, delivered := d.reviewer.review, d.hooks.Written.Outputs(d.options.Collect)
	o.WriterOf = func(unit uint64) string { return provenance.WriterOf(review.Command, unit, d.Parameters.Values(unit)) }
	p, hasPlan := d.Parameters.(*plan.Plan)
	if !hasPlan || d.options.awaitsVerification(d.description) && d.Verification == nil {
		return
	}
	o.MayUpdate = func(unit uint64, name string, content jobs.Digest) bool {
		if last := delivered.Of(name); last.Content != content || last.Scope != review.Scope && last.Writer != o.WriterOf(unit) {
			return false
		}
		u, err := p.Unit(unit) // A unit that has run is valid.
		isFile := func(in manifest.Input) bool { return in.Path == name && in.Blob.Digest == content }
		return err == nil && slices.ContainsFunc(append(p.Shared(), u.Inputs...), isFile)
	}
}

// recordOutputs only spares a later job a question or a flag, so the delivery does not depend on it.
func (d *delivery) recordOutputs(dir string, outputs map[string]provenance.Output) {
	if d.reviewer == nil {
		return
	}
	if err := d.hooks.Written.RecordOutputs(dir, outputs, d.reviewer.review.Scope, d.reviewer.review.Marks...); err != nil && d.hooks.Notify != nil {
		d.hooks.Notify(notice.Infof("%v", err))
	}
}

// InRootOf adapts the exports to a job whose units start in a subfolder, because the paths of its results start at the job's folder.
// Collecting into that subfolder then returns each file to its place. Only this computer's own record of the job can widen the target.
func (e *Exports) InRootOf(r *unsent.Review) Exports {
	moved := *e
	if r.Start != "" && e.From != "" {
		moved.From = path.Join(r.Start, e.From)
	}
	if r.Start != "" && e.Collect != "" && provenance.Resolved(e.Collect) == filepath.Join(r.Dir, r.Start) {
		moved.Collect = r.Dir
	}
	return moved
}

// uncollected returns the file of From if the folder is temporary. Every unit has a file of that name, and the table has their contents.
func (e *Exports) uncollected() []string {
	if !e.Temporary || e.From == "" {
		return nil
	}
	return []string{path.Clean(e.From)}
}

// inputKey identifies an input.
type inputKey struct {
	name    string      // a whole path, or "/" and a base name
	content jobs.Digest // may be zero for a whole path
}

// inputMatcher returns a userfolder.Options.IsInput. The job's folder may not be known here, so a file is an input if it has an
// input's content, and its absolute path ends with that input's. A match by path alone, or by base name and content, is uncertain.
func (d *delivery) inputMatcher(ctx context.Context) func(string, jobs.Digest) (isInput, certain bool) {
	load := sync.OnceValues(func() (map[inputKey]bool, error) {
		inputs, err := d.source.Inputs(ctx)
		if err != nil && d.hooks.Notify != nil {
			d.hooks.Notify(notice.Warningf("no earlier file is removed, because the job's list of inputs cannot be read: %v", err))
		}
		files := map[inputKey]bool{}
		for _, in := range inputs {
			for _, key := range []inputKey{{name: in.Path}, {in.Path, in.Blob.Digest}, {"/" + path.Base(in.Path), in.Blob.Digest}} {
				files[key] = true
			}
		}
		return files, err
	})
	return func(name string, content jobs.Digest) (isInput, certain bool) {
		files, err := load()
		absolute, pathErr := filepath.Abs(filepath.Join(d.options.Collect, name))
		for rest, more := filepath.ToSlash(absolute), true; more && !isInput; _, rest, more = strings.Cut(rest, "/") {
			isInput = files[inputKey{rest, content}]
		}
		return isInput, isInput || cmp.Or(err, pathErr) == nil && !files[inputKey{name: name}] && !files[inputKey{"/" + path.Base(name), content}]
	}
}

func (d *delivery) exportOutputOf(folder *results.Folder) (err error) {
	spool, err := table.NewSpool(d.Rows.Len(), d.options.From)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, spool.Close()) }()
	if err := spool.PutFolder(folder); err != nil {
		return err
	}
	return d.exportOutput(spool, folder.Parameters, func(name string) (*table.File, error) { return table.CreateFrom(folder, name) })
}

// tableCreator starts a table file.
type tableCreator func(name string) (*table.File, error)

// exportOutput writes the table and the concatenated output.
func (d *delivery) exportOutput(spool *table.Spool, parameters func() (results.Parameters, error), create tableCreator) error {
	if d.options.Table != "" {
		p, err := parameters()
		if err == nil {
			err = d.writeTable(spool, p, create)
		}
		if err != nil {
			return err
		}
	}
	if !d.options.Concat {
		return nil
	}
	if err := spool.Concat(d.hooks.Stdout, d.Rows); err != nil {
		return fmt.Errorf("write standard output: %w", err)
	}
	return nil
}

func (d *delivery) writeTable(spool *table.Spool, p results.Parameters, create tableCreator) (err error) {
	o, complete := &d.options, d.Complete()
	// The user may have created or edited the file during the wait.
	steps, err := Plan(*o, d.description, Inspect(*o, d.description.Label, d.hooks.Written))
	if err != nil {
		return err
	}
	if d.TableKept = !complete && !steps.TableIfIncomplete || d.Undelivered != nil && !steps.TableIfUndelivered; d.TableKept {
		return nil
	}
	file, err := create(o.Table)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	file.Backups, file.Check = d.hooks.Backups, d.checkTableChanges
	file.OnComplete = func(content jobs.Digest) {
		record := provenance.TableRecord{Job: d.description.Label.ID, Complete: complete}
		if err := d.hooks.Written.RecordTable(o.Table, content, record); err != nil && d.hooks.Notify != nil {
			d.hooks.Notify(notice.Warningf("the next command that writes %s will need --replace: %v", o.Table, err))
		}
		d.recordOutputs(filepath.Dir(o.Table), map[string]provenance.Output{filepath.Base(o.Table): {Content: content}})
	}
	var changes table.Changes
	if o.Rows {
		changes, err = file.WriteRows(d.Rows, p, spool, o.Columns)
	} else {
		changes, err = file.Write(d.Rows, p, spool)
	}
	if err != nil {
		return err
	}
	d.TableChanges = &changes
	return nil
}
