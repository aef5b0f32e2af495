package manifest

import (
	"fmt"
	"slices"
	"strings"

	"idlegrid/jobs"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/yamlfile"
)

// note tells the submitter of something that is allowed, but may not be intended.
func (l *loader) note(format string, args ...any) {
	l.spec.Notes = append(l.spec.Notes, fmt.Sprintf(format, args...))
}

// cannotSend adds the risk of a file that the job needs without naming it. kind is a phrase such as "the imported module".
func (l *loader) cannotSend(kind, name string, err error) {
	risk := notice.MissingFile.About(name).Newf("%s %s %v, so it is not sent", kind, name, err)
	l.spec.Notices = append(l.spec.Notices, risk.WithHint(jobs.HintOf(err)))
}

// acceptRisks reads the key accept_risks. A job.yaml may come from another person, so it cannot allow private data to be sent.
func (l *loader) acceptRisks(f yamlfile.Field) {
	for _, item := range l.oneOrMany(f) {
		name, ok := l.Text(item)
		if topic, subject := notice.CutRisk(name); ok && (topic == "" || subject == "") {
			l.Wrong(item, fmt.Sprintf("is %q, expected the name of a risk to results, such as missing:.env", yamlfile.Clip(name)),
				"copy the name from gridctl's message; to send a file that looks private, name it singly in inputs")
		}
		l.spec.AcceptRisks = append(l.spec.AcceptRisks, name)
	}
}

// noteAbout adds notes about a file or key.
func (l *loader) noteAbout(source string, notes []string) {
	for _, note := range notes {
		l.note("%s: %s", source, note)
	}
}

// noteForeignPlaceholders points out a placeholder that is spelled as in a shell, Python or GNU parallel, if the job does not
// also use the right spelling. Every unit would get the same literal text.
func (l *loader) noteForeignPlaceholders() {
	var used []string // Paths do not count: ${file} is always in one, and that does not pass it to the command.
	for _, t := range l.templates {
		if !slices.ContainsFunc(l.paths, func(p pathTemplate) bool { return p.template == t }) {
			used = append(used, placeholders(t.text)...)
		}
	}
	args := l.spec.Job.Args
	for i, name := range l.placeholderNames() {
		if slices.Contains(used, name) {
			continue
		}
		spellings := []string{"$" + name, "{" + name + "}", "%" + name + "%"}
		if i == 0 && len(used) == 0 { // {} has no name, so the note suggests the first one.
			spellings = append(spellings, "{}")
		}
		for _, spelling := range spellings {
			// Only whole arguments and values of options count, because code has many dollar signs and braces.
			if slices.ContainsFunc(args, func(arg string) bool { return arg == spelling || strings.HasSuffix(arg, "="+spelling) }) {
				l.note("%s is passed as it is written: for each unit's value, write ${%s}", yamlfile.Clip(spelling), yamlfile.Clip(name))
			}
		}
	}
}
