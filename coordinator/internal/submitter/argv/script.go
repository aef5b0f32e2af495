package argv

import (
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// WalkScript calls syntax.Walk for each statement of a shell script, up to the first syntax error. Reporting that error is left to
// the shell that runs the script.
func WalkScript(script string, visit func(syntax.Node) bool) {
	script = strings.ToValidUTF8(script, "\uFFFD") // Shells accept other encodings, such as Latin-1, but the parser does not.
	// The parser stops at an error, but may yield it twice. Leaving the loop early would then panic.
	for statement, err := range syntax.NewParser().StmtsSeq(strings.NewReader(script)) {
		if err == nil {
			syntax.Walk(statement, visit)
		}
	}
}
