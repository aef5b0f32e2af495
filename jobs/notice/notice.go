// Package notice defines the messages for a job's submitter. Code decides by a notice's kind, and never by its text.
package notice

import (
	"fmt"
	"strings"
)

// Kind classifies a notice. Its values are the levels in the protocol of gridctl serve.
type Kind string

// The kinds of notices.
const (
	Risk     Kind = "risk"     // a reason to stop, unless the user accepts it by its name
	Warning  Kind = "warning"  // a problem that does not change a job's results
	Note     Kind = "note"     // a difference from a direct run that is harmless, or that only may happen
	Hint     Kind = "hint"     // a step that the user can take
	Progress Kind = "progress" // the start of a slow step
	Info     Kind = "info"     // a fact that the user needs
	Detail   Kind = "detail"   // a fact for users who inspect a job
)

// Notice is one message.
type Notice struct {
	Kind Kind
	Text string // without a prefix
	Hint string // the remedies, one on each line; optional
	Name string // of a risk or a Topic, such as the path of a private file
}

// Riskf returns the risk of sending private data. Risks to results come from a Topic.
func Riskf(name, format string, args ...any) Notice {
	return Notice{Kind: Risk, Name: name, Text: fmt.Sprintf(format, args...)}
}

// Warningf returns a warning.
func Warningf(format string, args ...any) Notice { return newf(Warning, format, args...) }

// Hintf returns a hint that belongs to no other notice.
func Hintf(format string, args ...any) Notice { return newf(Hint, format, args...) }

// Progressf returns a notice of the kind Progress.
func Progressf(format string, args ...any) Notice { return newf(Progress, format, args...) }

// Infof returns a notice of the kind Info.
func Infof(format string, args ...any) Notice { return newf(Info, format, args...) }

// Detailf returns a notice of the kind Detail.
func Detailf(format string, args ...any) Notice { return newf(Detail, format, args...) }

func newf(kind Kind, format string, args ...any) Notice {
	return Notice{Kind: kind, Text: fmt.Sprintf(format, args...)}
}

// WithHint returns the notice with a remedy.
func (n Notice) WithHint(hint string) Notice {
	n.Hint = hint
	return n
}

// String formats the notice for the user. Each hint gets a line of its own.
func (n Notice) String() string {
	text := n.Text
	if n.Kind == Hint {
		text = strings.ReplaceAll(text, "\n", "\nhint: ")
	}
	if n.Kind == Risk || n.Kind == Warning || n.Kind == Note || n.Kind == Hint {
		text = string(n.Kind) + ": " + text
	}
	if n.Hint != "" {
		text += "\n" + Notice{Kind: Hint, Text: n.Hint}.String()
	}
	return text
}

// AsText adapts a callback that takes formatted messages. It discards empty notices, and all of them if the callback is nil.
func AsText(receive func(message string)) func(Notice) {
	return func(n Notice) {
		if receive != nil && n.Text != "" {
			receive(n.String())
		}
	}
}
