package exporter

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// prefix is what our own metrics begin with; those of Go and of the process have docs elsewhere.
const prefix = "idlegrid_"

// Table writes the metrics that g gathers, those of the process and of Go aside, as rows of Markdown, by name.
func Table(g prometheus.Gatherer) (string, error) {
	families, err := g.Gather()
	if err != nil {
		return "", fmt.Errorf("gather metrics: %w", err)
	}
	out := "| metric | kind | labels | meaning |\n|---|---|---|---|\n"
	for _, f := range families {
		if strings.HasPrefix(f.GetName(), prefix) {
			out += fmt.Sprintf("| `%s` | %s | %s | %s |\n", f.GetName(), strings.ToLower(f.GetType().String()), labelsOf(f), f.GetHelp())
		}
	}
	return out, nil
}

// maxListedValues is the most values of a label that Table lists.
const maxListedValues = 8

// openLabels are the labels whose values in a table would only be examples.
var openLabels = []string{"code", "currency", "hours", "name", "runtime", "submitter", "version"}

// labelsOf writes the labels of a family, with their values if those are few and fixed.
func labelsOf(f *dto.MetricFamily) string {
	values := map[string][]string{}
	for _, m := range f.GetMetric() {
		for _, l := range m.GetLabel() {
			if !slices.Contains(values[l.GetName()], l.GetValue()) {
				values[l.GetName()] = append(values[l.GetName()], l.GetValue())
			}
		}
	}
	var all []string
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if len(values[name]) > maxListedValues || slices.Contains(openLabels, name) {
			all = append(all, name)
		} else {
			all = append(all, fmt.Sprintf("%s: %s", name, strings.Join(values[name], ", ")))
		}
	}
	return strings.Join(all, "; ")
}
