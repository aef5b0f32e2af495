package main

import "cmp"

type panelKind int

const (
	number  panelKind = iota // one large value
	list                     // a line with a name and a value for each series
	answers                  // a list in large text, which shrinks as lines are added
	shares                   // a horizontal bar for each series, from 0 to 100 %
	lines                    // a chart of lines
	areas                    // a chart of stacked areas
	bars                     // a chart of stacked bars
	heading
)

type panel struct {
	kind               panelKind
	title, description string
	width, height      int
	format             format
	queries            []query
	threshold          *threshold // for queries without a colour
	noValue            string     // the text without data
	step, timeRange    string     // of a chart, if they are not the dashboard's
}

type query struct {
	legend string
	color  color
	expr   string
}

// value returns the queries of a panel that has one unnamed value.
func value(expr string) []query { return []query{{expr: expr}} }

func section(title string) panel {
	return panel{kind: heading, title: title, width: columns, height: 1}
}

func (p panel) isChart() bool { return p.kind == lines || p.kind == areas || p.kind == bars }

// model returns the panel in Grafana's format, without its position.
func (p panel) model() object {
	if p.kind == heading {
		return object{"type": "row", "title": p.title, "collapsed": false, "panels": []object{}}
	}
	datasource := object{"type": "prometheus", "uid": "${datasource}"}
	targets, overrides := []object{}, []object{}
	for i, q := range p.queries {
		ref := string(rune('A' + i))
		targets = append(targets, object{
			"refId": ref, "datasource": datasource, "expr": q.expr, "legendFormat": q.legend, "instant": !p.isChart(), "range": p.isChart(),
		})
		if q.color != "" {
			overrides = append(overrides, object{
				"matcher": object{"id": "byFrameRefID", "options": ref}, "properties": []object{{"id": "color", "value": fixedColor(q.color)}},
			})
		}
	}
	m := object{
		"title": p.title, "description": p.description, "datasource": datasource, "targets": targets,
		"fieldConfig": object{"defaults": p.fieldDefaults(), "overrides": overrides},
	}
	m["type"], m["options"] = p.visualisation()
	if p.step != "" {
		m["interval"] = p.step
	}
	if p.timeRange != "" {
		m["timeFrom"] = p.timeRange
	}
	return m
}

func fixedColor(c color) object { return object{"mode": "fixed", "fixedColor": c} }

func (p panel) fieldDefaults() object {
	field := object{"unit": p.format.unit, "decimals": p.format.decimals, "min": 0, "color": fixedColor(plain), "noValue": cmp.Or(p.noValue, "no data")}
	if t := p.threshold; t != nil {
		field["color"] = object{"mode": "thresholds"}
		field["thresholds"] = object{"mode": "absolute", "steps": []object{{"color": t.below, "value": nil}, {"color": t.atOrAbove, "value": t.limit}}}
	}
	if p.kind == shares {
		field["max"] = 1
	}
	if p.isChart() {
		field["custom"] = p.chartStyle()
		delete(field, "decimals") // An axis chooses the decimals that its range needs.
	} else if p.format.mappings != nil {
		field["mappings"] = p.format.mappings
	}
	return field
}

func (p panel) chartStyle() object {
	stacked := object{"mode": "normal", "group": "A"}
	switch p.kind {
	case bars: // The soft maximum keeps the axis of a new grid readable.
		return object{"drawStyle": "bars", "lineWidth": 0, "fillOpacity": 85, "barWidthFactor": 0.85, "axisSoftMax": 0.005, "showPoints": "never", "stacking": stacked}
	case areas: // Without outlines, because a series that is zero would draw its colour on top of the stack.
		return object{"drawStyle": "line", "lineWidth": 0, "fillOpacity": 75, "showPoints": "never", "stacking": stacked}
	default:
		return object{"drawStyle": "line", "lineWidth": 2, "fillOpacity": 0, "showPoints": "auto"}
	}
}

// visualisation returns the name of Grafana's panel plugin, and its options.
func (p panel) visualisation() (plugin string, options object) {
	legend := object{"displayMode": "list", "placement": "bottom", "showLegend": p.isChart(), "calcs": []string{}}
	lastValue := object{"calcs": []string{"lastNotNull"}, "fields": "", "values": false}
	switch p.kind {
	case number, list, answers:
		options = object{
			"reduceOptions": lastValue, "colorMode": "value", "graphMode": "none", "justifyMode": "auto", "orientation": "horizontal",
			"textMode": "value_and_name", "wideLayout": true, "showPercentChange": false, "percentChangeColorMode": "standard",
		}
		if p.kind == number {
			options["textMode"], options["text"] = "value", object{"valueSize": 40}
		}
		if p.kind == list {
			options["text"] = object{"titleSize": 14, "valueSize": 20}
		}
		return "stat", options
	case shares:
		return "bargauge", object{
			"reduceOptions": lastValue, "displayMode": "basic", "orientation": "horizontal", "valueMode": "color", "namePlacement": "left",
			"showUnfilled": true, "sizing": "auto", "minVizHeight": 16, "minVizWidth": 8, "maxVizHeight": 300, "legend": legend, "text": object{"titleSize": 12, "valueSize": 20},
		}
	default:
		return "timeseries", object{"legend": legend, "tooltip": object{"mode": "multi", "sort": "none"}}
	}
}
