package unsent

import (
	"regexp"
	"strings"
)

// These patterns cover Python, R, Perl, Ruby, Julia, JavaScript, Lua and awk well enough to find names, without parsing any of them.
var (
	// token matches a comment, a long string or a string. Only the last is captured.
	token = regexp.MustCompile(`(?:^|[^$])#[^\n]*|(?m:^\s*(?://|%|--)[^\n]*)|(?s:""".*?"""|'''.*?''')|"((?:[^"\\\n]|\\.)*)"|'((?:[^'\\\n]|\\.)*)'`)
	// variableBefore matches the code before a string that names a variable, and bareVariable a variable without a string.
	variableBefore = regexp.MustCompile(`(?i)(environ(\.get\(|\.pop\(|\.setdefault\(|\[)|getenv\(|\bENV(\[|\{|\.fetch\(|, *))\s*$`)
	variableAfter  = regexp.MustCompile(`^\s+(not\s+)?in\s+(os\.)?environ\b`)
	assignment     = regexp.MustCompile(`^[]}]\s*=[^=]`)
	bareVariable   = regexp.MustCompile(`\$ENV\{(\w+)\}|process\.env\.(\w+)`)
	// computedVariable matches code that reads a variable whose name is not a literal, and possibleVariable such a name in a string.
	computedVariable = regexp.MustCompile(`(environ(\.get\(|\[)|getenv\()\s*[A-Za-z_]+\s*[],)]|\bexpandvars\(`)
	possibleVariable = regexp.MustCompile(`^[A-Z][A-Z\d_]+$|\$\{?\w+`)
	// computedPart matches the fields of format strings.
	computedPart = regexp.MustCompile(`[$#]?\{[^{}]*\}|%[-0-9.]*[sdif]|\$\w+`)
	// joiner matches the code between two strings that are parts of one path.
	joiner              = regexp.MustCompile(`^\)? */ *[fr]?$|^\)\.(r?glob|joinpath)\([fr]?$`)
	listJoiner          = regexp.MustCompile(`^, *[fr]?$`)
	joinCall            = regexp.MustCompile(`(join|joinpath|file\.path|here|Path)\([^()]*$`)
	listingCall         = regexp.MustCompile(`\b(i?glob|listdir|scandir|walk|walkdir|list\.files|list\.dirs|dir|readdir\w*|opendir)\(\s*([\w.]+\()?(path *= *)?[fr]?$`)
	globInCurrentFolder = regexp.MustCompile(`(\bglob|\bSys|Path\(\)|cwd\(\))\.glob\([fr]?$`)
	listingNext         = regexp.MustCompile(`^\)\.(iterdir|walk)\(`)
)

// maxContext bounds the code before and after a string that is searched, in bytes.
const maxContext = 120

// literal is a string in a script, with the code around it on its line.
type literal struct {
	text, before, after string
	start, end          int
}

// codeMentions returns the mentions in a script of any language but a shell's.
func codeMentions(code string) (mentions []mention) {
	literals := literalsIn(code)
	if computedVariable.MatchString(code) {
		for _, l := range literals {
			for _, name := range possibleVariable.FindAllString(l.text, -1) {
				mentions = append(mentions, mention{text: strings.TrimLeft(name, "${"), use: useVariable})
			}
		}
	}
	for i := 0; i < len(literals); i++ {
		l := literals[i]
		if variableBefore.MatchString(l.before) && !assignment.MatchString(l.after) || variableAfter.MatchString(l.after) {
			mentions = append(mentions, mention{text: l.text, use: useVariable})
			continue
		}
		isListed := listingCall.MatchString(l.before)
		for ; i+1 < len(literals) && l.isJoinedBy(code[l.end:literals[i+1].start]); i++ {
			next := literals[i+1]
			if strings.HasSuffix(strings.TrimRight(next.before, "fr"), ".rglob(") {
				l.text += "/**"
			}
			isListed = isListed || listingCall.MatchString(next.before)
			l.text, l.end, l.after = strings.TrimSuffix(l.text, "/")+"/"+next.text, next.end, next.after
		}
		m := mention{text: computedPart.ReplaceAllString(l.text, "*"), computed: computedPart.MatchString(l.text) || l.isGlobInOtherFolder()}
		if isListed || listingNext.MatchString(l.after) {
			m.use = useList
		}
		mentions = append(mentions, m)
	}
	for _, match := range bareVariable.FindAllStringSubmatch(code, -1) {
		mentions = append(mentions, mention{text: match[1] + match[2], use: useVariable})
	}
	return append(mentions, implicitMentions(codeDependencies, code, "")...)
}

func literalsIn(code string) (literals []literal) {
	for _, match := range token.FindAllStringSubmatchIndex(code, -1) {
		start, end := max(match[2], match[4]), max(match[3], match[5])
		if start < 0 {
			continue
		}
		before, after := code[max(0, match[0]-maxContext):match[0]], code[match[1]:min(len(code), match[1]+maxContext)]
		after, _, _ = strings.Cut(after, "\n")
		literals = append(literals, literal{
			text: strings.ReplaceAll(code[start:end], `\\`, `\`), before: before[strings.LastIndex(before, "\n")+1:], after: after,
			start: match[0], end: match[1],
		})
	}
	return literals
}

// isJoinedBy reports whether some code makes the next string a further part of this path.
func (l *literal) isJoinedBy(code string) bool {
	return joiner.MatchString(code) || listJoiner.MatchString(code) && joinCall.MatchString(l.before)
}

// isGlobInOtherFolder reports whether a pattern without a folder applies to one that is only known when the script runs.
func (l *literal) isGlobInOtherFolder() bool {
	return l.text != "" && !hasFixedPart(l.text) && strings.Contains(l.before, ".glob(") && !globInCurrentFolder.MatchString(l.before)
}
