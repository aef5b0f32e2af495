package unsent

import (
	"cmp"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/calls"
)

// use is what a script probably does with a text.
type use int

const (
	useName      use = iota // the text may name a file
	useList                 // it lists a folder, or expands a glob
	useOutput               // a shell writes that file
	useCommand              // a shell runs it
	useVariable             // the text is the name of a variable that it reads
	useLocale               // the text is a category of the locale that it follows
	useLanguage             // the same, for formats that are equal in English and C
	useAttribute            // the text names an attribute of files that it reads or sets
)

// mention is a text in a script that may name a file or a variable.
type mention struct {
	script    string // see Script.Name
	text      string
	use       use
	computed  bool   // * stands for a part that is only known when the script runs
	followsCd bool   // see calls.Argument
	setsLang  bool   // the script has set $LANG, which the other variables of the locale override
	through   string // the program or function that reads it without naming it, if any
}

func (m mention) reason() string {
	switch {
	case m.use == useAttribute:
		return "used by " + m.through
	case m.through != "":
		return "read by " + m.through
	}
	return "mentioned in " + cmp.Or(m.script, "the command")
}

func (s Script) isShell() bool {
	return s.Name == "" || calls.LanguageOfFile(s.Name, s.Text) == calls.Shell
}

func mentionsIn(s Script) (mentions []mention) {
	if s.isShell() {
		mentions = shellMentions(s.Text)
	} else if mentions = codeMentions(s.Text); calls.LanguageOfFile(s.Name, s.Text) == calls.R {
		mentions = append(mentions, implicitMentions(rDependencies, s.Text, "R")...)
	}
	for i := range mentions {
		m := &mentions[i]
		if m.script = s.Name; strings.Contains(m.text, Placeholder) {
			m.text, m.computed = strings.ReplaceAll(m.text, Placeholder, "*"), true
		}
	}
	return mentions
}
