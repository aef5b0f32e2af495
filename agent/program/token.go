package program

import (
	"bufio"
	"cmp"
	"io"
	"strings"

	"idlegrid/agent/peer/identity"
	"idlegrid/jobs"
	"idlegrid/jobs/textfile"
)

const (
	maxTokenInput = 32 << 10
	// tokenWrapping is what files and shells leave around a token.
	tokenWrapping = "\ufeff\"'"
)

// Token returns the argument, or reads a token from stdin if the argument is "-". The input may have a byte-order mark,
// be UTF-16, or be wrapped over several lines. Reading stops at the end of the token or at an empty line after its
// start, so a terminal needs no end-of-file.
func Token(stdin io.Reader, token string) (string, error) {
	if token != "-" {
		return strings.Trim(token, tokenWrapping), nil
	}
	token = ""
	lines := bufio.NewScanner(textfile.NewReader(io.LimitReader(stdin, maxTokenInput)))
	for lines.Scan() {
		words := strings.Fields(lines.Text())
		if len(words) == 0 && token != "" {
			break
		}
		for _, word := range words {
			token += strings.Trim(word, tokenWrapping)
			if _, err := identity.ParseToken(token); err == nil {
				return token, nil
			}
		}
	}
	if token == "" || lines.Err() != nil {
		return "", jobs.Errorf(jobs.Invalid, "no token on standard input: %w", cmp.Or(lines.Err(), io.EOF))
	}
	return token, nil // The caller parses it and reports what is wrong.
}
