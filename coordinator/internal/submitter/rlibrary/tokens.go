package rlibrary

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

type kind uint8

const (
	separator kind = iota // a comma, the end of a statement, or the end of the code
	word                  // a name, keyword or number
	literal               // a string
	operator
	opening
	closing
)

type token struct {
	kind kind
	text string // without quotes
	// size is the number of tokens up to and including the matching bracket. It is 1 for all but opening brackets.
	size int
	// reach is the number of tokens from this one to the end of its argument or statement.
	reach int
	// variable is the one that a word refers to. The scanner sets it.
	variable variable
}

// code is a sequence of tokens, such as one expression.
type code []token

// at returns a token, or a separator if i is out of range.
func (c code) at(i int) token {
	if i < 0 || i >= len(c) {
		return token{size: 1}
	}
	return c[i]
}

func (t token) is(text string) bool { return t.kind != literal && t.text == text }

// from returns the expression that starts at i.
func (c code) from(i int) code { return c[min(i, len(c)):min(i+c.at(i).reach, len(c))] }

type argument struct {
	name  string // empty for a positional argument
	value code
}

// arguments returns the non-empty arguments within the bracket that opens at i.
func (c code) arguments(i int) (list []argument) {
	for end, next := i+c.at(i).size-1, i+1; next < end; next += c.at(next).reach + 1 {
		if value := c.from(next); value.at(1).is("=") {
			list = append(list, argument{value[0].text, value[2:]})
		} else if len(value) > 0 {
			list = append(list, argument{"", value})
		}
	}
	return list
}

// tokenize drops comments, and line breaks that do not end a statement. It accepts any text.
func tokenize(text string) (c code) {
	var open []int
	continues := true // whether the statement is incomplete
	for text != "" {
		t, rest := nextToken(text)
		text = rest
		isInArguments := len(open) > 0 && !c[open[len(open)-1]].is("{")
		if t.is("") || t.is("\n") && (continues || isInArguments) {
			continue
		}
		continues = t.kind == operator || t.kind == separator || t.is("else")
		switch {
		case t.is("else") && c.at(len(c)-1).is("\n"):
			c = c[:len(c)-1]
		case t.kind == opening:
			open = append(open, len(c))
		case t.kind == closing && len(open) > 0:
			start := open[len(open)-1]
			open = open[:len(open)-1]
			c[start].size = len(c) - start + 1
			keyword := c.at(start - 1)
			continues = keyword.is("function") || keyword.is("for") || keyword.is("if") || keyword.is("while")
		}
		t.size, t.text = 1, t.text[:min(len(t.text), maxName+1)]
		c = append(c, t)
	}
	for i := len(c) - 1; i >= 0; i-- {
		if c[i].kind != separator && c[i].kind != closing {
			c[i].reach = c[i].size + c.at(i+c[i].size).reach
		}
	}
	return c
}

// nextToken returns the zero token for spaces and comments.
func nextToken(text string) (t token, rest string) {
	if content, rest, isRaw := cutRawString(text); isRaw {
		return token{kind: literal, text: content}, rest
	}
	first, n := utf8.DecodeRuneInString(text)
	switch {
	case strings.ContainsRune("\n,;", first):
		t.kind = separator
	case unicode.IsSpace(first):
		return t, text[n:]
	case first == '#':
		return t, strings.TrimLeftFunc(text, func(r rune) bool { return r != '\n' })
	case strings.ContainsRune("\"'`", first):
		return cutQuoted(text)
	case first == '\\':
		return token{kind: word, text: "function"}, text[n:]
	case strings.ContainsRune("([{", first):
		t.kind = opening
	case strings.ContainsRune(")]}", first):
		t.kind = closing
	case isInWord(first):
		t.kind, n = word, len(text)-len(strings.TrimLeftFunc(text, isInWord))
	default:
		t.kind, n = operator, operatorLength(text)
	}
	t.text = text[:n]
	return t, text[n:]
}

func isInWord(r rune) bool {
	return isLetter(r) || isDigit(r) || r == '.' || r == '_' || r >= utf8.RuneSelf && !unicode.IsSpace(r)
}

func operatorLength(text string) int {
	if text[0] == '%' {
		if i := strings.IndexAny(text[1:], "%\n"); i >= 0 && text[i+1] == '%' {
			return i + 2
		}
	}
	for _, long := range []string{":::", "::", "<<-", "<-", "==", "!=", "<=", ">=", "|>"} {
		if strings.HasPrefix(text, long) {
			return len(long)
		}
	}
	return 1
}

// cutQuoted reads a string or a name in backticks. It leaves escapes undecoded, since no package's name needs one.
func cutQuoted(text string) (t token, rest string) {
	t.kind = literal
	if text[0] == '`' {
		t.kind = word
	}
	for i := 1; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case text[0]:
			t.text = text[1:i]
			return t, text[i+1:]
		}
	}
	return t, ""
}

// cutRawString reads a string such as r"(text)" or R'--[text]--'.
func cutRawString(text string) (content, rest string, isRaw bool) {
	if len(text) < 2 || text[0] != 'r' && text[0] != 'R' || text[1] != '"' && text[1] != '\'' {
		return "", "", false
	}
	body := strings.TrimLeft(text[2:], "-")
	dashes := text[2 : len(text)-len(body)]
	for _, pair := range []string{"()", "[]", "{}"} {
		if strings.HasPrefix(body, pair[:1]) {
			content, rest, _ = strings.Cut(body[1:], pair[1:]+dashes+text[1:2])
			return content, rest, true
		}
	}
	return "", "", false
}
