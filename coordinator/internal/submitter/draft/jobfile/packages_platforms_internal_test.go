package jobfile

import (
	"testing"

	"idlegrid/jobs/environment"
)

func TestIndirectROrNodeStaysOnLinux(t *testing.T) {
	for file, want := range map[string]bool{
		"r-base-4.4.1-h0_0.conda": false, "nodejs-22.1.0-h0_0.conda": false, "rich-13.0-0.conda": true, "nodeenv-1.9-0.conda": true,
	} {
		sets := []environment.Set{{Packages: []environment.Package{{Name: "python-3.13.0-0.conda"}, {Name: file}}}}
		if s := (&Spec{environment: &specEnvironment{portable: true, sets: sets}}); s.MayAddWindows() != want {
			t.Errorf("with %s: got %v", file, !want)
		}
	}
}
