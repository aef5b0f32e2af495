package sent

import (
	"regexp"
	"testing"
)

func TestNamesInMemory(t *testing.T) {
	names := NamesInMemory()
	secret, vague, harmless := regexp.MustCompile(names.Secret), regexp.MustCompile(names.Vague), regexp.MustCompile(names.Harmless)
	for name, want := range map[string]bool{
		"DB_PASSWORD": true, "api-key": true, "GH_PAT": true, "PAT": true, "x-auth": true,
		// The search of files skips these.
		"Authorization": true, "CONNECTION_STRING": true, "COMPASS_PASSWORD": true, "SECRETARY": true, "low_pass": true, "password-file": true,
		"PASSWORD_FILE": false, "sort_key": false, "PATH": false, "REGION": false,
	} {
		if got := (secret.MatchString(name) || vague.MatchString(name)) && !harmless.MatchString(name); got != want {
			t.Errorf("%s counts as the name of a credential: %t, want %t", name, got, want)
		}
	}
}
