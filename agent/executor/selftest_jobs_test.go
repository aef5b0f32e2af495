package executor

import (
	"errors"
	"testing"

	"idlegrid/agent/executor/internal/selftest"
)

func TestWhichChecksStopJobsWithPackages(t *testing.T) {
	for name, stops := range map[string]bool{
		selftest.Install: true, selftest.Activation: true, selftest.ChildProcess: true,
		selftest.Scripts: false, selftest.NullDevice: false, selftest.Pipe: false, selftest.Paths: false,
	} {
		if err := checksOf(map[string]error{name: errors.New("denied")}).PackagesError(); (err != nil) != stops {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
