package manifest

import (
	"regexp"
	"strings"
)

// In the patterns below, fileMark stands for an expression whose value is a file's name.
const (
	fileMark    = "\x00"
	shellWord   = `"?` + fileMark + `"?(?:$|[\s;&|)<>` + "`])"
	commandHead = `(?:^|[;&|({` + "`" + `]|\b(?:do|then|else)\s)\s*(?:\w+=\S*\s+)*`
	otherWords  = `(?:[ \t](?:'[^']*'|"[^"\n]*"|[^'"\n;&|<>()])*)?[ \t]`
)

var (
	// readsFile matches a redirection, an operand of a common filter, and a call such as open or read_csv in Python or R.
	readsFile = regexp.MustCompile(`(?m)(?:^|[^<])<\s*` + shellWord +
		`|` + commandHead + `(?:cat|tac|sort|wc|cut|head|tail|[ef]?grep|sed|[gm]?awk|paste|join|comm|nl|rev|shuf|cksum|md5sum|sha\d+sum)` + otherWords + shellWord +
		`|\b(?:open|read[\w.]*|fread|scan\w*|loadtxt|genfromtxt)\(\s*` + fileMark + `\s*[,)]` +
		`|` + fileMark + `\)?\.read_(?:text|bytes)\(`)
	// writesFile matches the common ways to create a file.
	writesFile = regexp.MustCompile(`(?m)(?:>|\s-o|\s--output|\bof=)\s*` + shellWord +
		`|` + commandHead + `(?:tee|cp|mv)` + otherWords + shellWord +
		`|` + fileMark + `\s*,(?:[^()\n]*mode\s*=)?\s*["'][wax][bt+]*["']|` + fileMark + `\)?\.write_` +
		`|\b(?:write|to_|save)[\w.]*\((?:[^\n]*,)?\s*` + fileMark + `\s*[,)]`)
	// assignsFile captures a variable that is set to the file's name.
	assignsFile = regexp.MustCompile(`(?m)(\w+)(?:: \w+)? *(?:=|<-) *(?:[\w.]*Path\()?"?` + fileMark + `"?\)?\s*(?:$|;|&&)`)
)

// evidentlyReads reports whether code in a shell, Python or R reads a file that it does not also write. names are the templates and
// environment variables that give the file's name. It follows one assignment to another variable.
func evidentlyReads(code string, names []string) bool {
	code = stringOrComment.ReplaceAllString(strings.ReplaceAll(code, fileMark, " "), "$1")
	for _, name := range names {
		code = markUses(code, name)
	}
	marked := map[string]bool{}
	for _, assignment := range assignsFile.FindAllStringSubmatch(code, -1) {
		if name := assignment[1]; !marked[name] {
			marked[name] = true
			withoutDollar := regexp.MustCompile(`([(,] *)` + name + `\b|\b` + name + `(\.(?:read|write)_)`)
			code = withoutDollar.ReplaceAllString(markUses(code, name), "${1}"+fileMark+"${2}")
		}
	}
	return readsFile.MatchString(code) && !writesFile.MatchString(code)
}

// markUses replaces each use of a template or an environment variable by fileMark.
func markUses(code, name string) string {
	if strings.Contains(name, "${") {
		return strings.ReplaceAll(code, name, fileMark)
	}
	name = regexp.QuoteMeta(name)
	uses := regexp.MustCompile(`\$` + name + `\b|\$\$\{` + name + `\}|[\w.]*(?:environ|environ\.get|getenv)[(\[]["']` + name + `["'][)\]]`)
	return uses.ReplaceAllString(code, fileMark)
}
