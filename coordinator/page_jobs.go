package coordinator

import (
	"cmp"
	"strings"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/terms"
	"idlegrid/coordinator/internal/web"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// maxCommand bounds the start of a command that the web UI shows beside a job's name, in bytes.
const maxCommand = 60

// families indexes the live jobs, to find originals and retries without a search.
type families struct {
	originals map[jobs.JobID]records.Job   // by the ID of a retry
	retries   map[jobs.JobID][]records.Job // by the ID of the original, in the order of the live jobs
}

func familiesOf(live []records.Job) families {
	byID := make(map[jobs.JobID]int, len(live))
	for i, j := range live {
		byID[j.ID] = i
	}
	f := families{originals: map[jobs.JobID]records.Job{}, retries: map[jobs.JobID][]records.Job{}}
	for _, j := range live {
		if j.Manifest.Rerun == nil {
			continue
		}
		if i, ok := byID[j.Manifest.Rerun.Of]; ok && job.IsRetryOf(j, live[i]) {
			f.originals[j.ID], f.retries[live[i].ID] = live[i], append(f.retries[live[i].ID], j)
		}
	}
	return f
}

// withRetries returns an original's row with the counts of the whole job. The retries are in the order of their creation.
func withRetries(original web.Job, retries []web.Job) web.Job {
	out := original
	if out.Retries = len(retries); out.Retries == 0 {
		return out
	}
	runs := []progress.Status{statusOf(original)}
	estimated := original.Open == 0 || original.TimeLeft > 0 // for every unfinished run
	for _, retry := range retries {
		runs = append(runs, statusOf(retry))
		if retry.Open > 0 && !retry.Ended() {
			out.Rate, out.Waits = out.Rate+retry.Rate, cmp.Or(out.Waits, retry.Waits)
			out.TimeLeft, estimated = max(out.TimeLeft, retry.TimeLeft), estimated && retry.TimeLeft > 0
		}
	}
	if !estimated {
		out.TimeLeft = 0
	}
	s := job.Merge(runs)
	out.State, out.Open, out.Accepted, out.Failed = s.State, s.Open, s.Accepted, s.Failed
	out.Lent, out.Agents, out.CPU, out.FailureLimit = s.Lent, s.Agents, time.Duration(s.CPU*float64(time.Second)), s.FailureLimit
	out.Stranded = s.Stranded
	if out.State == web.Sealed { // Only a complete job is sealed, so its retries have fixed the original's failures.
		out.Failed = 0
	}
	return out
}

// statusOf converts the counts of one run. The web UI and gridclient have the same names for states.
func statusOf(j web.Job) progress.Status {
	return progress.Status{
		State: j.State, Units: j.Units, Open: j.Open, Accepted: j.Accepted, Failed: j.Failed,
		Lent: j.Lent, Agents: j.Agents, CPU: j.CPU.Seconds(), FailureLimit: j.FailureLimit, Stranded: j.Stranded,
	}
}

// commandOf returns the start of the command of a job that has the default name of gridctl parallel, and "" for any other job.
func commandOf(m *manifest.Manifest) string {
	if strings.TrimSuffix(m.Name, "-retry") != "parallel" || m.IsEncrypted() || !m.IsNative() {
		return ""
	}
	text := terms.Words(m.Args)
	if len(m.Args) == 3 && m.Args[0] == "bash" && m.Args[1] == "-c" {
		text = strings.ReplaceAll(m.Args[2], "$${", "${") // The script is the line that the user typed.
	}
	return program.Shorten(text, maxCommand)
}
