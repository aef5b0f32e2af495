package web

import "testing"

func TestFormats(t *testing.T) {
	for _, c := range [][2]string{
		{amount(0), "0.00"},
		{amount(0.0001), "<0.01"},
		{amount(-0.001), "<0.01"},
		{amount(-123.456), "-123.46"},
		{amount(-1234.5), "-1\u202f234.50"},
		{amount(1234567), "1\u202f234\u202f567.00"},
		{briefHours(0), "0"},
		{briefHours(1), "<0.01"},
		{briefHours(9.9 * hourMic), "9.90"},
		{briefHours(9.996 * hourMic), "10"},
		{briefHours(12345.6 * hourMic), "12\u202f346"},
		{share(5, 0), "–"},
		{share(2, 3), "66.7 %"},
		{share(5, 4), "125.0 %"},
		{percentOfUnits(0, 5), "0 %"},
		{percentOfUnits(1, 1000), "<1 %"},
		{percentOfUnits(999, 1000), "99 %"},
	} {
		if c[0] != c[1] {
			t.Errorf("got %q, want %q", c[0], c[1])
		}
	}
}
