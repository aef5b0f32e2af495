package deliver

import (
	"errors"
	"testing"

	"idlegrid/coordinator/internal/submitter/collect"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/jobs"
)

// eachCase visits every combination of the flags and of the facts that Plan reads.
func eachCase(visit func(Options, Description, Destination)) {
	for bits := range 1 << 14 {
		next := func() bool {
			set := bits&1 == 1
			bits >>= 1
			return set
		}
		o := Options{NoFolder: next(), Wait: next(), Follow: next(), Partial: next(), Replace: next(), SkipVerify: next()}
		o.Table, o.Temporary = "t.csv", next()
		d, at := Description{Live: next(), Own: next(), Verifies: next()}, Destination{HoldsJob: next(), TableExists: next()}
		d.Sealed = next() && !d.Live
		if next() && at.TableExists {
			at.Table = &provenance.TableRecord{}
		}
		for o.Seal = SealNever; o.Seal <= SealNow; o.Seal++ {
			visit(o, d, at)
		}
	}
}

func TestPlanKeepsItsPromises(t *testing.T) {
	planned := 0
	eachCase(func(o Options, d Description, at Destination) {
		s, err := Plan(o, d, at)
		foreignTable := at.TableExists && at.Table == nil
		replaces := o.Replace || at.TableExists && at.Table == nil
		unverifiable := d.Verifies && d.Own && !o.SkipVerify && !d.Live && !d.Sealed
		if refused := o.Partial && o.Seal == SealNow || foreignTable && !o.Replace || replaces && unverifiable; refused != (err != nil) {
			t.Fatalf("%+v, %+v, %+v: %v", o, d, at, err)
		} else if refused {
			return
		}
		planned++
		mustVerify := d.Verifies && d.Live && d.Own && !o.SkipVerify
		for promise, broken := range map[string]bool{
			"waiting and replacing verify":         mustVerify && (o.Wait || replaces) && !s.Verify,
			"unchecked results replace no file":    (mustVerify || o.Replace) && !o.Partial && at.TableExists && at.Table == nil && s.TableIfIncomplete,
			"no seal without verification":         mustVerify && s.Seal != SealNever && !s.Verify && !s.VerifyBeforeSeal,
			"only what can be is verified":         !mustVerify && (s.Verify || s.VerifyBeforeSeal),
			"a seal needs a whole folder":          s.Seal != SealNever && (o.NoFolder || o.Partial || !d.Live),
			"a seal is the user's wish":            s.Seal != SealNever && s.Seal != o.Seal,
			"a release is followed by a seal":      s.Collect.Release && (s.Seal < SealSoon || !d.Own),
			"no release with verify or --follow":   s.Collect.Release && (mustVerify || o.Follow),
			"only --wait waits":                    o.Wait != (s.Collect.Until == collect.Finished),
			"missing reports replace no output":    (at.TableExists || at.HoldsJob && !o.NoFolder) && !s.Collect.RequireReports,
			"missing results replace no table":     at.TableExists && s.TableIfUndelivered,
			"a new table may be incomplete":        !at.TableExists && (!s.TableIfIncomplete || !s.TableIfUndelivered),
			"failures replace no other file alone": at.TableExists && at.Table == nil && !o.Partial && s.TableIfIncomplete,
		} {
			if broken {
				t.Fatalf("%s: %+v for %+v, %+v, %+v", promise, s, o, d, at)
			}
		}
	})
	if planned == 0 {
		t.Error("every case was refused")
	}
}

func TestPlanForIncompleteTables(t *testing.T) {
	own, other := jobs.Digest{1}, jobs.Digest{2}
	for _, test := range []struct {
		table   provenance.TableRecord
		partial bool
		want    bool
	}{
		{provenance.TableRecord{Job: own}, false, true},
		{provenance.TableRecord{Job: own, Complete: true}, true, false},
		{provenance.TableRecord{Job: other, Complete: true}, false, false},
		{provenance.TableRecord{Job: other, Complete: true}, true, true},
	} {
		o := Options{Partial: test.partial, Exports: Exports{Table: "t.csv"}}
		s, err := Plan(o, Description{Label: results.Job{ID: own}}, Destination{TableExists: true, Table: &test.table})
		if err != nil || s.TableIfIncomplete != test.want {
			t.Errorf("%+v: %t, %v", test, s.TableIfIncomplete, err)
		}
	}
}

func TestPlanForAPartialJob(t *testing.T) {
	partial := errors.New("partial")
	for o, refused := range map[*Options]bool{{}: true, {Partial: true}: false, {Partial: true, Replace: true}: true} {
		if _, err := Plan(*o, Description{Partial: partial}, Destination{}); errors.Is(err, partial) != refused {
			t.Errorf("%+v: %v", *o, err)
		}
	}
}

func TestPlanForFilesThatAppearedMeanwhile(t *testing.T) {
	own, other := &provenance.TableRecord{Job: jobs.Digest{1}}, &provenance.TableRecord{Job: jobs.Digest{2}}
	for name, test := range map[string]struct {
		at               Destination
		replace, refused bool
	}{
		"the job's own table":   {Destination{TableExists: true, TableProtected: true, Table: own}, false, false},
		"an older job's table":  {Destination{TableExists: true, Table: other}, false, true},
		"that with --replace":   {Destination{TableExists: true, Table: other}, true, false},
		"a later job's table":   {Destination{TableExists: true, TableProtected: true, Table: other}, true, true},
		"an edited table":       {Destination{TableExists: true, TableProtected: true}, true, true},
		"a later job's results": {Destination{DirProtected: true}, true, true},
	} {
		o := Options{Replace: test.replace, Exports: Exports{Table: "t.csv", Temporary: true}}
		if _, err := Plan(o, Description{Label: results.Job{ID: own.Job}}, test.at); (err != nil) != test.refused {
			t.Errorf("%s: %v", name, err)
		}
	}
}
