package unsent

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/calls"
)

var (
	jqVariable   = regexp.MustCompile(`(?:\benv|\$ENV)\.(\w+)`)
	readsFolders = regexp.MustCompile(`^(e?grep|rg|tar|zip|tree|rsync)$`)
	// ownFolder matches the variables with which a script enters the job's folder.
	ownFolder    = regexp.MustCompile(`\$\{?(0|BASH_SOURCE|SLURM_SUBMIT_DIR|PBS_O_WORKDIR|OLDPWD)`)
	unknownParts = regexp.MustCompile(`\*?` + calls.Unknown + `+`)
)

// shellMentions returns the mentions in a shell script, up to its first syntax error.
func shellMentions(script string) (mentions []mention) {
	list := calls.Read(script, 0)
	for _, name := range list.Variables {
		mentions = append(mentions, mention{text: name, use: useVariable})
	}
	for _, c := range list.Calls {
		mentions = append(mentions, mention{text: c.Program, use: useCommand})
		if c.Code != "" {
			mentions = append(mentions, codeMentions(unknownParts.ReplaceAllString(c.Code, "*"))...)
		}
	}
	for _, c := range list.Commands {
		mentions = append(mentions, commandMentions(c)...)
	}
	for _, word := range list.Words {
		if word.IsGlob { // The shell sorts the matches.
			mentions = append(mentions, mention{text: collation, use: useLocale})
		}
		if word.Role.MayBeRead() && !word.IsPassedOn {
			mentions = append(mentions, wordMention(word, useName))
		} else if word.Role == calls.Output {
			mentions = append(mentions, wordMention(word, useOutput))
		}
	}
	if ownFolder.MatchString(script) {
		return mentions
	}
	// After cd, a listing or a glob without a folder concerns another folder than the job's.
	return slices.DeleteFunc(mentions, func(m mention) bool {
		return m.followsCd && m.use == useList && (path.Clean(m.text) == "." || !hasFixedPart(path.Clean(m.text)))
	})
}

func commandMentions(c calls.Command) (mentions []mention) {
	first, arguments := c.Arguments[0], c.Arguments[1:]
	program := path.Base(first.Word)
	if strings.Contains(first.Word, "/") {
		mentions = append(mentions, wordMention(first, useName))
	}
	line := []string{program}
	for i, a := range arguments {
		line, mentions = append(line, a.Word), append(mentions, argumentMentions(program, i, a)...)
	}
	mentions = append(mentions, implicitMentions(commandDependencies, strings.Join(line, " ")+" ", "")...)
	if calls.LanguageOfProgram(program) == calls.Python {
		mentions = append(mentions, implicitMentions(pythonDependencies, "", program)...)
	}
	if slices.ContainsFunc(arguments, func(a calls.Argument) bool { return a.IsGlob }) {
		mentions = append(mentions, mention{text: collation, use: useLocale})
	}
	isOperand := func(a calls.Argument) bool { return !strings.HasPrefix(a.Word, "-") }
	if c.SearchesCurrentFolder || program == "ls" && !slices.ContainsFunc(arguments, isOperand) {
		mentions = append(mentions, mention{text: ".", use: useList, followsCd: first.FollowsCd})
	}
	return withoutOwnSettings(mentions, c)
}

// withoutOwnSettings removes the variables and locales that the script has set for a command.
func withoutOwnSettings(mentions []mention, c calls.Command) (others []mention) {
	for _, m := range mentions {
		isLocale := m.use == useLocale || m.use == useLanguage
		if isSet := (isLocale || m.use == useVariable) && c.Sets(m.text) || isLocale && c.Sets("LC_ALL"); !isSet {
			m.setsLang = isLocale && c.Sets("LANG")
			others = append(others, m)
		}
	}
	return others
}

func argumentMentions(program string, position int, a calls.Argument) (mentions []mention) {
	switch {
	case program == "printenv":
		return []mention{{text: a.Word, use: useVariable}}
	case program == "jq" && jqVariable.MatchString(a.Word):
		for _, match := range jqVariable.FindAllStringSubmatch(a.Word, -1) {
			mentions = append(mentions, mention{text: match[1], use: useVariable})
		}
		return mentions
	case strings.HasSuffix(program, "awk") && strings.ContainsAny(a.Word, "({"):
		return codeMentions(unknownParts.ReplaceAllString(a.Word, "*"))
	case a.Role == calls.Output:
		return []mention{wordMention(a, useOutput)}
	case program == "read", a.Role == calls.Excluded, (!a.Role.MayBeRead() || a.IsPassedOn) && !a.IsGlob:
		return nil
	case program == "ls", program == "find" && position == 0, program == "du", a.Word == "." && readsFolders.MatchString(program):
		return []mention{wordMention(a, useList)}
	}
	return []mention{wordMention(a, useName)}
}

// wordMention returns a word, or the value in one such as --config=a.ini. The shell expands a glob wherever it stands.
func wordMention(a calls.Argument, u use) mention {
	if a.IsGlob {
		u = useList
	}
	return mention{text: optionValue(unknownParts.ReplaceAllString(a.Word, "*")), use: u, computed: strings.Contains(a.Word, calls.Unknown), followsCd: a.FollowsCd}
}
