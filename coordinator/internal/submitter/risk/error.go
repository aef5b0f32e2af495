package risk

import (
	"strings"

	"idlegrid/agent/program"
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	"idlegrid/jobs/notice"
)

// Error stops a command because of risks to its results.
type Error struct {
	// Consequence is a clause such as "nothing was submitted".
	Consequence string
	// Risks are not accepted. Several may share a text, so that one line describes them all.
	Risks []notice.Notice
}

func (e *Error) Error() string {
	return e.Consequence + ", because " + Describe(e.Risks)
}

// WithOverride returns the error with its hints: the repairs, and last the given way to accept the risks.
func (e *Error) WithOverride(override string) error {
	return jobs.WithHint(jobs.Errorf(jobs.Denied, "%w", e), "%s", strings.TrimSpace(Repairs(e.Risks)+"\n"+override))
}

// Repairs lists the hints of some risks, one on each line.
func Repairs(risks []notice.Notice) string {
	lines := strings.Split(strings.Join(distinct(risks, func(n notice.Notice) string { return n.Hint }), "\n"), "\n")
	return strings.Join(lists.Map(lines, program.Clean), "\n")
}

// Describe lists the causes of some risks to results, one on each line.
func Describe(risks []notice.Notice) string {
	lines := distinct(risks, func(n notice.Notice) string { return program.Clean(n.Text) })
	lines = program.AtMost(lines, maxRemedyNames)
	return "the results may be wrong:\n  " + strings.Join(lines, "\n  ")
}

// distinct returns one part of each notice, without the empty and repeated ones.
func distinct(notices []notice.Notice, part func(notice.Notice) string) (texts []string) {
	isListed := map[string]bool{"": true}
	for _, n := range notices {
		if text := part(n); !isListed[text] {
			texts, isListed[text] = append(texts, text), true
		}
	}
	return texts
}
