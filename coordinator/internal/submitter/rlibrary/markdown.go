package rlibrary

import (
	"path"
	"slices"
	"strings"

	"idlegrid/jobs/textfile"
)

// pieces returns the R code of a source: all of it, or a document's inline code and the chunks that are evaluated.
func (s Source) pieces() (pieces []string) {
	text := textfile.Decode(s.Text)
	if extension := strings.ToLower(path.Ext(s.Name)); extension != ".rmd" && extension != ".qmd" {
		return []string{text}
	}
	var chunk []string
	var isInChunk, runs bool
	for line := range strings.Lines(text + "\n```") {
		line = strings.TrimLeft(line, " \t>")
		compact := strings.ToLower(strings.Join(strings.Fields(line), ""))
		switch {
		case strings.HasPrefix(line, "```"):
			if runs {
				pieces = append(pieces, strings.Join(chunk, ""))
			}
			header := strings.ToLower(strings.TrimLeft(line, "` \t"))
			chunk, isInChunk = nil, strings.HasPrefix(header, "{")
			runs = containsAny(header[:min(len(header), 3)], "{r}", "{r ", "{r,") &&
				!containsAny(compact, "eval=false", "eval=f,", "eval=f}")
		case strings.HasPrefix(compact, "#|eval:false"):
			runs = false
		case isInChunk:
			chunk = append(chunk, line)
		default:
			pieces = append(pieces, inlineCode(line)...)
		}
	}
	return pieces
}

func inlineCode(line string) (pieces []string) {
	for _, rest := range strings.Split(strings.ReplaceAll(line, "`{r} ", "`r "), "`r ")[1:] {
		if piece, _, isClosed := strings.Cut(rest, "`"); isClosed {
			pieces = append(pieces, piece)
		}
	}
	return pieces
}

func containsAny(text string, parts ...string) bool {
	return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(text, part) })
}
