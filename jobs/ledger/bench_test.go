package ledger_test

import (
	"encoding/binary"
	"runtime"
	"testing"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

// reportOfBundles makes a report about n whole bundles.
func reportOfBundles(first, n, size uint64) (jobs.Digest, *record.Report) {
	r := &record.Report{
		Job: theJob, Author: agent("a"), Runtime: "r 1", Platform: "linux/amd64",
		Pack: jobs.Blob{Digest: outcome("pack"), Size: 1}, Bundles: make([]record.BundleReport, 0, n),
	}
	for b := first; b < first+n; b++ {
		units := make([]record.UnitReport, size)
		for i := range units {
			units[i] = record.UnitReport{Unit: b*size + uint64(i), Outcome: outcome("x")}
		}
		r.Bundles = append(r.Bundles, record.BundleReport{Bundle: b, Units: units})
	}
	var id jobs.Digest
	binary.BigEndian.PutUint64(id[:], first)
	return id, r
}

// BenchmarkAddReportOf256Bundles is what a shard's steward does with each report of small units. That accounts and lineages
// of runs are kept costs it 2.5 % more than commit ec5330d, which had neither: 45.5 against 44.4 us a report, the medians of
// 30 rounds in turn. 2 cores of an AMD EPYC that others share, SCHED_FIFO, Go 1.26.8, 2026-11-27.
func BenchmarkAddReportOf256Bundles(b *testing.B) {
	const perLedger = 16384 / 256
	terms := ledger.Terms{Job: theJob, Units: 16384, Bundle: 1, Expires: expires}
	var l *ledger.Ledger
	for i := range uint64(b.N) {
		b.StopTimer()
		if i%perLedger == 0 {
			l = ledger.New(terms)
		}
		id, r := reportOfBundles(i%perLedger*256, 256, 1)
		b.StartTimer()
		if fresh, err := l.AddReport(id, r); err != nil || !fresh {
			b.Fatal(fresh, err)
		}
	}
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "reports/s")
}

// BenchmarkMemoryOfAMillionUnits fills a shard as reports of 250 ms would, and as one report a unit would.
func BenchmarkMemoryOfAMillionUnits(b *testing.B) {
	for _, c := range []struct {
		name                  string
		bundles, size, report uint64
	}{
		{"256 bundles of 62 units a report", 16384, 62, 256},
		{"one bundle of 62 units a report", 16384, 62, 1},
		{"one bundle of one unit a report", 16384, 1, 1},
	} {
		b.Run(c.name, func(b *testing.B) {
			for b.Loop() {
				base := heap()
				l := ledger.New(ledger.Terms{Job: theJob, Units: c.bundles * c.size, Bundle: uint32(c.size), Expires: expires})
				for first := uint64(0); first < c.bundles; first += c.report {
					id, r := reportOfBundles(first, c.report, c.size)
					if _, err := l.AddReport(id, r); err != nil {
						b.Fatal(err)
					}
				}
				b.ReportMetric(float64(heap()-base)/float64(c.bundles*c.size), "bytes/unit")
				runtime.KeepAlive(l)
			}
		})
	}
}

func heap() uint64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

func BenchmarkCounts(b *testing.B) {
	l := ledger.New(ledger.Terms{Job: theJob, Units: 1 << 20, Bundle: 64, Expires: expires})
	for b.Loop() {
		l.Counts(before)
	}
}
