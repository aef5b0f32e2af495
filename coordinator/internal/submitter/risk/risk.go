// Package risk implements the override --accept-risk. A risk is a notice of the kind notice.Risk. It stops a command, unless the user
// has accepted its name.
//
// A user accepts a risk by its exact name, or by a glob. A glob without a slash matches the files of every folder. For private data, its
// last element must have two literal letters or digits in a row, or a literal extension, so that no glob sends everything.
//
// The name of a risk to results starts with its topic, as in missing:.env; see notice.Topic. It never covers private data, and the
// name of private data never covers it. Its subject may be any glob, or a folder.
package risk

import (
	"fmt"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	"idlegrid/jobs/notice"
)

// Flag is the name of gridctl's flag.
const Flag = "accept-risk"

// maxRemedyNames is the number of risks that a remedy names one by one.
const maxRemedyNames = 20

var (
	// alternatives matches the parts of a glob that only look literal.
	alternatives = regexp.MustCompile(`[\[{].*[\]}]`)
	// literalPart matches two letters or digits, or an extension.
	literalPart = regexp.MustCompile(`[\pL\pN.][\pL\pN]`)
)

// Accepted lists the risks that the user has accepted. The zero value accepts none.
type Accepted struct {
	// Names has the names and globs as the user has written them.
	Names []string
	// Option is the client's name for that list. It is empty for gridctl's flag.
	Option string
}

// Check refuses a name that is empty, or a glob that is too broad.
func (a Accepted) Check() error {
	for _, name := range a.Names {
		if topic, name := split(name); topic == "" && (name == "." || isGlob(name) && !isNarrowGlob(name)) {
			return jobs.WithHint(jobs.Errorf(jobs.Invalid, "cannot accept the risk %.80q: expected a file, a variable, or a glob with a literal part of the file's name", name),
				`use a name from the message about the risk, or a glob such as "private_schools_*.csv"`)
		}
	}
	return nil
}

// Covers reports whether the risk with a name is accepted.
func (a Accepted) Covers(name string) bool {
	topic, subject := split(name)
	return slices.ContainsFunc(a.Names, func(accepted string) bool {
		switch acceptedTopic, pattern := split(accepted); {
		case acceptedTopic != topic:
			return false
		case topic == "":
			return pattern == subject || isGlob(pattern) && isNarrowGlob(pattern) && globCovers(pattern, subject)
		default:
			return strings.HasPrefix(subject+"/", pattern+"/") || isGlob(pattern) && globCovers(pattern, subject)
		}
	})
}

// Open returns the risks among some notices that are not accepted.
func (a Accepted) Open(notices []notice.Notice) []notice.Notice {
	return slices.DeleteFunc(slices.Clone(notices), func(n notice.Notice) bool { return n.Kind != notice.Risk || a.Covers(n.Name) })
}

// Names returns the sorted names of some risks.
func Names(risks []notice.Notice) []string {
	names := make([]string, len(risks))
	for i, r := range risks {
		names[i] = r.Name
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Overrides is Names for a message. If there are many, or one cannot be printed, a glob stands for the risks to results of its topic.
func Overrides(risks []notice.Notice) []string {
	names := Names(risks)
	for i, name := range names {
		if topic, _ := notice.CutRisk(name); topic != "" && (len(names) > maxRemedyNames || program.Clean(name) != name) {
			names[i] = topic + ":*"
		}
	}
	return slices.Compact(names)
}

// Remedy returns the change with which the user accepts some further risks.
func (a Accepted) Remedy(risks []notice.Notice) string {
	names, advice := Overrides(risks), ""
	if len(names) > maxRemedyNames {
		names, advice = names[:1], `, and likewise the others; a name may be a glob, such as "private_schools_*.csv"`
	}
	if a.Option == "" {
		return "pass" + Accepted{Names: names}.Arguments() + advice
	}
	names = lists.Map(slices.Concat(a.Names, names), strconv.Quote)
	return fmt.Sprintf("set %s to [%s]%s", a.Option, strings.Join(names, ", "), advice)
}

// Arguments returns the flags with which another command accepts the same risks, each after a space.
func (a Accepted) Arguments() string {
	var flags strings.Builder
	for _, name := range a.Names {
		flags.WriteString(" --" + Flag + " " + wording.QuotePath(name))
	}
	return flags.String()
}

// split returns the topic of a name, which is empty for private data, and its normalized subject.
func split(name string) (topic, subject string) {
	topic, subject = notice.CutRisk(name)
	return topic, path.Clean(filepath.ToSlash(subject))
}

func isGlob(name string) bool { return strings.ContainsAny(name, "*?[{") }

func isNarrowGlob(glob string) bool {
	return literalPart.MatchString(path.Base(alternatives.ReplaceAllString(glob, "?")))
}

func globCovers(glob, name string) bool {
	if !strings.Contains(glob, "/") {
		name = path.Base(name)
	}
	return doublestar.MatchUnvalidated(glob, name)
}
