// Package exportertest is for tests of daemons that have metrics: are they documented, and by Prometheus's conventions?
package exportertest

import (
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"idlegrid/agent/program/exporter"
	"idlegrid/jobs/manualtest"
	"idlegrid/jobs/testenv"
)

// Documented fails the test unless a file has the table of a daemon's metrics as g gathers them; with update it writes
// the table there.
func Documented(t testing.TB, g prometheus.Gatherer, daemon, file string, update bool) {
	t.Helper()
	table, err := exporter.Table(g)
	testenv.Check(t, err)
	if err := manualtest.CheckPart(file, "metrics of "+daemon, table, update); err != nil {
		t.Error(err)
	}
}

// Lint fails the test for whatever Prometheus's linter finds in a page.
func Lint(t testing.TB, page string) {
	t.Helper()
	problems, err := promlint.New(strings.NewReader(page)).Lint()
	testenv.Check(t, err)
	for _, p := range problems {
		t.Errorf("%s: %s", p.Metric, p.Text)
	}
}
