package parallel

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
)

// writer writes YAML. It omits empty values, and quotes all text as JSON does, so that a value never becomes syntax.
type writer struct{ bytes.Buffer }

func quoted(text string) string {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(text) // Encoding a string cannot fail.
	return strings.TrimSuffix(b.String(), "\n")
}

func (w *writer) section(key string, needed bool) {
	if needed {
		fmt.Fprintf(w, "%s:\n", key)
	}
}

func (w *writer) text(key, value string) {
	if value != "" {
		fmt.Fprintf(w, "%s: %s\n", key, quoted(value))
	}
}

func (w *writer) list(key string, values []string) {
	w.value(key, flowList(values), len(values) > 0)
}

func (w *writer) value(key string, value any, needed bool) {
	if needed {
		fmt.Fprintf(w, "%s: %v\n", key, value)
	}
}

// row writes a row of units.table.
func (w *writer) row(values []string) { fmt.Fprintf(w, "  - %s\n", flowList(values)) }

func flowList(values []string) string {
	items := make([]string, len(values))
	for i, value := range values {
		items[i] = quoted(value)
	}
	return "[" + strings.Join(items, ", ") + "]"
}
