package warnings

import (
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/notice"
)

func textOf(all []Warning) string {
	var lines []string
	for _, w := range all {
		lines = append(lines, w.String())
	}
	return strings.Join(lines, "\n")
}

func TestEveryCallerGetsEveryWarning(t *testing.T) {
	stderr := "sh: 1: ffmpeg: not found\nthere is no package called 'sf'\n" + jobs.CopyLine(jobs.ReplacedRun) + jobs.RestartLine("resumed") +
		jobs.OmissionLine("a link\x1b[2J; "+jobs.KilledProcesses+`"sort"`)
	for caller, own := range map[Caller][]string{
		JobFile: {"unit 3 could not", "packages in job.yaml", "--fresh"},
		OneLine: {"unit 3 could not", "-p PACKAGE", "--reuse"},
		Python:  {"calls could not", "packages="},
	} {
		all := Job{Caller: caller, Reuses: caller != Python}.Of(results.NoticesOf(3, ledger.Accepted, []byte(stderr)))
		topics := map[string]bool{}
		for _, w := range all {
			topics[w.Topic] = true
		}
		for _, want := range append(own, "resumed", "GRID_SEED", "ffmpeg is in the package ffmpeg", "r-base, r-sf", `killed: "sort"`, ": a link?[2J") {
			if text := textOf(all); !strings.Contains(text, want) || len(topics) != 6 {
				t.Errorf("caller %d: %d topics, want %q in:\n%s", caller, len(topics), want, text)
			}
		}
	}
}

func TestEqualResultsWarnOnlyWithoutAnotherCause(t *testing.T) {
	rows := results.NewRows(2)
	for unit := range rows.Len() {
		rows.Set(results.Row{Unit: unit, Status: ledger.Accepted, Digest: jobs.DigestOf(nil)})
	}
	for name, c := range map[string]struct {
		job     Job
		notices results.Notices
		want    bool
	}{
		"job.yaml":        {want: true},
		"one line":        {job: Job{Caller: OneLine}},
		"missing program": {notices: results.NoticesOf(0, ledger.Accepted, []byte("sh: 1: a: not found\n"))},
	} {
		if text := textOf(c.job.OfUnits(c.notices, rows)); strings.Contains(text, "the same result") != c.want {
			t.Errorf("%s: got %q", name, text)
		}
	}
}

func TestOneHintCoversAllMissingPrograms(t *testing.T) {
	text := textOf(Job{Subject: "the combine step"}.Of(results.NoticesOf(0, ledger.Accepted, []byte("sh: 1: a: not found\nsh: 2: gs: not found\n"))))
	if strings.Count(text, "risk: the combine step could not") != 2 || strings.Count(text, "\n") != 2 || !strings.Contains(text, "hint: gs is in") {
		t.Errorf("got:\n%s", text)
	}
}

func TestReplacedRunGetsOneWarning(t *testing.T) {
	all := Job{Reuses: true}.Of(results.NoticesOf(3, ledger.Accepted, []byte(jobs.CopyLine(jobs.ReplacedRun))))
	if text := textOf(all); len(all) != 1 || !strings.Contains(text, "unit 3: a copy") || !strings.Contains(text, "--fresh") {
		t.Errorf("got %q", text)
	}
}

func TestOnlyAcceptedUnitsHaveRisks(t *testing.T) {
	stderr := []byte("sh: 1: ffmpeg: not found\nthere is no package called 'sf'\n" + jobs.CopyLine(jobs.ReplacedRun) +
		jobs.OmissionLine("a link; "+jobs.KilledProcesses+`"sort"`))
	risksOf := func(statuses ...ledger.Status) (names []string) {
		var notices results.Notices
		for unit, status := range statuses {
			notices.Add(uint64(unit), status, stderr)
		}
		for _, w := range (Job{}).Of(notices) {
			if w.Kind == notice.Risk {
				names = append(names, w.Name)
			}
		}
		return names
	}
	if got := risksOf(ledger.Failed, ledger.Failed); got != nil {
		t.Errorf("failed units have the risks %q", got)
	}
	if got := strings.Join(risksOf(ledger.Failed, ledger.Accepted), " "); got != "program:ffmpeg package:sf lost:processes lost:files" {
		t.Errorf("got %q", got)
	}
}
