package main

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

func TestShippedDashboardsAreCurrent(t *testing.T) {
	dir := t.TempDir()
	if err := writeDashboards(dir); err != nil {
		t.Fatal(err)
	}
	for _, d := range dashboards() {
		want, wantErr := os.ReadFile(filepath.Join(dir, d.name()+".json"))
		got, gotErr := os.ReadFile(filepath.Join("..", "dashboards", d.name()+".json"))
		if err := errors.Join(wantErr, gotErr); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s.json is outdated; run make dashboards (%v)", d.name(), err)
		}
	}
}

func TestChartSeriesHaveDistinctColoursWithMeaning(t *testing.T) {
	meanings := map[string]color{"useful": "green", "accepted": "green", "failed": "red", "queued": "blue", "asleep or off": inactive}
	for _, d := range dashboards() {
		for _, p := range d.panels {
			used := map[color]bool{"": true}
			for _, q := range p.queries {
				if want, fixed := meanings[q.legend]; p.isChart() && (used[q.color] || fixed && q.color != want) {
					t.Errorf("%s, %s: %s has the colour %q", d.title, p.title, q.legend, q.color)
				}
				used[q.color] = true
			}
		}
	}
}

func TestOnlyDetailsNeedsOptionalMetrics(t *testing.T) {
	optional := regexp.MustCompile(`idlegrid_(agent|owner|(recent_)?submitter)_`)
	for _, d := range dashboards() {
		for _, p := range d.panels {
			for _, q := range p.queries {
				if optional.MatchString(q.expr) != (d.title == "Details") {
					t.Errorf("%s is on the wrong dashboard, %s: %s", p.title, d.title, q.expr)
				}
			}
		}
	}
}
