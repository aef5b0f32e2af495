package job

import "testing"

func TestVerificationDoesNotWaitForPCsThatCannotInstallThePackages(t *testing.T) {
	for code, want := range map[string]bool{"sandbox": false, "scripts": false, "installing": true, "fault": true} {
		if got := mayPass(code); got != want {
			t.Errorf("%s: got %t", code, got)
		}
	}
}
