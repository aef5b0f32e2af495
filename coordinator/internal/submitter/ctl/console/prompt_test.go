package console

import (
	"strings"
	"testing"
)

func TestEachPassphraseIsALineOfStandardInput(t *testing.T) {
	con := &Console{Stdin: strings.NewReader("\uFEFF first \r\n\n\xff\xfeab\nlast")}
	for _, want := range []string{" first ", "", "\xff\xfeab", "last", ""} {
		if got, err := con.AskNewPassphrase(t.Context()); got != want || err != nil {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
}
