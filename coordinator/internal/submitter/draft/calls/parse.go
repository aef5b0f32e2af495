package calls

import (
	"cmp"
	"errors"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

var errTooLong = errors.New("it has more than 1 MiB")

// Parse returns the statements of a shell script up to its first error. It bounds the script's length, and the parser bounds its nesting.
func Parse(script string) ([]*syntax.Stmt, error) { return parseWith(syntax.NewParser(), script) }

func parseWith(parser *syntax.Parser, script string) (statements []*syntax.Stmt, lengthErr error) {
	if len(script) > MaxScript {
		script, lengthErr = script[:strings.LastIndexByte(script[:MaxScript], '\n')+1], errTooLong
	}
	script = strings.ToValidUTF8(script, "\uFFFD") // Shells accept other encodings, such as Latin-1, but the parser does not.
	for statement, err := range parser.StmtsSeq(strings.NewReader(script)) {
		if err != nil {
			return statements, cmp.Or(lengthErr, err) // Cutting the script may have caused the error.
		}
		statements = append(statements, statement)
	}
	return statements, lengthErr
}

// scriptFile is a file of the job's folder that a command runs.
type scriptFile struct {
	text       string
	statements []*syntax.Stmt // nil until a shell runs it
}

// open returns a file that exists. Recent files are cached, because many units may source the same one.
func (r *reader) open(name string) *scriptFile {
	if r.files[name] == nil {
		text, err := r.job.Read(name)
		if err != nil {
			r.doubtAbout(name + ", which cannot be read,")
		}
		if r.cachedBytes > 4*MaxScript {
			clear(r.files)
			r.cachedBytes = 0
		}
		r.files[name], r.cachedBytes = &scriptFile{text: string(text)}, r.cachedBytes+len(text)
		r.spendOn(r.files[name].text)
	}
	return r.files[name]
}

// parse is Parse that turns an error into a doubt. The unit's shell decides whether the script is valid.
func (r *reader) parse(script string) []*syntax.Stmt {
	if !r.spend(len(script) / 8) {
		return nil
	}
	statements, err := parseWith(r.parser, script)
	if err != nil {
		r.doubtAbout("the rest of " + r.place() + " (" + display(err.Error()) + ")")
	}
	return statements
}
