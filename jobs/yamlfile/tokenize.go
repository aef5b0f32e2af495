package yamlfile

import (
	"regexp"
	"strings"

	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/token"
)

const backslashHint = `in double quotes a backslash starts an escape: use single quotes, as in 'data\units.csv', or write / or \\`

// tokenize works around faults of the library's lexer: it counts a comment that ends in CRLF as two lines, drops or
// misreads tabs within a line, and takes any characters after \x, \u and \U for hex digits.
func tokenize(text string) (token.Tokens, *Problem) {
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)
	spaced := replaceInnerTabs(text, func(gap string) int { return len(gap) })
	if problem := checkEscapes(spaced); problem != nil {
		return nil, problem
	}
	tokens := lexer.Tokenize(spaced)
	if spaced != text && tokens.InvalidToken() == nil && !restoreTabs(tokens, text) {
		return nil, &Problem{Message: "has tabs whose meaning is unclear", Hint: `use spaces for layout, and "\t" for a tab in a value`}
	}
	return tokens, nil
}

var (
	// escape matches an escaped backslash, a valid numeric escape, or only the start of an invalid one.
	escape = regexp.MustCompile(`\\(?:\\|x[[:xdigit:]]{2}|u[[:xdigit:]]{4}|U00(?:0[[:xdigit:]]|10)[[:xdigit:]]{4}|[xuU])`)
	blanks = regexp.MustCompile(`(?m)^[ \t]+|[ \t]+$|([ \t]+)`)
	spaces = regexp.MustCompile(` +`)
)

// checkEscapes turns invalid numeric escapes into unknown ones, which the lexer reports if they are in double quotes.
func checkEscapes(text string) *Problem {
	if !strings.Contains(text, `\`) {
		return nil
	}
	invalid := lexer.Tokenize(escape.ReplaceAllStringFunc(text, func(e string) string {
		if len(e) == 2 && e != `\\` {
			return `\q`
		}
		return e
	})).InvalidToken()
	if invalid == nil || !strings.Contains(invalid.Error, "unknown escape") {
		return nil
	}
	problem := atToken(invalid, "cannot be read as YAML: invalid escape after a backslash")
	problem.Hint = backslashHint
	return problem
}

// replaceInnerTabs replaces each gap that contains a tab and has text on both sides by width(gap) spaces.
func replaceInnerTabs(text string, width func(gap string) int) string {
	if !strings.Contains(text, "\t") {
		return text
	}
	var b strings.Builder
	copied := 0
	for _, m := range blanks.FindAllStringSubmatchIndex(text, -1) {
		if gap := text[m[0]:m[1]]; m[2] >= 0 && strings.Contains(gap, "\t") {
			b.WriteString(text[copied:m[0]] + strings.Repeat(" ", width(gap)))
			copied = m[1]
		}
	}
	return b.String() + text[copied:]
}

// restoreTabs puts back the gaps that turned out to be within values. Only the lexer knows which those are, so it runs
// again with the nth distinct gap widened by n spaces: a run of spaces that grows by n in a value was that gap.
func restoreTabs(tokens token.Tokens, text string) bool {
	growthOf, gapOf, budget := map[string]int{}, map[int]string{}, 1<<20
	widened := lexer.Tokenize(replaceInnerTabs(text, func(gap string) int {
		if growthOf[gap] == 0 {
			n := len(growthOf) + 1
			growthOf[gap], gapOf[n] = n, gap
		}
		if budget -= growthOf[gap]; budget < 0 {
			return len(gap)
		}
		return len(gap) + growthOf[gap]
	}))
	if budget < 0 || len(widened) != len(tokens) {
		return false
	}
	for i, t := range tokens {
		wide := spaces.FindAllString(widened[i].Value, -1)
		if len(wide) != len(spaces.FindAllString(t.Value, -1)) {
			return false
		}
		t.Value = spaces.ReplaceAllStringFunc(t.Value, func(run string) string {
			gap := gapOf[len(wide[0])-len(run)]
			wide = wide[1:]
			return run[min(len(gap), len(run)):] + gap
		})
	}
	return true
}
