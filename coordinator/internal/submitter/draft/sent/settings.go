package sent

import (
	"bytes"
	"cmp"
	"io"
	"iter"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/jobs/textfile"
)

const (
	// minKeyLength is the length from which a setting such as service_key counts as a key. Shorter values mostly name a column.
	minKeyLength = 12
	// maxIndexDigits bounds the number that a vocabulary in JSON has for a word such as "password".
	maxIndexDigits = 6
	// maxContext is the number of bytes that are examined on each side of a name, so that long lines of data take little time.
	// maxURLLength is larger, because a URL may have a long token as its password.
	maxContext, maxURLLength = 200, 4000

	maxScriptBytes   = 64 << 20
	maxSettingsBytes = 64 << 10

	// The quotes of a notebook's code have a backslash.
	quote    = `\\?["']`
	operator = `:=|<<?-|=>|[=:]`
)

var (
	// codeExtensions are those of programs, prose and data, beside the scripts that package calls knows. A value there needs quotes.
	codeExtensions = strings.Fields(".c .h .cc .cpp .hpp .cs .java .go .rs .ts .f .f90 .awk .sql .pm .php .ps1 .pyi .pyx .scala " +
		".ipynb .rmd .qmd .md .rst .tex .bib .html .css .csv .tsv .jsonl .fastq .fq .sam .vcf")
	// nameHints are the words of which a credential's name has one. loginHints are the starts of the texts that login matches.
	nameHints  = strings.Fields("pass pw secret credential key token auth pat")
	loginHints = []string{"://", "bearer", "--password", "mysql", "curl", "private key"}
	login      = regexp.MustCompile(`^(` + loginInWords.String() + `|PRIVATE KEY-----)`)

	// quotedValue matches the text after a name. It captures the comma of an argument, the opening quote, and the value.
	quotedValue = regexp.MustCompile(`^(?:(?:` + quote + `)?\]?[ \t]*(?:(?::[\w.\[\]| ]*=|<<?-|=>?)\s*|:[ \t]*)(?:\(\s*)?` + // an assignment; after a colon, a new line has a docstring
		`|"\s+value=|` + quote + `(?:, *default *=|[)\]] or|(,) *(?:\w+ *=)?) *)` + // an XML attribute, or a default
		`(?i:[rbfu]{0,2})("""|'''|(?:\\"){3}|` + quote + `)((?:[^\s"'\\]|\\[^"'])[^"'\n]*)`)
	// bareValue captures an operator and the start of a value without quotes. xmlValue captures the text of an element.
	bareValue = regexp.MustCompile(`^(?:` + quote + `)?\]?[ \t]*(` + operator + `)[ \t]*([^\s"'\\,;#]{1,16})`)
	xmlValue  = regexp.MustCompile(`^"?> *([^<\s][^<\n]*)</`)

	// These match the text before a name: in getenv("NAME", "default"), in XML, in a connection string or URL, and in YAML.
	beforeLookup    = regexp.MustCompile(`(get|getenv|setdefault)\(` + quote + `$`)
	beforeElement   = regexp.MustCompile(`(<|(name|key)=")[\w.:-]*$`)
	beforeParameter = regexp.MustCompile(`([;&?]|\w=[^\s,]* )$`)
	beforeKey       = regexp.MustCompile(`(^\W*|\{(.*,)? *"?)[\w.-]*$`)

	// placeholder matches a path, and the start of a value that comes from elsewhere.
	placeholder = regexp.MustCompile(`^(\$[{(]|\{.*[}\[(]|<.*>|\$[A-Z_]+\b|\$[a-z_]+([ &;]|$)|%\w*[%(s]|/[a-z]+(/|$))`)
	// keyword matches an operator and a value that is no text without quotes. YAML gives a meaning to more characters.
	keyword = regexp.MustCompile(`(?i)^(:[$!*&|>].*|(` + operator + `)([\[{<=~].*|\*+|null|none|nil|true|false|yes|no|on|off))$`)
	// textToken matches a word or a marker such as [PAD], which programs for text call a token.
	textToken = regexp.MustCompile(`^[\[#]*(\pL{1,11}|\pL\p{Ll}+)\]?$`)
	// fieldName matches the names of columns and the paths that a setting such as batch_key has.
	fieldName = regexp.MustCompile(`^\pL\p{Ll}*([_/.]+(\pL\p{Ll}*|\pL?\d{1,4}))+[_/.]?$`)
	// verdict matches the values of a name such as qc_pass.
	verdict = regexp.MustCompile(`(?i)^((pass|fail)(ed)?|true|false)$`)
)

// FindPassword returns the number of a file's first line that seems to set a password or key, or 0. language is optional, and applies if
// the file does not show its own. Only the start of a large file is searched, unless that is a script.
func FindPassword(name string, language calls.Language, r io.Reader) (line int, _ error) {
	limit := int64(maxSettingsBytes)
	if language != "" || calls.HasScriptExtension(name) || calls.IsNotebook(name) {
		limit = maxScriptBytes
	}
	content, err := io.ReadAll(io.LimitReader(r, limit))
	text := textfile.Decode(content)
	if line = passwordLine(name, language, text); line == 0 && !bytes.HasSuffix(content, text) {
		// A program may have appended plain bytes to UTF-16. They are garbled in the text, but other machines can read them.
		line = passwordLine(name, language, bytes.ReplaceAll(content, []byte{0}, nil))
	}
	return line, err
}

// passwordLine has the names of MayHoldCredentials, and also knows the syntax of settings files and of string constants in other
// languages. A text file of an unknown kind, such as an editor's backup, counts as a settings file.
func passwordLine(name string, language calls.Language, content []byte) (number int) {
	text := string(content)
	language = cmp.Or(calls.LanguageOfFile(name, text), language)
	if language == "" && strings.Contains(text, "\x00") {
		return 0
	} else if language == calls.Shell {
		hints := slices.Concat(nameHints, loginHints)
		return 1 + slices.IndexFunc(strings.Split(text, "\n"), func(line string) bool {
			lower := strings.ToLower(line)
			return slices.ContainsFunc(hints, func(hint string) bool { return strings.Contains(lower, hint) }) && MayHoldCredentials(line)
		})
	}
	needsQuotes := language != "" || slices.Contains(codeExtensions, strings.ToLower(path.Ext(name)))
	lower, first := lowerASCII(content), len(text)
	isCandidate := map[string]bool{} // Data repeats its names.
	for start, end := range wordsWith(lower, nameHints) {
		before, word, after := text[max(0, start-maxContext):start], text[start:end], text[end:min(len(text), end+maxContext)]
		if _, isKnown := isCandidate[word]; !isKnown {
			isCandidate[word] = isCredential(word, minKeyLength)
		}
		if start < first && isCandidate[word] && setsCredential(before[strings.LastIndexByte(before, '\n')+1:], word, after, needsQuotes) {
			first = start
		}
	}
	for _, hint := range loginHints {
		length := maxContext
		if hint == "://" {
			length = maxURLLength
		}
		for start := range positionsOf(lower, hint) {
			if start < first && login.MatchString(text[start:min(len(text), start+length)]) {
				first = start
			}
		}
	}
	if first == len(text) {
		return 0
	}
	return 1 + strings.Count(text[:first], "\n")
}

// lowerASCII keeps the position of every byte, unlike bytes.ToLower.
func lowerASCII(text []byte) []byte {
	lower := slices.Clone(text)
	for i, c := range lower {
		if 'A' <= c && c <= 'Z' {
			lower[i] += 'a' - 'A'
		}
	}
	return lower
}

func positionsOf(text []byte, part string) iter.Seq[int] {
	return func(yield func(int) bool) {
		for at := 0; ; at += len(part) {
			next := bytes.Index(text[at:], []byte(part))
			if at += next; next < 0 || !yield(at) {
				return
			}
		}
	}
}

// wordsWith yields the start and end of the words of a lower-case text that contain a hint, once for each hint.
func wordsWith(text []byte, hints []string) iter.Seq2[int, int] {
	const letters = "abcdefghijklmnopqrstuvwxyz0123456789_-"
	return func(yield func(start, end int) bool) {
		for _, hint := range hints {
			end := 0
			for at := range positionsOf(text, hint) {
				if at < end {
					continue
				}
				end = len(text) - len(bytes.TrimLeft(text[at:], letters))
				if !yield(len(bytes.TrimRight(text[:at], letters)), end) {
					return
				}
			}
		}
	}
}

// setsCredential judges a name by the start of its line and the text after it.
func setsCredential(before, name, after string, needsQuotes bool) bool {
	value := literalValue(before, name, after, needsQuotes)
	length := significantLength(name, value)
	return value != "" && !placeholder.MatchString(value) && isCredential(name, length) && (length > 0 || name != "token")
}

// literalValue returns the start of the text to which a name is set, or "".
func literalValue(before, name, after string, needsQuotes bool) string {
	if m := quotedValue.FindStringSubmatchIndex(after); m != nil {
		opening, value := after[m[4]:m[5]], strings.TrimSuffix(after[m[6]:m[7]], `\`)
		endsPrompt := strings.ContainsAny(value[:1], "),;+") && strings.Count(before+after[:m[4]], opening)%2 == 1
		if isArgument := m[2] >= 0; endsPrompt || isArgument && !beforeLookup.MatchString(before) {
			return ""
		}
		return value
	} else if m := xmlValue.FindStringSubmatch(after); m != nil && beforeElement.MatchString(before) {
		return m[1]
	}
	m := bareValue.FindStringSubmatch(after)
	if m == nil {
		return ""
	}
	value := strings.TrimRight(m[2], "]})")
	mayBeIndex := after[0] == '"' && len(value) <= maxIndexDigits
	if keyword.MatchString(m[1]+value) || isNumber(value) && (mayBeIndex || !secretName.MatchString(name)) {
		return ""
	}
	isInString := strings.Count(before, `"`)%2 == 1 || strings.Count(before, `'`)%2 == 1
	isODBC := strings.HasSuffix(before, ";") && name != strings.ToLower(name) // Its string may have started on an earlier line.
	isParameter := after[0] == '=' && (isInString || isODBC) && beforeParameter.MatchString(before)
	isProse := m[1] == ":" && textToken.MatchString(m[2]) && !strings.Contains(strings.ToLower(name), "passw") && !beforeKey.MatchString(before)
	if !isParameter && (needsQuotes || isProse) {
		return ""
	}
	return m[2]
}

func isNumber(value string) bool {
	_, err := strconv.ParseFloat(value, 64)
	return err == nil
}

// significantLength is 0 for the values with which a vague name is an ordinary setting, as in n_pass: "1000" or label_key: target.
func significantLength(name, value string) int {
	name = strings.ToLower(name)
	value, _, _ = strings.Cut(value, " ")
	isShort := len(value) < minSecretLength
	if isShort && isNumber(value) || verdict.MatchString(value) || strings.Contains(name, "key") && (len(value) < minKeyLength || fieldName.MatchString(value)) ||
		strings.Contains(name, "token") && (isShort || textToken.MatchString(value)) {
		return 0
	}
	return len(value)
}
