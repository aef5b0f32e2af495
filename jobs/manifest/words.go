package manifest

import (
	"strings"

	"idlegrid/jobs/lazy"
)

// typography matches the characters that look like a space, an opening quote or an option's hyphen, and that job.yaml needs in quotes.
var typography = lazy.Regexp(`\p{Zs}|(^|=)[“„‘‚]|^[–—−]`)

// JoinWords returns a command line that a POSIX shell splits into exactly these words. It is the Program of a native job, so a change
// would change all seeds.
func JoinWords(words []string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		if quoted[i] = word; !IsPlainWord(word) || typography().MatchString(word) {
			quoted[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	return strings.Join(quoted, " ")
}

// IsPlainWord reports whether a shell reads the text as one literal word.
func IsPlainWord(text string) bool {
	return text != "" && !strings.ContainsFunc(text, func(r rune) bool {
		return r < 0x80 && !IsAlphanumeric(r) && !strings.ContainsRune("_-+=.,/:@%", r)
	})
}
