package program

import (
	"errors"
	"io"
	"regexp"
	"strings"
	"testing"
	"testing/iotest"

	"golang.org/x/text/encoding/unicode"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/identity/identitytest"
)

func TestTokenFiles(t *testing.T) {
	token, err := identitytest.NewGrid(t).Mint(identity.TokenSpec{Grant: identity.Grant{Role: peer.Submitter}, Addresses: []string{"127.0.0.1:1"}})
	if err != nil {
		t.Fatal(err)
	}
	wrapped := regexp.MustCompile(`.{1,72}`).ReplaceAllString(token, "  $0\r\n")
	utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(wrapped)
	for name, text := range map[string]string{
		"BOM": "\ufeff" + token + "\n", "wrapped": "\n" + wrapped, "UTF-16": utf16, "quoted": `"` + token + "\" \r\n", "with a note": token + " expires today\n",
	} {
		terminal := io.MultiReader(strings.NewReader(text), iotest.ErrReader(errors.New("waited for more input")))
		if got, err := Token(terminal, "-"); got != token {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}
