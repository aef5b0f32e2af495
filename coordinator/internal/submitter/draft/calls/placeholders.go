package calls

import (
	"slices"
	"strings"

	"idlegrid/jobs/lazy"
)

// Placeholders and Unknown are private-use characters, which the shell's parser takes for part of a word.
const (
	// Unknown stands for text that only the running unit knows.
	Unknown = "\U000F0000"

	firstPlaceholder = 0x100000
	maxPlaceholders  = 0xFFFE
	placeholderByte  = 0xF4 // starts every placeholder in UTF-8, and no other character
)

// Placeholder returns the text that stands for the value at a position.
func Placeholder(position int) string {
	if position >= maxPlaceholders {
		return Unknown
	}
	return string(rune(firstPlaceholder + position))
}

func hasPlaceholder(text string) bool { return strings.IndexByte(text, placeholderByte) >= 0 }

func startsWithPlaceholder(text string) bool { return text != "" && text[0] == placeholderByte }

func isUnknown(text string) bool { return strings.Contains(text, Unknown) }

// ReplacePlaceholders replaces each placeholder in a text. The result is Unknown if it grows beyond MaxScript.
func ReplacePlaceholders(text string, valueAt func(position int) string) string {
	if !hasPlaceholder(text) {
		return text
	}
	var b strings.Builder
	for _, c := range text {
		if c < firstPlaceholder {
			b.WriteRune(c)
		} else if b.WriteString(valueAt(int(c - firstPlaceholder))); b.Len() > MaxScript {
			return Unknown
		}
	}
	return b.String()
}

// slot has the value of a placeholder: a unit's value, a script's argument or an item of a loop. It may use earlier placeholders.
type slot struct {
	value      string
	partOf     string // the placeholder of whose value this is one word, if any
	isDecisive bool   // the calls depend on it
}

// resolve returns a text without placeholders, and records that the calls depend on their values.
func (r *reader) resolve(text string) string { return r.substitute(text, len(r.slots), true) }

// peek is resolve for a text on which the calls do not depend.
func (r *reader) peek(text string) string { return r.substitute(text, len(r.slots), false) }

// isEmpty reports whether a value is empty. The calls then depend on it, because the shell drops it or takes a default.
func (r *reader) isEmpty(value string) bool { return r.peek(value) == "" && r.resolve(value) == "" }

var nonBlanks = lazy.Regexp(`[^ \t\n]+`)

// splitPlaceholders gives each word of a placeholder's value its own placeholder, so that the shell can split the text.
func (r *reader) splitPlaceholders(text string) string {
	return ReplacePlaceholders(text, func(position int) string {
		whole := Placeholder(position)
		value := r.peek(whole)
		switch {
		case strings.TrimSpace(value) == "":
			return r.resolve(whole)
		case !strings.ContainsAny(value, " \t\n"):
			return whole
		}
		return nonBlanks().ReplaceAllStringFunc(value, func(word string) string {
			if !r.spend(1) {
				return Unknown
			}
			r.slots = append(r.slots, slot{value: word, partOf: whole})
			return Placeholder(len(r.slots) - 1)
		})
	})
}

func (r *reader) substitute(text string, slots int, isDecisive bool) string {
	return ReplacePlaceholders(text, func(i int) string {
		if i >= slots || !r.spendOn(r.slots[i].value) {
			return Unknown
		}
		if isDecisive && !r.slots[i].isDecisive {
			r.slots[i].isDecisive = true
			r.resolve(r.slots[i].partOf)
		}
		return r.substitute(r.slots[i].value, i, isDecisive)
	})
}

// memo remembers the values with which some code has been read.
type memo struct {
	decisive []int // the positions of the values on which its calls depend
	seen     map[string]bool
}

// once calls read with placeholders for some values, unless an earlier call had the same decisive values. Most values are only data, so
// a script is usually read once, however many units or loops run it. An empty value stays empty, because it selects defaults.
func (r *reader) once(m *memo, values []string, read func(placeholders []string)) {
	if m.seen[r.memoKey(m, values)] {
		return
	}
	first, placeholders := len(r.slots), make([]string, len(values))
	for i, value := range values {
		if r.slots, placeholders[i] = append(r.slots, slot{value: value}), value; !isKeptAsItIs(value) {
			placeholders[i] = Placeholder(first + i)
		}
	}
	read(placeholders)
	for i := range values {
		if at, isKnown := slices.BinarySearch(m.decisive, i); r.slots[first+i].isDecisive && !isKnown {
			m.decisive, m.seen = slices.Insert(m.decisive, at, i), nil
		}
	}
	if m.seen == nil {
		m.seen = map[string]bool{}
	}
	m.seen[r.memoKey(m, values)] = true
}

func isKeptAsItIs(value string) bool { return value == "" || value == Unknown }

func (r *reader) memoKey(m *memo, values []string) string {
	var key strings.Builder
	for i, value := range values {
		if _, isDecisive := slices.BinarySearch(m.decisive, i); isDecisive || isKeptAsItIs(value) {
			key.WriteByte('=')
			key.WriteString(r.resolve(value))
		}
		key.WriteByte(0)
	}
	return key.String()
}
