package jobfile

import (
	"testing"

	"idlegrid/jobs/environment"
)

func TestPinPythonKeepsTheJobsChoice(t *testing.T) {
	for spec, isPinned := range map[string]bool{
		"python": true, "python>=3.9": true, "python-dateutil<3": true, "python>=3.9,<3.13": true, "python<4": true, "python<3.9": false,
		"python=3.11": false, "python 3.11.*": false, "python<3.12": false, "python >=3.9,<3.12": false, "python~=3.11.0": false,
	} {
		s := &Spec{environment: &specEnvironment{request: environment.Request{Packages: []string{spec}}}}
		if added := s.PinPython("3.12"); (len(added) > 0) != isPinned {
			t.Errorf("%s: added %q", spec, added)
		}
	}
}
