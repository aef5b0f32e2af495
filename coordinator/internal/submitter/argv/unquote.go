package argv

import (
	"regexp"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

var escaped, escapedInQuotes = regexp.MustCompile(`\\(.)`), regexp.MustCompile("\\\\([$`\"\\\\])")

// Unquote returns a shell's word without its quotes, and whether it has a wildcard outside them. For each part that the shell
// computes, such as a variable, appendComputed gets the text so far and returns it with a substitute for that part.
func Unquote(word *syntax.Word, appendComputed func(before string, part syntax.WordPart) string) (text string, isGlob bool) {
	var add func(parts []syntax.WordPart, escape *regexp.Regexp)
	add = func(parts []syntax.WordPart, escape *regexp.Regexp) {
		for _, part := range parts {
			switch part := part.(type) {
			case *syntax.Lit:
				text += escape.ReplaceAllString(part.Value, "$1")
				isGlob = isGlob || escape == escaped && strings.ContainsAny(escaped.ReplaceAllString(part.Value, ""), "*?[")
			case *syntax.SglQuoted:
				text += part.Value
			case *syntax.DblQuoted:
				add(part.Parts, escapedInQuotes)
			default:
				text = appendComputed(text, part)
			}
		}
	}
	add(word.Parts, escaped)
	return text, isGlob
}
