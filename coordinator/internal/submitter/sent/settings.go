package sent

import (
	"bytes"
	"path"
	"regexp"
	"slices"
	"strings"

	"idlegrid/jobs/calls"
)

var (
	// settingsExtensions are those of the files in which a value needs no quotes.
	settingsExtensions = []string{"", ".txt", ".ini", ".cfg", ".cnf", ".conf", ".config", ".properties", ".yaml", ".yml", ".bat", ".cmd"}
	// assignment captures a name, the quote that opens its value, and the start of that value.
	assignment = regexp.MustCompile(`([\w-]+)\\?["']?\]?\s*(?::\s*str\s*=|:=|<-|[=:])\s*\\?(["']?)([^\s"'\\,;#]{1,16})`)
	// noPassword matches the values that switch a setting, or stand for a value from elsewhere.
	noPassword = regexp.MustCompile(`(?i)^([$%{<\[(!*&=~|>].*|null|none|nil|true|false|yes|no|on|off)$`)
	// credentialHints are the words without which no line can match.
	credentialHints = strings.Fields("pass pw secret credential key token auth pat bearer ://")
)

// FileMayHoldCredentials reports whether a text file seems to set a password or key. It has the names of MayHoldCredentials, and also
// knows the syntax of settings files and of string constants in other languages.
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
	needsQuotes := language != "" || !slices.Contains(settingsExtensions, strings.ToLower(path.Ext(name)))
	for line := range strings.Lines(text) {
		lower := strings.ToLower(line)
		if strings.ContainsAny(line, "=:-") && slices.ContainsFunc(credentialHints, func(hint string) bool { return strings.Contains(lower, hint) }) &&
			lineHoldsCredentials(line, needsQuotes) {
			return true
		}
	}
	return false
}

func lineHoldsCredentials(line string, needsQuotes bool) bool {
	for rest := line; ; {
		match := assignment.FindStringSubmatchIndex(rest)
		if match == nil {
			return loginInWords.MatchString(line) || strings.Contains(line, "PRIVATE KEY-----")
		}
		name, isQuoted, value := rest[match[2]:match[3]], match[5] > match[4], rest[match[6]:match[7]]
		isInString := strings.HasSuffix(rest[:match[2]], ";") && rest[match[3]] == '=' // as in the connection string "UID=a;PWD=b"
		if (isQuoted || isInString || !needsQuotes) && !noPassword.MatchString(value) && isCredential(name, len(value)) {
			return true
		}
		rest = rest[match[3]:]
	}
}
