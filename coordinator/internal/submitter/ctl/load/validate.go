package load

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"idlegrid/agent/executor"
	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/draft/sent"
	"idlegrid/coordinator/internal/submitter/draft/unsent"
	"idlegrid/coordinator/internal/terms"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// NewValidateCommand returns gridctl validate.
func NewValidateCommand(con *console.Console, login *logins.Login) *cobra.Command {
	var source Source
	cmd := &cobra.Command{
		Use:   "validate job.yaml",
		Short: "Check a job.yaml, its files and its program",
		Long: "validate lists every mistake in a job.yaml with its line. For a valid job it solves the packages, and shows\n" +
			"the settings, the first commands, and the files that would be sent. -o wide lists every file with its reason.",
		Example: "  gridctl validate tour/job.yaml\n  generate-job | gridctl validate -f -",
		RunE: func(cmd *cobra.Command, _ []string) error {
			job, err := checkJob(cmd.Context(), con, login, source)
			if err != nil {
				return err
			}
			v := newJobView(con, job)
			return con.Show(console.Data{Value: v, Rows: v.rows(con.Format == console.FormatWide), Names: []string{v.Name}})
		},
	}
	source.AddFileFlags(cmd)
	cmdline.OutputFlag(cmd, &con.Format)
	return cmd
}

// checkJob builds a job without downloading its packages. With -o json or yaml, it also prints any problems as data.
func checkJob(ctx context.Context, con *console.Console, login *logins.Login, source Source) (*Built, error) {
	job, err := Build(ctx, con, login, source, draft.Check)
	if problems := manifest.Problems(nil); errors.As(err, &problems) && (con.Format == console.FormatJSON || con.Format == console.FormatYAML) {
		err = errors.Join(err, con.Show(console.Data{Value: invalidView(problems)}))
	}
	return job, err
}

// problemView is a manifest.Problem as -o json has it.
type problemView struct {
	File    string `json:"file"`
	Line    int    `json:"line"`
	Column  int    `json:"column"`
	Field   string `json:"field"`
	Message string `json:"message"`
	Hint    string `json:"hint"`
}

func invalidView(problems manifest.Problems) any {
	views := make([]problemView, len(problems))
	for i, p := range problems {
		views[i] = problemView(p)
	}
	return struct {
		Valid    bool          `json:"valid"`
		Problems []problemView `json:"problems"`
	}{false, views}
}

// jobView is what validate shows of a job.
type jobView struct {
	Valid   bool        `json:"valid"`
	Name    string      `json:"name"`
	Units   uint64      `json:"units"`
	Bundle  uint32      `json:"bundle"`
	Program programView `json:"program"`
	Inputs  struct {
		Count int   `json:"count"`
		Bytes int64 `json:"bytes"`
	} `json:"inputs"`
	MemoryBytes      uint64   `json:"memory_bytes"`
	TimeoutSeconds   float64  `json:"timeout_seconds"`
	MemoryGrows      bool     `json:"memory_grows,omitempty"`
	TimeoutIsDefault bool     `json:"timeout_is_default,omitempty"`
	Retries          uint32   `json:"retries"`
	SuccessCodes     []uint32 `json:"success_codes"`
	KeepSeconds      float64  `json:"keep_seconds"`
	// Checkpoints are those of the program; what it combines is not checkpointed.
	Checkpoints struct {
		EverySeconds float64      `json:"every_seconds"` // 0: none is made
		Way          executor.Way `json:"way"`
		Advice       string       `json:"advice"`
		RestartFiles []string     `json:"restart_files,omitempty"`
	} `json:"checkpoints"`
	Combine *programView `json:"combine"`

	Runtime string `json:"runtime"`
	// Commands are the expanded command lines of the first units.
	Commands  [][]string `json:"commands"`
	Cores     int        `json:"cores"`
	Platforms []string   `json:"platforms,omitempty"`
	// Sent lists the files and variables that leave this computer.
	Sent sent.Job `json:"sent"`
	// NotSent lists the files and variables that the units will lack.
	NotSent []unsent.Missing `json:"not_sent,omitempty"`

	summary string     // of Sent
	options [][]string // rows for the keys that only some jobs have

	memory, timeout  string
	keep, checkpoint time.Duration
}

type programView struct {
	File   string   `json:"file"`
	Bytes  int64    `json:"bytes"`
	Digest string   `json:"digest"`
	Args   []string `json:"args"`
}

// shownCommands is the number of units whose command lines validate shows.
const shownCommands = 3

// newJobView also prints the warnings about the files that the job sends.
func newJobView(con *console.Console, job *Built) *jobView {
	spec, build := job.Spec, job.Build
	m := build.Manifest
	v := &jobView{
		Valid: true, Name: m.Name, Units: m.Units, Bundle: m.Bundle,
		Program:     newProgramView(spec.Program, m.Program, m.Args),
		MemoryBytes: m.Memory, TimeoutSeconds: m.Timeout.Seconds(), Retries: m.Retries,
		SuccessCodes: m.SuccessCodes, KeepSeconds: spec.Keep.Seconds(),
		MemoryGrows: m.MemoryGrows(), TimeoutIsDefault: m.TimeoutIsDefault,
		memory: terms.Memory(m), timeout: terms.Timeout(m), keep: spec.Keep, checkpoint: m.CheckpointEvery(),
	}
	support := job.Spec.Support[spec.Program]
	v.Checkpoints.EverySeconds, v.Checkpoints.Way, v.Checkpoints.Advice = v.checkpoint.Seconds(), support.Way, support.Advice
	for _, in := range build.Inputs {
		if in.IsUserFile() {
			v.Inputs.Count++
			v.Inputs.Bytes += in.Blob.Size
		}
	}
	v.Runtime, v.Cores, v.Platforms, v.options = m.Runtime, m.UnitCores(), m.Platforms, terms.Options(m, build.Inputs)
	if m.IsNative() {
		v.Checkpoints.Way, v.Checkpoints.RestartFiles = executor.WayFiles, m.RestartFiles
	}
	for n := range min(m.Units, shownCommands) {
		words := job.Plan.Args(n)
		if !m.IsNative() {
			words = append([]string{spec.Program}, words...)
		}
		v.Commands = append(v.Commands, words)
		if job.numbers != nil {
			n = job.numbers[n]
		}
		if m.IsNative() || len(m.Features) > 0 { // Otherwise the args row says it all.
			v.options = append(v.options, []string{fmt.Sprintf("unit %d", n), manifest.JoinWords(words)})
		}
	}
	v.Sent, v.NotSent = job.Contents(build), notSent(job.Draft)
	job.Warn(v.Sent, con.Notify)
	v.summary = console.Clean(sent.Describe(v.Sent).Summary)
	if m.Combine != nil {
		c := newProgramView(spec.CombineProgram, m.Combine.Program, m.Combine.Args)
		v.Combine = &c
	}
	return v
}

func newProgramView(file string, b jobs.Blob, args []string) programView {
	return programView{File: file, Bytes: b.Size, Digest: b.Digest.String(), Args: append([]string{}, args...)}
}

func (p programView) String() string {
	if p.File == "" {
		return terms.Words(p.Args)
	}
	text := fmt.Sprintf("%s, %s, %s", p.File, console.Bytes(p.Bytes), p.Digest)
	if len(p.Args) > 0 {
		text += ", args"
		for _, arg := range p.Args {
			if arg == "" || strings.ContainsAny(arg, " \t\"") { // else two could be one
				arg = strconv.Quote(arg)
			}
			text += " " + arg
		}
	}
	return text
}

func (v *jobView) rows(wide bool) [][]string {
	combine := "none"
	if v.Combine != nil {
		combine = v.Combine.String()
	}
	kind := "program"
	if v.Runtime == manifest.RuntimeNative {
		kind = "command"
	}
	rows := [][]string{
		{"name", v.Name},
		{"units", strconv.FormatUint(v.Units, 10)},
		{"bundle", strconv.FormatUint(uint64(v.Bundle), 10)},
		{kind, v.Program.String()},
		{"inputs", fmt.Sprintf("%s, %s", program.Count(v.Inputs.Count, "file"), console.Bytes(v.Inputs.Bytes))},
		{"memory", v.memory},
		{"timeout", v.timeout},
		{"retries", strconv.FormatUint(uint64(v.Retries), 10)},
		{"keep", terms.Keep(v.keep)},
		{"checkpoints", v.checkpoints()},
		{"combine", combine},
	}
	limit := listedFiles
	if wide {
		limit = len(v.Sent.Files)
	}
	return slices.Concat(rows, v.options, [][]string{{"sends", v.summary}}, sentRows(v.Sent, limit), missingRows(v.NotSent))
}

// checkpoints says in words how the program's checkpoints are made.
func (v *jobView) checkpoints() string {
	if v.checkpoint == 0 {
		return terms.Checkpoint(0)
	}
	text := "only of files that it keeps in /checkpoint"
	switch v.Checkpoints.Way {
	case executor.WayStep:
		text = "its memory, between calls of grid_step"
	case executor.WayCall:
		text = "its memory, at calls of grid.checkpoint"
	case executor.WayFiles:
		if len(v.Checkpoints.RestartFiles) > 0 {
			text = "its files and output, if it has written new restart files"
		} else if v.Runtime == manifest.RuntimeNative {
			text = "only with restart_files, or if it saves into $GRID_CHECKPOINT and exits with 85"
		}
	}
	if v.Checkpoints.Advice != "" {
		text += "; " + v.Checkpoints.Advice
	}
	return terms.Checkpoint(v.checkpoint) + ", " + text
}

// NewSchemaCommand returns gridctl schema.
func NewSchemaCommand(con *console.Console) *cobra.Command {
	return &cobra.Command{
		Use:     "schema",
		Short:   "Print the JSON Schema of job.yaml",
		Long:    "schema prints a JSON Schema with which editors complete and check a job.yaml. validate also checks its files.",
		Example: "  gridctl schema > job.schema.json",
		Args:    cmdline.NoArguments,
		RunE: func(*cobra.Command, []string) error {
			_, err := io.WriteString(con.Stdout, jobfile.Schema())
			return err
		},
	}
}

// listedFiles is the number of files that validate lists without -o wide.
const listedFiles = 20

// sentRows lists the first files of a job with their reasons, and the folders that are sent without files.
func sentRows(j sent.Job, limit int) (rows [][]string) {
	for _, f := range j.Files[:min(len(j.Files), limit)] {
		rows = append(rows, []string{"sent", fmt.Sprintf("%s (%s, %s)", f.Path, console.Bytes(f.Bytes), f.Reason)})
	}
	if more := len(j.Files) - limit; more > 0 {
		rows = append(rows, []string{"sent", fmt.Sprintf("and %d more, which -o wide lists", more)})
	}
	for _, folder := range j.Folders {
		rows = append(rows, []string{"sent", folder + "/ (only its name)"})
	}
	return rows
}

// notSent returns all that the job's scripts mention and its units do not get.
func notSent(d *draft.Draft) []unsent.Missing {
	certain, mayBeOutputs := d.Missing()
	return append(mayBeOutputs, certain...)
}

// missingRows lists all that a job's units will lack, for validate.
func missingRows(missing []unsent.Missing) (rows [][]string) {
	for _, m := range missing {
		rows = append(rows, []string{"not sent", fmt.Sprintf("%s (%s)", m, m.Reason)})
	}
	return rows
}
