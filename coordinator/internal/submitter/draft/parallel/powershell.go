package parallel

import (
	"encoding/base64"
	"html"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/text/encoding/unicode"

	"idlegrid/jobs"
)

var (
	// serializedValue captures the first value in the XML to which PowerShell converts the argument after -a.
	serializedValue     = regexp.MustCompile(`<LST><\w+>([^<]*)<`)
	plainPowerShellWord = regexp.MustCompile(`^(-\w+|(--|[\pL\d_./\\:*?+])[-\pL\d_./\\:*?=,+]*)$`)
	// listingHeader matches the heading of the table that Get-ChildItem writes into a pipe.
	listingHeader = regexp.MustCompile(`^(Unix)?Mode\s.*\sLastWriteTime\s`)
)

// CheckPowerShell refuses gridctl's arguments if PowerShell has taken an unquoted placeholder for a script block. The error has the
// corrected line.
//
// Running that line would not be safe, because the rewriting loses information: "wc -c {}" arrives as "wc {}" does, and "out/{}" as
// "out/ {}". PowerShell also redirects such a command's standard error, so gridctl could not ask before it sends a private file.
func CheckPowerShell(args []string) error {
	if !isRewritten(args) {
		return nil
	}
	for _, option := range []string{"-outputFormat", "-inputFormat"} { // PowerShell appends those that the line lacks.
		if n := len(args) - 2; n > 0 && args[n] == option {
			args = args[:n]
		}
	}
	words := originalWords(args)
	for i, word := range words {
		if !plainPowerShellWord.MatchString(word) {
			words[i] = `"` + strings.NewReplacer("`", "``", "$", "`$", `"`, "`\"").Replace(word) + `"`
		}
	}
	return jobs.WithHint(jobs.Errorf(jobs.Invalid, "PowerShell has rewritten a placeholder that is not in quotes, so nothing was run"),
		"quote each word that has braces; compare this line with yours, because PowerShell may have dropped a -c or a word such as {}.txt: gridctl %s",
		strings.Join(words, " "))
}

// isRewritten recognises PowerShell's two format options. It appends them, unless the line has -i or -o: "-i {} -o {}" makes both xml.
func isRewritten(args []string) bool {
	in, out := slices.Index(args, "-inputFormat"), slices.Index(args, "-outputFormat")
	if !slices.Contains(args, "parallel") || min(in, out) < 0 || max(in, out) == len(args)-1 {
		return false
	}
	return max(in, out) == len(args)-2 || args[in+1] == "xml" && args[out+1] == "xml" && !slices.ContainsFunc(args, replacement.MatchString)
}

// originalWords undoes PowerShell's rewriting as far as possible.
func originalWords(args []string) (words []string) {
	if args[0] == "-noninteractive" { // Editors add it.
		args = args[1:]
	}
	for i := 0; i < len(args); i++ {
		decoded, isEncoded := decodePowerShell(args[min(i+1, len(args)-1)])
		switch value := serializedValue.FindStringSubmatch(decoded); {
		case args[i] == "-encodedCommand":
			if isEncoded { // Windows PowerShell drops the empty text of {}.
				i++
			}
			if n := len(words) - 1; n >= 0 && strings.TrimRight(words[n], `/\=_`) != words[n] {
				words[n] += "{" + decoded + "}"
			} else {
				words = append(words, "{"+decoded+"}")
			}
		case args[i] == "-encodedarguments" && value != nil:
			words, i = append(words, "-a", html.UnescapeString(value[1])), i+1
		case args[i] == "-inputFormat" || args[i] == "-outputFormat": // -i and -o count as abbreviations, and {} as one of xml.
			words = append(words, args[i][:2])
			if !slices.Contains(args, "-encodedCommand") {
				words, i = append(words, "{}"), i+1
			}
		default:
			words = append(words, args[i])
		}
	}
	return words
}

// decodePowerShell decodes base64 of UTF-16. A word such as "data" is valid base64 too, but does not start with a Latin character.
func decodePowerShell(word string) (text string, ok bool) {
	data, err := base64.StdEncoding.DecodeString(word)
	if err != nil || len(data)%2 != 0 || len(data) > 0 && data[1] != 0 {
		return "", false
	}
	data, err = unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM).NewDecoder().Bytes(data)
	return string(data), err == nil
}

// checkPowerShellListing refuses the output of PowerShell's ls or dir, which is a table instead of a list of paths.
func (s source) checkPowerShellListing() error {
	const headingLines = 10
	if s.file == "" || !slices.ContainsFunc(s.values[:min(len(s.values), headingLines)], listingHeader.MatchString) {
		return nil
	}
	return jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s has PowerShell's table of files instead of their paths", s.file),
		`end the command with ::: (ls data\*.csv).FullName, or with ::: data\*.csv`)
}
