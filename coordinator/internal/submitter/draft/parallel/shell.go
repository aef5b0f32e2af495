package parallel

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/jobs"
)

// markerEdge is a private-use character. The shell's parser takes it for part of a word.
const markerEdge = "\uE000"

var (
	// marker stands for one use of a value while a script is parsed. It captures the name of the value's variable, and its suffix.
	marker = regexp.MustCompile(markerEdge + `\d+_(\w+)(@@?|)` + markerEdge)

	// innerShell matches the commands that run text as a script.
	innerShell = regexp.MustCompile(`(^|[^\w.-])(ba|da|k|z)?sh( +[-+]\S+| +pipefail)*( +-\w*[cs]\w*\b| *($|[<>;|&)\n]))|\b(eval|trap)\b`)
	// arithmetic matches the constructs that may expand text a second time.
	arithmetic = regexp.MustCompile(`\(\(|\[\[|\$\[|\b(let|declare|typeset|local|readonly)\b`)
	// subscript matches a value such as a[$(b)]. Bash runs b wherever it expects a number or the name of a variable.
	subscript = regexp.MustCompile("(?s)\\w\\[.*(\\$[({]|`).*\\]")
)

// The suffixes of the marker of a variable that may be unset. The space before such a value must vanish with it.
const (
	optional           = "@"
	optionalAfterSpace = "@@"
)

// newMarker returns a marker that is unique for each position in a script.
func newMarker(position int, variable, suffix string) string {
	return fmt.Sprintf("%s%d_%s%s%[1]s", markerEdge, position, variable, suffix)
}

// insertVariables replaces each marker with its variable, quoted so that the value becomes part of one word.
func insertVariables(script string) (string, error) {
	statements, err := calls.Parse(script)
	if err != nil {
		return "", refuseScript("the command is not valid shell syntax: %s", marker.ReplaceAllString(err.Error(), "{}"))
	}
	formats := map[string]string{} // by marker; those in comments have none
	var path []syntax.Node
	syntax.Walk(&syntax.File{Stmts: statements}, func(node syntax.Node) bool {
		if node == nil {
			path = path[:len(path)-1]
			return true
		}
		path = append(path, node)
		for _, found := range marker.FindAllString(textOf(node), -1) {
			before, _, _ := strings.Cut(script, found)
			format, formatErr := variableFormat(path, before)
			formats[found], err = format, cmp.Or(err, formatErr)
		}
		return true
	})
	return marker.ReplaceAllStringFunc(script, func(found string) string {
		format, match := cmp.Or(formats[found], unquotedFormat), marker.FindStringSubmatch(found)
		name, space := match[1], strings.Repeat(" ", max(0, len(match[2])-len(optional)))
		switch {
		case match[2] == "":
			return fmt.Sprintf(format, name)
		case format == unquotedFormat:
			return fmt.Sprintf(`${%s+%s"$%[1]s"}`, name, space)
		case format == doubleQuotedFormat:
			return fmt.Sprintf("${%s+%s$%[1]s}", name, space)
		}
		return fmt.Sprintf(format, fmt.Sprintf("{%s+%s$%[1]s}", name, space))
	}), err
}

// How a variable is written outside quotes, and within double quotes.
const (
	unquotedFormat     = `"$%s"`
	doubleQuotedFormat = "${%s}"
)

func textOf(node syntax.Node) string {
	switch node := node.(type) {
	case *syntax.Lit:
		return node.Value
	case *syntax.SglQuoted:
		return node.Value
	}
	return ""
}

// variableFormat returns how a variable is written in the last node of path. before is the script up to that place.
func variableFormat(path []syntax.Node, before string) (string, error) {
	for _, node := range path {
		switch node := node.(type) {
		case *syntax.ParamExp, *syntax.ExtGlob:
			return "", refuseScript("a value cannot be inserted into ${…} or an extended glob")
		case *syntax.Redirect:
			if slices.Contains([]syntax.RedirOperator{syntax.Hdoc, syntax.DashHdoc, syntax.DplOut}, node.Op) {
				return "", refuseScript("a value cannot be inserted into a here-document or after >&")
			}
		}
	}
	single, isSingle := path[len(path)-1].(*syntax.SglQuoted)
	_, isDouble := path[len(path)-2].(*syntax.DblQuoted)
	switch {
	case isSingle && !single.Dollar:
		return `'"$%s"'`, nil
	case strings.HasSuffix(before, `\`), strings.HasSuffix(before, "$"):
		return "", refuseScript(`a value cannot be inserted directly after $ or \`)
	case isSingle:
		return `'"$%s"$'`, nil
	case isDouble:
		return doubleQuotedFormat, nil
	}
	return unquotedFormat, nil
}

// checkEvaluation refuses values that a script would evaluate after they have been inserted.
func checkEvaluation(script string, all *values) error {
	special := ""
	if innerShell.MatchString(script) {
		special = " \t\n|&;<>()$`\\\"'*?[#{~"
	} else if arithmetic.MatchString(script) {
		special = "$`"
	}
	for _, c := range all.Columns {
		if i := slices.IndexFunc(c.Values, func(v string) bool { return strings.ContainsAny(v, special) || subscript.MatchString(v) }); i >= 0 {
			return refuseScript("the command may evaluate text a second time, so the value %.60q could become shell syntax", c.Values[i])
		}
	}
	return nil
}

func refuseScript(format string, args ...any) error {
	return jobs.WithHint(jobs.Errorf(jobs.Invalid, format, args...), "put the command into a script, and pass {} as its argument")
}
