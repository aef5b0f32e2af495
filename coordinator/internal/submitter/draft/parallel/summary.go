package parallel

import (
	"regexp"
	"slices"
	"strings"
)

// valueReference matches the ways in which a translated command refers to a value. It captures the position and the part of the path.
var valueReference = regexp.MustCompile(`(?:\$\{arg|"\$PARALLEL_ARG|\$\$\{PARALLEL_ARG)(\d*)(?i:[._](noext|name|dir|stem))?[}"]`)

// Summary returns a job's command roughly as its user has typed it. It is for display, and is not valid shell syntax.
func Summary(args []string) string {
	if len(args) == 3 && slices.Equal(args[:2], []string{"bash", "-c"}) {
		args = args[2:]
	}
	line := valueReference.ReplaceAllStringFunc(strings.Join(args, " "), func(found string) string {
		match := valueReference.FindStringSubmatch(found)
		for suffix, part := range pathParts {
			if strings.EqualFold(part, "."+match[2]) {
				return "{" + match[1] + suffix + "}"
			}
		}
		return "{" + match[1] + "}"
	})
	return strings.Join(strings.Fields(strings.NewReplacer("$${", "${", `"$PARALLEL_UNIT"`, "${unit}").Replace(line)), " ")
}
