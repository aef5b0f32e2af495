package policy

import (
	"strings"
	"testing"
)

// The owner's file is rewritten after every change, which must not alter the other values.
func TestCommonSpellingsSurviveRewriting(t *testing.T) {
	for text, want := range map[string]string{
		"away.cores: 50 %": "cores: 50%", "max_temperature: 85 °C": "max_temperature: 85", "idle: 1 hour": "idle: 1h", "native: yes": "native: true",
		"disk: 512MB": "disk: 0.5GiB", "disk: 0.1GB": "disk: 0.1GiB", "disk: 1TB": "disk: 1024GiB", "disk: 500M": "disk: 0.48828125GiB",
		"away.network: 1MB/s": "network: 1024KiB/s", "away.network: 100Mbit/s": "network: 12207.031KiB/s",
	} {
		var values [2]Values
		for i := range values {
			l, err := decode([]byte(text), "p.yaml", Owner)
			if err != nil {
				t.Fatal(err)
			}
			for _, set := range l.set {
				set(&values[i])
			}
			text = l.text()
		}
		if !strings.HasSuffix(text, want+"\n") || values[0].Disk != values[1].Disk || values[0].Away != values[1].Away {
			t.Errorf("got %q, want %q; values %v", text, want, values)
		}
	}
}
