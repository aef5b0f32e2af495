package load

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/draft/sent"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs/plan"
)

// dryRunView is a job that would be submitted, as -o json has it.
type dryRunView struct {
	*jobView
	Bundles     uint64     `json:"bundles"`
	Shards      uint32     `json:"shards"`
	Blobs       []blobView `json:"blobs"`
	UploadBytes int64      `json:"upload_bytes"` // at most: what the coordinator has is not sent
	Expires     time.Time  `json:"expires"`
}

type blobView struct {
	File   string `json:"file"` // empty: the list of inputs
	Bytes  int64  `json:"bytes"`
	Digest string `json:"digest"`
}

// DryRun prints a job without submitting it.
func DryRun(ctx context.Context, con *console.Console, login *logins.Login, source Source, fresh bool) error {
	loaded, err := checkJob(ctx, con, login, source)
	if err != nil {
		return err
	}
	if err := loaded.Build.Manifest.Supported(); err != nil {
		return err
	}
	if err := narrowToChanged(ctx, con, loaded, fresh); err != nil {
		return err
	}
	build, m := loaded.Build, loaded.Build.Manifest
	v := dryRunView{jobView: newJobView(con, loaded), Bundles: m.Bundles(), Shards: m.Shards(), Expires: m.Expires}
	for _, f := range build.Files {
		v.Blobs = append(v.Blobs, blobView{File: f.Path, Bytes: f.Blob.Size, Digest: f.Blob.Digest.String()})
		v.UploadBytes += f.Blob.Size
	}
	until := console.Until(m.Expires)
	if loaded.Spec.KeepIsDefault { // A dry run does not contact the coordinator.
		until += " if the grid allows"
	}
	con.Infof("nothing was submitted; it would be %s: %s, results kept until %s", m.Name, program.Count(m.Units, "unit"), until)
	return con.Show(console.Data{Value: v, Rows: v.rows(con.Format == console.FormatWide), Names: []string{m.Name}})
}

func (v *dryRunView) rows(wide bool) [][]string {
	rows := append(v.jobView.rows(wide),
		[]string{"bundles", fmt.Sprintf("%d in %s", v.Bundles, program.Count(int(v.Shards), "shard"))},
		[]string{"upload", fmt.Sprintf("%s, %s at most", program.Count(len(v.Blobs), "blob"), console.Bytes(v.UploadBytes))},
		[]string{"kept until", wording.Minute(v.Expires)},
	)
	if wide {
		for _, b := range v.Blobs {
			rows = append(rows, []string{"blob", fmt.Sprintf("%s, %s, %s", cmp.Or(b.File, "list of inputs"), console.Bytes(b.Bytes), b.Digest)})
		}
	}
	return rows
}

// narrowToChanged reduces a job to the units that a submission would run, unless there are none. It changes nothing on disk.
func narrowToChanged(ctx context.Context, con *console.Console, loaded *Built, fresh bool) error {
	selection, err := SelectUnits(ctx, con, nil, loaded.Draft, loaded.Build, job.SelectOptions{Fresh: fresh, DryRun: true})
	if err != nil || selection == nil {
		return err
	}
	if len(selection.Missing) == 0 {
		con.Infof("no unit has to run; this is the job that --fresh would submit")
		return nil
	}
	if loaded.Build, err = selection.Subset(loaded.Build); err != nil {
		return err
	}
	loaded.numbers = selection.Missing
	loaded.Plan, err = plan.Open(loaded.Build.Manifest, loaded.Build.ReadBlob)
	return err
}

// ListFiles prints, as messages, all files that a job's units would get or lack.
func ListFiles(con *console.Console, d *draft.Draft) {
	contents := d.Contents(nil)
	d.Warn(contents, con.Notify)
	con.Infof("would send %s", sent.Describe(contents).Phrase)
	rows := sentRows(contents, len(contents.Files))
	if missing := notSent(d); len(missing) > draft.MaxNoted {
		rows = append(rows, missingRows(missing)...)
	}
	for _, row := range rows {
		con.Infof("%s", strings.Join(row, ": "))
	}
}
