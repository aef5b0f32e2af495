package jobfile

import (
	"bytes"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

const shellHint = `no shell runs the command: put it into a script, or write command: [bash, -eo, pipefail, -c, "…"]; quote the character to pass it on`

// splitWords splits a command line at white space, with the quotes and backslashes of a POSIX shell. A placeholder stays in one
// word even if its name has spaces. Unquoted shell operators are refused, because the author expects them to work.
func splitWords(line string) ([]string, error) {
	var s wordSplitter
	for rest := strings.Trim(line, " \t\r\n"); rest != ""; {
		n, err := s.next(rest)
		if err != nil {
			return nil, err
		}
		rest = rest[n:]
	}
	if s.quote != 0 {
		return nil, jobs.Fault(fmt.Sprintf("has a %c that is not closed", s.quote), "")
	}
	s.endWord()
	return s.words, nil
}

type wordSplitter struct {
	words  []string
	word   []byte
	inWord bool // also for an empty word in quotes
	quote  byte // the open quote, or 0
}

// next consumes the start of text and returns the number of bytes that it took.
func (s *wordSplitter) next(text string) (int, error) {
	switch c := text[0]; {
	case s.quote != 0 && c == s.quote:
		s.quote = 0
	case c == '\\' && s.quote != '\'':
		return s.escape(text)
	case s.quote != 0:
		return s.add(text[:1]), nil
	case c == '\'' || c == '"':
		s.quote, s.inWord = c, true
	case c == ' ' || c == '\t':
		s.endWord()
	case c == '\n':
		return 0, jobs.Fault("has several lines", `put several commands into a script; to continue one command, end the line with \`)
	case strings.IndexByte("|&;<>`", c) >= 0 || strings.HasPrefix(text, "$("):
		return 0, jobs.Fault(fmt.Sprintf("has the shell operator %c", c), shellHint)
	case strings.HasPrefix(text, "${"):
		return s.add(text[:max(1, strings.IndexByte(text, '}'))]), nil
	default:
		return s.literal(text)
	}
	return 1, nil
}

// literal consumes an unquoted character. It refuses those that word processors and web pages put in place of a space, a quote
// or a hyphen: they look right, but would give the program other arguments than the author sees.
func (s *wordSplitter) literal(text string) (int, error) {
	const keep = ", or put the word in plain quotes to pass it on"
	r, size := utf8.DecodeRuneInString(text)
	switch {
	case unicode.Is(unicode.Zs, r):
		return 0, jobs.Fault(fmt.Sprintf("has a no-break or other special space (%U)", r), "replace it by a plain space"+keep)
	case strings.ContainsRune("“„‘‚", r) && (!s.inWord || bytes.HasSuffix(s.word, []byte("="))):
		return 0, jobs.Fault(fmt.Sprintf("has the typographic quote %c", r), `replace it by " or '`+keep)
	case strings.ContainsRune("–—−", r) && !s.inWord:
		return 0, jobs.Fault(fmt.Sprintf("has a word that starts with the dash %c (%U)", r, r), "replace it by - or --"+keep)
	}
	return s.add(text[:size]), nil
}

func (s *wordSplitter) escape(text string) (int, error) {
	switch {
	case len(text) == 1:
		return 0, jobs.Fault("ends with a backslash", "")
	case text[1] == '\n':
		return 2, nil
	case s.quote == '"' && strings.IndexByte("\"\\$`", text[1]) < 0:
		return s.add(`\`), nil
	case manifest.IsAlphanumeric(rune(text[1])) || strings.HasPrefix(text[1:], "${"): // A shell would silently turn data\a.csv into dataa.csv.
		return 0, jobs.Fault("has a backslash inside a word", "separate folders by /, or put the word in single quotes")
	}
	return 1 + s.add(text[1:2]), nil
}

func (s *wordSplitter) add(text string) int {
	s.word, s.inWord = append(s.word, text...), true
	return len(text)
}

func (s *wordSplitter) endWord() {
	if s.inWord {
		s.words = append(s.words, string(s.word))
	}
	s.word, s.inWord = s.word[:0], false
}
