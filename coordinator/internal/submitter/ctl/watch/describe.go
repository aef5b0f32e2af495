package watch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/jobview"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/gridclient/sleepers"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
)

// maxShards bounds the shards that describe shows one by one.
const maxShards = 64

// NewDescribeCommand returns gridctl describe.
func NewDescribeCommand(con *console.Console, login *logins.Login) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "describe JOB",
		Short: "Show a job's settings, agents and failures",
		Long: "describe shows a job's settings and progress, the agents that store its records or run its units, and why\n" +
			"units failed.",
		Example: "  gridctl describe tour\n  gridctl describe tour -o yaml",
		Args:    cmdline.Exactly("JOB"),
		RunE:    func(cmd *cobra.Command, args []string) error { return runDescribe(cmd.Context(), con, login, args[0]) },
	}
	cmdline.OutputFlag(cmd, &con.Format)
	return cmd
}

// describeView is a job as describe has it.
type describeView struct {
	job.Document
	Manifest manifestView  `json:"manifest"`
	Shards   []shardView   `json:"shards"` // the first maxShards
	Workers  []workerView  `json:"workers"`
	Failures []failureView `json:"failures"` // the first console.MaxListed
	Problems []string      `json:"problems"` // what could not be found out

	shown    progress.Status // with retries and reused results
	manifest *manifest.Manifest
	inputs   []manifest.Input // nil: not known now
	mine     bool             // the submitter is who asks
}

// manifestView is a manifest in the words of job.yaml; what were files there are blobs now.
type manifestView struct {
	Program           contentView   `json:"program"`
	Args              []string      `json:"args"`
	Env               []envView     `json:"env"`
	Stdin             *contentView  `json:"stdin"`
	Inputs            []contentView `json:"inputs"` // null: not known now
	InputBytes        int64         `json:"input_bytes"`
	Bundle            uint32        `json:"bundle"`
	Bundles           uint64        `json:"bundles"`
	Shards            uint32        `json:"shards"`
	Quorum            uint32        `json:"quorum"`
	MemoryBytes       uint64        `json:"memory_bytes"`
	TimeoutSeconds    float64       `json:"timeout_seconds"`
	MemoryGrows       bool          `json:"memory_grows,omitempty"`
	TimeoutIsDefault  bool          `json:"timeout_is_default,omitempty"`
	CheckpointSeconds float64       `json:"checkpoint_seconds"` // 0: none
	Retries           uint32        `json:"retries"`
	SuccessCodes      []uint32      `json:"success_codes"`
	KeepSeconds       float64       `json:"keep_seconds"`
	Combine           *combineView  `json:"combine"`
	Group             string        `json:"group,omitempty"`
	RestartFiles      []string      `json:"restart_files,omitempty"`
}

type contentView struct {
	Path   string `json:"path,omitempty"` // of an input, relative to /in
	Bytes  int64  `json:"bytes"`
	Digest string `json:"digest"`
}

type envView struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

type combineView struct {
	Program contentView `json:"program"`
	Args    []string    `json:"args"`
}

type failureView struct {
	Unit     uint64 `json:"unit"`
	Status   string `json:"status"` // always "failed"
	Kind     string `json:"kind"`
	Text     string `json:"text"`
	Agent    string `json:"agent"`
	Attempts uint32 `json:"attempts"`
}

func runDescribe(ctx context.Context, con *console.Console, login *logins.Login, name string) error {
	ctx = sleepers.WithoutWaking(ctx)
	return login.WithJobs(ctx, []string{name}, func(_ *gridclient.Client, list []*job.Job) error {
		s := list[0].Status(ctx)
		v := describeJob(ctx, s)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		for _, problem := range v.Problems {
			con.Infof("%s", problem)
		}
		noteStatus(con, s)
		jobview.NoteTiming(con, s, jobview.UnitValues(ctx, s.Of))
		return con.Show(console.Data{Value: v, Sections: v.sections(), Names: []string{v.ID}})
	})
}

// describeJob collects the view of a job. A part that is unavailable, for example because no steward answers, becomes one of the
// view's problems, because the rest is worth showing.
func describeJob(ctx context.Context, s job.Status) *describeView {
	j := s.Of
	m := j.Selected().Manifest
	v := &describeView{
		Document: s.Document(), shown: s.Status, mine: j.IsOwn(),
		Manifest: newManifestView(m), manifest: m, Failures: []failureView{}, Problems: []string{},
	}
	v.addShards(ctx, j)
	if err := v.addInputs(ctx, j); err != nil {
		v.Problems = append(v.Problems, fmt.Sprintf("cannot read the job's list of inputs: %v", err))
	}
	if s.Failed == 0 {
		return v
	}
	err := j.EachUnit(ctx, func(number uint64, u job.Unit) {
		if !j.IsRetry() || u.Run != nil && u.Run.ID == s.Job {
			v.addFailure(number, u.Unit)
		}
	})
	if err != nil {
		v.Problems = append(v.Problems, fmt.Sprintf("cannot read the failure reasons: %v", err))
	}
	return v
}

func newManifestView(m *manifest.Manifest) manifestView {
	v := manifestView{
		Program: content(m.Program), Args: append([]string{}, m.Args...), Env: []envView{},
		Bundle: m.Bundle, Bundles: m.Bundles(), Shards: m.Shards(), Quorum: m.Quorum, MemoryBytes: m.Memory,
		MemoryGrows: m.MemoryGrows(), TimeoutIsDefault: m.TimeoutIsDefault,
		TimeoutSeconds: m.Timeout.Seconds(), CheckpointSeconds: m.CheckpointEvery().Seconds(), Retries: m.Retries, SuccessCodes: m.SuccessCodes,
		KeepSeconds: m.Expires.Sub(m.Created).Seconds(), RestartFiles: m.RestartFiles,
	}
	for _, e := range m.Env {
		v.Env = append(v.Env, envView(e))
	}
	if !m.Stdin.IsZero() {
		v.Stdin = new(content(m.Stdin))
	}
	v.Group = m.Group.NameOrEmpty()
	if c := m.Combine; c != nil && !m.IsEncrypted() {
		v.Combine = &combineView{Program: content(c.Program), Args: append([]string{}, c.Args...)}
	}
	return v
}

func content(b jobs.Blob) contentView { return contentView{Bytes: b.Size, Digest: b.Digest.String()} }

// addInputs fetches the list of inputs. Its holders forget it some time after the job ended.
func (v *describeView) addInputs(ctx context.Context, j *job.Job) error {
	m, read, err := j.Client().Files.Contents(ctx, j.Selected())
	if err != nil {
		return err
	}
	v.manifest, v.Manifest = m, newManifestView(m) // Those of a confidential job are only known now.
	contents, err := plan.ListFiles(m, read)
	if err != nil {
		return cmp.Or(errors.Unwrap(err), err) // The caller's message already names the list.
	}
	v.inputs, v.Manifest.Inputs = slices.Collect(contents.AllInputs()), []contentView{}
	for _, in := range v.inputs {
		c := content(in.Blob)
		c.Path = in.Path
		v.Manifest.Inputs = append(v.Manifest.Inputs, c)
		v.Manifest.InputBytes += in.Blob.Size
	}
	return nil
}

func (v *describeView) addFailure(n uint64, u ledger.Unit) {
	if u.Status != ledger.Failed || len(v.Failures) == console.MaxListed {
		return
	}
	v.Failures = append(v.Failures, failureView{
		Unit: n, Status: u.Status.String(), Attempts: u.Attempts,
		Kind: u.Failure.Kind.String(), Text: u.Failure.Text, Agent: u.From.Author.String(),
	})
}

// parallelStewards bounds the stewards that describe asks at the same time.
const parallelStewards = 12

// shardView is what each steward of a shard says of it.
type shardView struct {
	Shard    uint32        `json:"shard"`
	Stewards []stewardView `json:"stewards"` // the first choice first
}

type stewardView struct {
	ID       string `json:"id"`
	Class    string `json:"class"`
	Answers  bool   `json:"answers"`
	Open     uint64 `json:"open"`
	Accepted uint64 `json:"accepted"`
	Failed   uint64 `json:"failed"`

	short   string
	lessees [][]byte
}

// workerView is an agent that has units of the job now.
type workerView struct {
	ID    string `json:"id"`
	Class string `json:"class"` // empty: not in the pool
}

// addShards asks every steward of the first shards.
func (v *describeView) addShards(ctx context.Context, j *job.Job) {
	g, run := j.Client(), j.Selected()
	v.Shards = make([]shardView, min(run.Manifest.Shards(), maxShards))
	var group errgroup.Group
	group.SetLimit(parallelStewards)
	for n := range v.Shards {
		shard := jobs.ShardID{Job: run.ID, Shard: uint32(n)} // at most maxShards
		stewards := peer.Stewards(shard, g.Members())
		v.Shards[n] = shardView{Shard: shard.Shard, Stewards: make([]stewardView, len(stewards))}
		for i, m := range stewards {
			group.Go(func() error {
				v.Shards[n].Stewards[i] = askSteward(ctx, g.Progress, shard, m)
				return nil
			})
		}
	}
	_ = group.Wait() // Who does not answer is part of the view.
	v.addWorkers(g.Members())
}

func askSteward(ctx context.Context, tracker *progress.Tracker, shard jobs.ShardID, m peer.Member) stewardView {
	s := stewardView{ID: m.ID.String(), short: m.ID.Short(), Class: m.Class.String()}
	if r, err := tracker.Summary(ctx, shard, m); err == nil {
		s.Answers, s.Open, s.Accepted, s.Failed, s.lessees = true, r.GetOpen(), r.GetAccepted()+r.GetSealed(), r.GetFailed(), r.GetLessees()
	}
	return s
}

// addWorkers lists those who hold leases of open units.
func (v *describeView) addWorkers(members []peer.Member) {
	v.Workers = []workerView{}
	seen := map[jobs.KeyID]bool{}
	for _, shard := range v.Shards {
		for _, s := range shard.Stewards {
			for _, b := range s.lessees {
				id, err := jobs.KeyIDFromBytes(b)
				if err != nil || seen[id] || s.Open == 0 {
					continue // who holds leases of what is done has not been told yet
				}
				seen[id] = true
				w := workerView{ID: id.String()}
				if i := slices.IndexFunc(members, func(m peer.Member) bool { return m.ID == id }); i >= 0 {
					w.Class = members[i].Class.String()
				}
				v.Workers = append(v.Workers, w)
			}
		}
	}
	slices.SortFunc(v.Workers, func(a, b workerView) int { return strings.Compare(a.ID, b.ID) })
}
