package jobfile

import (
	"regexp"
	"slices"
	"strings"

	"idlegrid/jobs"
	"idlegrid/jobs/lazy"
	"idlegrid/jobs/manifest"
)

// patternToken matches the parts of a pattern that are not literal: a named part, which may also be written like a
// placeholder, and the wildcards of a glob.
var patternToken = lazy.Regexp(`\$?\{(\pL[\pL\d_]*)\}|\*\*/|/\*\*$|\*|\?|\[\^?[^\]]+\]`)

// namedPattern is a glob with named parts, such as reads/{sample}_R1.fq. A part matches one or more characters within a folder.
type namedPattern struct {
	glob  string   // matches at least the paths that the pattern does
	names []string // one for each part; a name that occurs twice must match the same text

	longest, shortest *regexp.Regexp // give the earlier parts as much, or as little, as possible
}

func parsePattern(pattern string) (p namedPattern, err error) {
	const part = `([^/]+)`
	var glob, expression strings.Builder
	end := 0
	for _, match := range patternToken().FindAllStringSubmatchIndex(pattern, -1) {
		literal, token := pattern[end:match[0]], pattern[match[0]:match[1]]
		end = match[1]
		translated, isWildcard := map[string]string{"**/": `(?:[^/]+/)*`, "/**": `/.+`, "*": `[^/]*`, "?": `[^/]`}[token]
		switch {
		case isWildcard:
		case match[2] >= 0:
			p.names = append(p.names, pattern[match[2]:match[3]])
			token, translated = "?*", part
		default:
			class, negated := strings.CutPrefix(token[1:len(token)-1], "^")
			if translated = "[" + regexp.QuoteMeta(class) + "]"; negated {
				translated = "[^" + translated[1:]
			}
		}
		glob.WriteString(literal + token)
		expression.WriteString(regexp.QuoteMeta(literal) + translated)
	}
	if p.glob = glob.String() + pattern[end:]; len(p.names) == 0 {
		return p, nil
	}
	whole := "^" + expression.String() + regexp.QuoteMeta(pattern[end:]) + "$"
	if p.longest, err = regexp.Compile(whole); err == nil {
		p.shortest, err = regexp.Compile("(?U)" + whole)
	}
	if err != nil {
		return p, jobs.Fault("has a [ ] that is no valid set of characters", "")
	}
	return p, nil
}

// split returns the named parts of a path that the glob matched, or nil if the pattern does not match it. A path is ambiguous
// if it can be split in more than one way.
func (p namedPattern) split(name string) (parts manifest.Values, ambiguous bool) {
	if len(p.names) == 0 {
		return manifest.Values{}, false
	}
	longest, shortest := p.longest.FindStringSubmatch(name), p.shortest.FindStringSubmatch(name)
	parts, other := p.assign(longest), p.assign(shortest)
	if parts == nil {
		return other, false
	}
	return parts, other != nil && !slices.Equal(longest, shortest)
}

func (p namedPattern) assign(match []string) manifest.Values {
	if match == nil {
		return nil
	}
	parts := manifest.Values{}
	for i, name := range p.names {
		if earlier, repeated := parts[name]; repeated && earlier != match[i+1] {
			return nil
		}
		parts[name] = match[i+1]
	}
	return parts
}

// columns returns the distinct names in the order of the pattern.
func (p namedPattern) columns() (names []string) {
	for _, name := range p.names {
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}
