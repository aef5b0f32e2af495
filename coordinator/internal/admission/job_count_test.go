package admission

import (
	"fmt"
	"testing"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/throughput"
	"idlegrid/jobs"
)

func TestWhichJobsCountAfterARestart(t *testing.T) {
	for name, test := range map[string]struct {
		count   throughput.Count
		more    int // jobs that are admitted in addition to the two from before
		refusal string
	}{
		"running":            {throughput.Count{Known: true, Open: 1}, 0, "2 jobs with open units"},
		"held":               {throughput.Count{Known: true, Open: 1, Held: true}, 0, "2 jobs with open units"},
		"a shard is silent":  {throughput.Count{Open: 1}, 0, "2 jobs with open units"},
		"no steward answers": {throughput.Count{}, 2, "2 jobs with open units"},
		"failed":             {throughput.Count{Known: true, Failed: 1}, 8, "10 jobs that are neither sealed nor cancelled"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPlace(t)
			p.admit(p.job("first"))
			p.admit(p.job("second"))
			p.options.Count = func(records.Job) throughput.Count { return test.count }
			p.restart()
			for n := range test.more {
				p.admit(p.job(fmt.Sprint("more", n)))
			}
			_, err := p.submit(p.job("last"))
			refused(t, err, jobs.Exhausted, test.refusal)
		})
	}
}
