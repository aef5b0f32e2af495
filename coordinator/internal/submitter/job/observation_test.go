package job

import (
	"slices"
	"strings"
	"testing"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/storetest"
	"idlegrid/jobs"
	"idlegrid/jobs/confidential"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

func newNativePacks(t *testing.T, units uint64) *packs {
	t.Helper()
	c := storetest.New(t)
	m := c.NewManifest(units, 10)
	m.Runtime, m.Platforms, m.Args = manifest.RuntimeNative, []string{"linux-64"}, []string{"true"}
	return &packs{Client: c, t: t, job: c.AddJob(m)}
}

func observed(missing string) string { return jobs.Observation{Missing: []string{missing}}.Encode() }

// reportEmpty reports units of a run, with empty outcomes.
func (p *packs) reportEmpty(run records.Job, units ...record.UnitReport) {
	var pack []record.UnitOutcome
	var empty record.Outcome
	for i, u := range units {
		units[i].Outcome, pack = empty.Digest(), append(pack, record.UnitOutcome{Unit: u.Unit, Bytes: empty.Encode()})
	}
	p.AddReport(run, p.Authority.Agent(), p.AddPack(run, record.EncodePack(pack)), units...)
}

// expectObservations fetches the job, and expects a result with an observation for each unit.
func (p *packs) expectObservations(want ...string) {
	p.t.Helper()
	j, got := Of(p.Client.Client, p.job, Options{}), slices.Repeat([]string{"not delivered"}, len(want))
	w, err := j.Window(0, j.Units())
	must(p.t, err)
	_, err = j.Fetch(p.t.Context(), w, Receiver{WantsFailure: AllFailures, Put: func(unit uint64, r *results.Result) error {
		got[unit] = r.Observation
		return nil
	}})
	if err != nil || !slices.Equal(got, want) {
		p.t.Errorf("got %.40q, %v; expected %.40q", got, err, want)
	}
}

func TestObservationsAreReadForTheSampleOfEachRun(t *testing.T) {
	p, a, b := newNativePacks(t, 7), observed("a"), observed("b")
	var units []record.UnitReport
	for n := range uint64(7) {
		units = append(units, record.UnitReport{Unit: n, Observation: a})
	}
	units[2].Failure.Kind, units[5].Failure.Kind, units[6].Observation = jobs.FailureTrap, jobs.FailureTrap, observed("last")
	p.reportEmpty(p.job, units...)
	p.expectObservations(a, "", "", "", a, "", observed("last"))

	retry := p.AddJob(rerunTemplate([]records.Job{p.job}, retrySuffix).RerunOf(p.job.ID, []uint64{2, 5}))
	p.reportEmpty(retry, record.UnitReport{Unit: 0}, record.UnitReport{Unit: 1, Observation: b})
	p.expectObservations(a, "", "", "", a, b, observed("last"))
}

func TestBadObservationsAreIgnored(t *testing.T) {
	key, err := confidential.NewKey()
	must(t, err)
	other, err := confidential.NewKey()
	must(t, err)
	encrypt := func(k *confidential.Key) string {
		text, err := k.EncryptText(observed("secret"))
		must(t, err)
		return text
	}
	for name, test := range map[string]struct{ reported, want string }{
		"encrypted":   {encrypt(key), observed("secret")},
		"another key": {encrypt(other), ""},
		"truncated":   {encrypt(key)[:40], ""},
		"oversized":   {"{" + strings.Repeat(" ", jobs.MaxObservation) + "}", ""},
		"malformed":   {"\xff{", ""},
	} {
		t.Run(name, func(t *testing.T) {
			p := newNativePacks(t, 1)
			p.reportEmpty(p.job, record.UnitReport{Observation: test.reported})
			p.expectObservations("") // The job has no key.
			p.look(1)
			if got := Of(p.Client.Client, p.job, Options{}).observationOf(&Unit{Unit: p.units[0], Place: Place{Run: &p.job}}, key); got != test.want {
				t.Errorf("with the key: %.40q", got)
			}
		})
	}
}

// The store may drop a report after its unit was read, as when its author is revoked.
func TestResultIsDeliveredWithoutItsReport(t *testing.T) {
	p := newNativePacks(t, 1)
	p.addFiles("good")
	folder := p.open(t.TempDir())
	if err := p.fetchInto(folder); err != nil || folder.Rows().At(0).Status != ledger.Accepted {
		t.Errorf("%+v, %v", folder.Rows().At(0), err)
	}
}
