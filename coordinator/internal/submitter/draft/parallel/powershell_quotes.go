package parallel

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"idlegrid/coordinator/internal/submitter/draft/winpath"
	"idlegrid/jobs"
)

// Before version 7.3, PowerShell does not escape the double quotes in a word. It only adds a pair around a word that has white space
// outside its own. So 'grep "New York" {}' is "grep "New York" {}" on the command line, which gives the arguments `grep New` and `York {}`.
var (
	// rawArgument matches the part of a Windows command line that becomes one of os.Args, and the white space after it.
	rawArgument = regexp.MustCompile(`(?:\\[\\"]|"(?:\\[\\"]|[^"])*(?:""?|$)|[^ \t"])+[ \t]*`)
	// quotedForWindows matches a raw argument that needs no repair. Its inner quotes are written as \" or """, or enclose a folder.
	quotedForWindows = regexp.MustCompile(`(?s)^(?:(?:\\.|\\$|[^"\\])*|"(?:\\.|[^"\\])*"|(?:.*[^\\])?""".*|"[^"]*[^"\s]"[\\/][^"]*)\s*$`)
	// quotedOption matches --name="a b", which is the usual form after --% and with Start-Process.
	quotedOption = regexp.MustCompile(`^-[\w.-]+[=:]?"[^"]*"\s*$`)
	// continuesWord matches the rest of a word after a quoted text that ends with a space, as in "echo "a: " {}".
	continuesWord = regexp.MustCompile(`^"[\s"]`)
	// quotedSpace matches the trace of 'cut -d" " -f1', which the two words 'cut -d' ' -f1' would leave too.
	quotedSpace = regexp.MustCompile(`^"[^"]*(?:"\s+"\s|\s"\s+"|\s"\s[^"]*"\s)`)
)

// RestoreQuotes returns the command and values as they were typed in PowerShell. args must be the last arguments of the command line.
// It fails if quotes were lost, and the line has several likely meanings.
func (o *Options) RestoreQuotes(args []string) ([]string, error) {
	raw := rawArgument.FindAllString(o.CommandLine, -1)
	if !o.isPowerShell() || len(raw) <= len(args) {
		return args, nil
	}
	raw = raw[len(raw)-len(args):]
	forShell := slices.IndexFunc(append(slices.Clip(args), ":::"), isSeparator) // the number of arguments whose quotes are shell syntax
	inCommand := cmp.Or(forShell, len(args))                                    // Without a command, each value is one.
	if o.Quote {
		forShell = 0
	}
	var words []string
	for i := 0; i < len(raw); {
		word, count := args[i], 1
		if !quotedForWindows.MatchString(raw[i]) && (i < forShell || !quotedOption.MatchString(raw[i])) {
			if word, count = typedWord(raw, i); count == 0 {
				return nil, lostQuotes(raw[i])
			}
			if i < forShell && count == 1 && !needsQuotes(word) {
				word = args[i] // Without quotes the command may need no shell, so that it also runs on Windows PCs.
			}
		} else if i < inCommand && o.Shell != "pwsh" && o.endsAtQuotedSpace(raw[i:min(inCommand, i+maxTrace)]) {
			return nil, lostQuotes(raw[i]) // pwsh is exempt, because its current versions escape quotes.
		}
		words, i = append(words, word), i+count
	}
	return words, nil
}

// maxTrace is the number of arguments in which the trace of a quoted space is searched.
const maxTrace = 16

// endsAtQuotedSpace reports whether the first argument is probably the part of a word before " ", as in awk '{print $1" "$2}'.
func (o *Options) endsAtQuotedSpace(raw []string) bool {
	isUnclosed := strings.Count(raw[0], "{") > strings.Count(raw[0], "}") || !o.Quote && strings.Count(raw[0], "'")%2 == 1
	return quotedSpace.MatchString(strings.Join(raw, "")) || isUnclosed && len(raw) > 1 && endsWithQuote(raw[0]) && startsWithQuote(raw[1])
}

// typedWord returns the word that starts at raw[first], and the number of arguments that it spans. That is 0 if the word is unclear.
func typedWord(raw []string, first int) (word string, count int) {
	last := first
	for startsWithQuote(raw[first]) && !endsWithQuote(raw[last]) {
		if last++; last == len(raw) || startsWithQuote(raw[last]) && !continuesWord.MatchString(raw[last]) {
			return "", 0
		}
	}
	word, count = strings.TrimRight(strings.Join(raw[first:last+1], ""), " \t"), last+1-first
	switch {
	case strings.Count(word, `"`)%2 != 0 || strings.Contains(word, `\"`):
		return "", 0
	case startsWithQuote(word) && hasUnquotedSpace(word[1:len(word)-1]):
		return word[1 : len(word)-1], count
	case count > 1 || endsWithQuote(word) && !quotedOption.MatchString(word) && followsQuotedWord(raw, first):
		return "", 0 // It may be the end of an earlier word, as in "grep " a" {}".
	}
	return word, 1
}

func startsWithQuote(raw string) bool { return strings.HasPrefix(raw, `"`) }

func endsWithQuote(raw string) bool { return strings.HasSuffix(strings.TrimSpace(raw), `"`) }

// followsQuotedWord reports whether an earlier argument of the same command or source starts with a quote.
func followsQuotedWord(raw []string, position int) bool {
	for _, earlier := range slices.Backward(raw[:position]) {
		if startsWithQuote(earlier) || isSeparator(strings.TrimSpace(earlier)) {
			return startsWithQuote(earlier)
		}
	}
	return false
}

// hasUnquotedSpace reports whether PowerShell would add quotes around a word.
func hasUnquotedSpace(word string) bool {
	for i, part := range strings.Split(word, `"`) {
		if i%2 == 0 && strings.ContainsFunc(part, unicode.IsSpace) {
			return true
		}
	}
	return false
}

// needsQuotes reports whether a part of a command may have another meaning without its double quotes.
func needsQuotes(word string) bool {
	for i, part := range strings.Split(replacement.ReplaceAllString(word, "x"), `"`) {
		if shellSyntax.MatchString("/"+winpath.ToSlash(part)) || i%2 == 1 && (part == "" || strings.ContainsFunc(part, unicode.IsSpace)) {
			return true
		}
	}
	return false
}

func lostQuotes(raw string) error {
	return jobs.WithHint(
		jobs.Errorf(jobs.Invalid, "PowerShell has not escaped the double quotes near %.60s, so the line is ambiguous and nothing was run", strings.TrimSpace(raw)),
		`put the command in one pair of double quotes with single ones inside, as in "cut -d' ' -f1 {}", and end no word with a backslash; `+
			"or use PowerShell 7.3 or later")
}
