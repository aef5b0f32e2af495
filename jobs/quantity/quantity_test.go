package quantity

import (
	"strings"
	"testing"
	"time"

	"idlegrid/jobs"
)

// check takes spellings, separated by |, for each value and for each part of an error or its hint.
func check[T comparable](t *testing.T, parse func(string) (T, error), accepted map[T]string, refused map[string]string) {
	t.Helper()
	for want, spellings := range accepted {
		for text := range strings.SplitSeq(spellings, "|") {
			if got, err := parse(text); got != want || err != nil {
				t.Errorf("%q: got %v, %v, want %v", text, got, err, want)
			}
		}
	}
	for want, spellings := range refused {
		for text := range strings.SplitSeq(spellings, "|") {
			if got, err := parse(text); jobs.KindOf(err) != jobs.Invalid || !strings.Contains(err.Error()+jobs.HintOf(err), want) {
				t.Errorf("%q: got %v, %v, want %q", text, got, err, want)
			}
		}
	}
}

func TestSizes(t *testing.T) {
	check(t, ParseSize,
		map[int64]string{2 << 30: "2GB|2Gi|2g|2\u00a0GiB|2048M|2 gbytes", 1536 << 20: "1.5GiB|1,5 GB", 10: "010B", 1: "0.0001K", 0: "0", 1 << 40: "1TB"},
		map[string]string{"512MiB or 512GiB": "512", "1024 or 1.024": "1,024MB", "smaller": "1e9TB", "a size": "|GB|-1GB|2XB|1/2GB|0x10M|2Gbit"})
}

func TestRates(t *testing.T) {
	check(t, ParseRate,
		map[int64]string{8 << 20: "8MiB/s|8192KiB/s|8 MB/s", 12_500_000: "100Mbit/s|100 Mbps|0.1 GBit/s", 0: "0|0KiB/s"},
		map[string]string{"8MB/s or 8Mbit/s": "8Mb/s", "a rate": "8|8MiB|8/s|8MB/h"})
}

func TestDurations(t *testing.T) {
	check(t, ParseDuration,
		map[time.Duration]string{
			90 * time.Minute: "01:30:00|90min|1.5 Hours|1,5h|1h 30m|1 hour, 30 minutes|5400 s", 60 * time.Hour: "2-12:00:00|2d12h|60:00:00|2.5 days",
			14 * day: "14d|2 weeks|14-00:00:00", 489 * time.Second: "00:08:09", 0: "0",
		},
		map[string]string{"1h30m or 1m30s": "01:30|1:30", "600s, 600m": "600", "smaller": "1e9d|100000d 100000d", "a duration": "|1M|1h30|h|1:60:00|1 month|-1d"})
}

func TestNumbers(t *testing.T) {
	check(t, ParseCount,
		map[uint64]string{1000: "1e3|1_000|1 000|1000.0|+1000|01000|1.0E+03", 1e6: "1,000,000|1.000.000", 1<<64 - 1: "18446744073709551615"},
		map[string]string{"write 1000 without": "1,000|1.000", "whole": "|1.5|-1|0x10|1e99|1e999999999|1,0|1 2"})
	check(t, ParseDecimal, map[float64]string{0.3: "0.3|0,30|.3|3e-1|0,300", -2: "-2."}, map[string]string{"1250 or 1.250": "1,250", "a number": "nan|inf|0x1p4"})
}

func FuzzQuantities(f *testing.F) {
	for _, seed := range []string{"1.5GiB", "2-01:30:00", "1e3", "100Mbit/s"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		bytes, _ := ParseSize(text)
		rate, _ := ParseRate(text)
		d, _ := ParseDuration(text)
		if standard, err := time.ParseDuration(text); bytes < 0 || rate < 0 || err == nil && d != standard || err != nil && d < 0 {
			t.Errorf("got %d, %d and %v", bytes, rate, d)
		}
	})
}
