package sent

import (
	"bytes"
	"io"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"idlegrid/jobs/calls"
)

// minKeyLength is the length from which a setting such as service_key counts as a key. Shorter values mostly name a column.
const minKeyLength = 12

var (
	// codeExtensions are those of programs and prose, beside the scripts that package calls knows. A value there counts only in quotes.
	codeExtensions = strings.Fields(".c .h .cc .cpp .hpp .cs .java .go .rs .ts .f .f90 .awk .sql .ipynb .rmd .qmd .md .rst .tex .html .css .csv .tsv")
	// assignment captures a name, the quote that opens its value, and the start of that value.
	assignment = regexp.MustCompile(`([\w-]+)\\?["']?\]?\s*(?::\s*str\s*=|:=|<-|[=:])\s*\\?(["']?)([^\s"'\\,;#]{1,16})`)
	// xmlSetting matches <name>value</ and key="name" value="value".
	xmlSetting = regexp.MustCompile(`<([\w-]+)>([^<]+)</|"([\w-]+)"\s+value="([^"]+)`)
	// placeholder matches the start of a value that comes from elsewhere. keyword matches other values that are no text without quotes.
	placeholder = regexp.MustCompile(`^(\$[{(]|[{<]|\$[A-Z_]+$|%\w*[%(s])`)
	keyword     = regexp.MustCompile(`(?i)^([$\[!*&=~|>].*|null|none|nil|true|false|yes|no|on|off)$`)
	// credentialHints are the words without which no line can match.
	credentialHints = strings.Fields("pass pw secret credential key token auth pat bearer ://")
)

// ReadForCredentials applies FileMayHoldCredentials to the start of a script or notebook, and to any other file of up to 64 KiB. Larger
// ones are data.
func ReadForCredentials(name string, f fs.File) (bool, error) {
	const maxSettingsBytes = 64 << 10
	info, err := f.Stat()
	if err != nil || info.Size() > maxSettingsBytes && !calls.HasScriptExtension(name) && !calls.IsNotebook(name) {
		return false, err
	}
	content, err := io.ReadAll(io.LimitReader(f, calls.MaxScript))
	return FileMayHoldCredentials(name, content), err
}

// FileMayHoldCredentials reports whether a text file seems to set a password or key. It has the names of MayHoldCredentials, and also
// knows the syntax of settings files and of string constants in other languages. A file of an unknown kind, such as an editor's backup,
// counts as a settings file.
func FileMayHoldCredentials(name string, content []byte) bool {
	if bytes.HasPrefix(content, []byte{0xff, 0xfe}) || bytes.HasPrefix(content, []byte{0xfe, 0xff}) { // PowerShell writes UTF-16.
		content = bytes.ReplaceAll(content[2:], []byte{0}, nil)
	}
	if bytes.IndexByte(content, 0) >= 0 {
		return false
	}
	text := string(content)
	language := calls.LanguageOfFile(name, text)
	if language == calls.Shell {
		return MayHoldCredentials(text)
	}
	needsQuotes := language != "" || slices.Contains(codeExtensions, strings.ToLower(path.Ext(name)))
	for line := range strings.Lines(text) {
		lower := strings.ToLower(line)
		if slices.ContainsFunc(credentialHints, func(hint string) bool { return strings.Contains(lower, hint) }) && lineHoldsCredentials(line, needsQuotes) {
			return true
		}
	}
	return false
}

func lineHoldsCredentials(line string, needsQuotes bool) bool {
	for rest := xmlSetting.ReplaceAllString(line, ` $1$3="$2$4"`); ; {
		match := assignment.FindStringSubmatchIndex(rest)
		if match == nil {
			return loginInWords.MatchString(line) || strings.Contains(line, "PRIVATE KEY-----")
		}
		name, isQuoted, value := rest[match[2]:match[3]], match[5] > match[4], rest[match[6]:match[7]]
		isInString := strings.HasSuffix(rest[:match[2]], ";") && rest[match[3]] == '=' // as in the connection string "UID=a;PWD=b"
		isLiteral := isQuoted || (isInString || !needsQuotes) && !keyword.MatchString(value)
		if isLiteral && !placeholder.MatchString(value) && isCredential(name, significantLength(name, value)) {
			return true
		}
		rest = rest[match[3]:]
	}
}

// significantLength is 0 for the values with which a vague name is an ordinary setting, as in max_token: 4096 or label_key: target.
func significantLength(name, value string) int {
	if _, err := strconv.ParseFloat(strings.TrimRight(value, "]})"), 64); err == nil ||
		strings.Contains(strings.ToLower(name), "_key") && len(value) < minKeyLength {
		return 0
	}
	return len(value)
}
