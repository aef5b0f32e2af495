package sent

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

var (
	privateExtensions = strings.Fields(".env .key .pem .p8 .p12 .pfx .ppk .jks .keystore .keytab .kdbx .ovpn .tfstate .tfvars")
	// privateWords match one word of a path, or two adjacent words.
	privateWords = strings.Fields("credential credentials creds secret secrets password passwords passwd htpasswd pgpass netrc token " +
		"apikey apikeys accesskey accesskeys privatekey serviceaccount kubeconfig idrsa iddsa idecdsa ided private confidential")
)

// LooksPrivate reports whether a file or one of its folders is hidden, or is named like a credential.
func LooksPrivate(file string) bool {
	if file == ".venv/bin/activate" { // Many scripts source it, and its contents are checked then.
		return false
	}
	file = strings.ReplaceAll(file, "../", "") // A parent folder is not hidden.
	if strings.HasPrefix(file, ".") || strings.Contains(file, "/.") || slices.Contains(privateExtensions, strings.ToLower(path.Ext(file))) {
		return true
	}
	previous := ""
	for _, word := range lowerCaseWords(file) {
		if slices.Contains(privateWords, word) || slices.Contains(privateWords, previous+word) {
			return true
		}
		previous = word
	}
	return false
}

const (
	secretWords = `(?i)passw|passphrase|secret|credential|(api|access|private|license|auth)[_-]?(key|token)|^token$`
	// propertyWords end the name of a fact about a credential, and keyUses start the name of a key in a table.
	propertyWords, keyUses = `(file|path|dir|limit|count|name|type|pattern|column)$`, `sort|join|group|primary`
)

var (
	// setting captures a name, and its literal value or default.
	setting = regexp.MustCompile(`([\w-]+)(?:="?\$\{\w+:?[-=]|=|:[-=])(?:\$?'([^'\s][^'\n]{0,8})|"?([^\s"'$;}\x60][^\s"';}]{0,8}))`)
	// A secretName counts with any value. A vagueName has other uses too, so it counts only with a value as long as a password.
	secretName   = regexp.MustCompile(secretWords)
	vagueName    = regexp.MustCompile(`(?i)(pass|pwd|token|_key|(^|[_-])(pw|auth)|_pat|(?-i:^PAT|[A-Z]KEY))(_|\d*$)`)
	harmlessName = regexp.MustCompile(`(?i)[_-]` + propertyWords + `|^-*(` + keyUses + `|first|low|high|band|by)[_-]?(key|pass)$`)
	// ordinaryWord matches the words that only contain the name of a credential.
	ordinaryWord = regexp.MustCompile(`(?i)(com|over)pass|secret(ion|or|ar|ed)`)
	loginInWords = regexp.MustCompile(`://[^/:@\s]*:([^/@\s${<%]|%\d)[^/@\s]*@|(\b[Bb]earer|--password) ["']?[^\s$"'{<%,+-]|` +
		`\bmysql\w* (.* )?-p[^\s$"]|\bcurl (.* )?-u ?\S+:[^\s$"]`)
)

// NamePatterns has regular expressions for the names of credentials, in the syntax that Go and Python share.
type NamePatterns struct {
	Secret   string `json:"secret"`
	Vague    string `json:"vague"`
	Harmless string `json:"harmless"` // overrides the others
}

// NamesInMemory returns the patterns with which a client searches its own variables and objects. They cover more names than the search
// of files does, because they are not applied to prose or data.
func NamesInMemory() NamePatterns {
	return NamePatterns{
		Secret:   secretWords + `|(^|_)(pass|pw)$|pwd$|^authorization$|connection_string`,
		Vague:    vagueName.String(),
		Harmless: `(?i)_` + propertyWords + `|^(` + keyUses + `)_key$`,
	}
}

// MayHoldCredentials reports whether shell code seems to contain a password or key, also in a comment.
func MayHoldCredentials(code string) bool {
	for rest := strings.ReplaceAll(code, "${PWD:", ""); ; {
		match := setting.FindStringSubmatchIndex(rest)
		if match == nil {
			return loginInWords.MatchString(code)
		}
		if isCredential(rest[match[2]:match[3]], max(match[5]-match[4], match[7]-match[6])) {
			return true
		}
		rest = rest[match[3]:] // The value may have settings of its own, as a connection string does.
	}
}

// isCredential judges a setting by its name and the length of its value.
func isCredential(name string, length int) bool {
	const minPassword = 4
	rest := ordinaryWord.ReplaceAllString(name, "x")
	return !harmlessName.MatchString(name) && (secretName.MatchString(rest) || vagueName.MatchString(rest) && length >= minPassword)
}

// lowerCaseWords splits a name such as aws/serviceAccount_key2.json into its words.
func lowerCaseWords(name string) []string {
	var spaced strings.Builder
	afterLowerCase := false
	for _, r := range name {
		if afterLowerCase && unicode.IsUpper(r) {
			spaced.WriteByte(' ')
		}
		spaced.WriteRune(unicode.ToLower(r))
		afterLowerCase = unicode.IsLower(r)
	}
	return strings.FieldsFunc(spaced.String(), func(r rune) bool { return !unicode.IsLetter(r) })
}
