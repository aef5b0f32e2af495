package promtest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"strconv"
	"testing"
	"time"

	"idlegrid/jobs/quantity"
	"idlegrid/jobs/testenv"
)

// Query is a query of a dashboard's panel.
type Query struct {
	Panel, Legend, Expr string
	Step                time.Duration // zero unless the panel is a chart
}

// Queries returns all queries in a dashboard's file. A chart without a step of its own gets five seconds.
func Queries(t testing.TB, file string) (queries []Query) {
	t.Helper()
	var dashboard struct {
		Panels []struct {
			Title, Interval string
			Targets         []struct {
				Expr, LegendFormat string
				Range              bool
			}
		}
	}
	readJSON(t, file, &dashboard)
	for _, panel := range dashboard.Panels {
		step, err := quantity.ParseDuration(cmp.Or(panel.Interval, "5s"))
		if err != nil {
			t.Fatalf("%s: %v", panel.Title, err)
		}
		for _, target := range panel.Targets {
			q := Query{Panel: panel.Title, Legend: target.LegendFormat, Expr: target.Expr}
			if target.Range {
				q.Step = step
			}
			queries = append(queries, q)
		}
	}
	return queries
}

// FindQuery returns the first query of a shipped dashboard that has this legend, or whose panel has this title.
func FindQuery(t testing.TB, dashboard, name string) Query {
	t.Helper()
	for _, q := range Queries(t, grafanaDir+"/dashboards/"+dashboard+".json") {
		if q.Panel == name || q.Legend == name {
			return q
		}
	}
	t.Fatalf("%s has no panel or legend %q", dashboard, name)
	return Query{}
}

// Chart runs a chart's query, and returns the values of each series. Like Grafana, it rounds both ends down to whole steps in the
// time zone of until.
func (s *Server) Chart(q Query, since, until time.Time) [][]float64 {
	s.t.Helper()
	_, offset := until.Zone()
	step := int64(q.Step.Seconds())
	align := func(t time.Time) []string { return []string{fmt.Sprint(t.Unix() - (t.Unix()+int64(offset))%step)} }
	var data struct{ Result []struct{ Values [][2]any } }
	s.Get("query_range", url.Values{"query": {q.Expr}, "start": align(since), "end": align(until), "step": {fmt.Sprint(step)}}, &data)
	series := make([][]float64, len(data.Result))
	for i, result := range data.Result {
		for _, point := range result.Values {
			series[i] = append(series[i], s.valueOf(point))
		}
	}
	return series
}

// Values returns the current value of each series of a query.
func (s *Server) Values(expr string) (values []float64) {
	s.t.Helper()
	var data struct{ Result []struct{ Value [2]any } }
	s.Get("query", url.Values{"query": {expr}}, &data)
	for _, result := range data.Result {
		values = append(values, s.valueOf(result.Value))
	}
	return values
}

// valueOf reads Prometheus's pair of a time and a value.
func (s *Server) valueOf(point [2]any) float64 {
	s.t.Helper()
	value, err := strconv.ParseFloat(fmt.Sprint(point[1]), 64)
	testenv.Check(s.t, err)
	return value
}

func readJSON(t testing.TB, file string, to any) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(text, to)
	}
	if err != nil {
		t.Fatalf("%s: %v", file, err)
	}
}
