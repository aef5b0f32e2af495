package main

import (
	"fmt"
	"slices"
)

// harvest is the dashboard for management. It needs only the coordinator's default metrics.
func harvest() dashboard {
	return dashboard{
		title: "Harvest", description: "What the grid harvested and saved, and whether owners noticed. Explained in deploy/docs/monitor.md.",
		timeRange: "30d", timezone: "utc", panels: slices.Concat(cpuHourPanels(), idleTimePanels(), savingsPanels(), disturbancePanels()),
	}
}

// latest selects a gauge of the coordinator. While the coordinator exports no accounts, and thus no idlegrid_daytime_info, it gives
// the last value for up to a day. It drops the instance, because the coordinator may move.
func latest(selector string) string {
	return fmt.Sprintf("max without (instance, job) (%[1]s or on () (last_over_time(%[1]s[1d]) unless on () idlegrid_daytime_info))", selector)
}

// total adds up the latest values of a gauge.
func total(selector string) string { return "sum(" + latest(selector) + ")" }

func hours(selector string) string { return "(" + total(selector) + " / 3600)" }

// ratio divides two values, and gives zero if both are zero.
func ratio(part, whole string) string { return fmt.Sprintf("%s / clamp_min(%s, 1e-9)", part, whole) }

// atUTCMidnight evaluates expr at the start of a day in UTC. Grafana may put daily steps at the viewer's midnight, but Prometheus
// aligns a subquery to UTC. The offset selects the day with the viewer's date, in the zones from UTC-10 to UTC+13.
func atUTCMidnight(expr string) string { return "last_over_time((" + expr + ")[1d:1d] offset -13h30m)" }

// atUTCHour evaluates expr at the start of an hour in UTC, also for viewers whose hours begin at half past.
func atUTCHour(expr string) string { return "last_over_time((" + expr + ")[59m:1h])" }

func usefulHours(window string) string {
	return hours(fmt.Sprintf(`idlegrid_recent_cpu_seconds{window=%q, use="useful"}`, window))
}

var allHours = hours(`idlegrid_recent_cpu_seconds{window="30d"}`)

func cpuHourPanels() []panel {
	harvested := func(period, window string) panel {
		return panel{
			title: "CPU-hours, " + period, width: 4, height: 3, format: amount, queries: []query{{"", good, rounded(usefulHours(window))}},
			description: "The CPU time of accepted results, as in gridctl savings --since " + window + ". While the coordinator is down, all totals keep their last value for a day.",
		}
	}
	// The window "today" restarts at midnight, so a day's total is its highest value on that day.
	daily := func(use string, c color) query {
		seconds := fmt.Sprintf(`sum(max by (runtime) (max_over_time(idlegrid_recent_cpu_seconds{window="today", use=%q}[23h59m] offset -1d)))`, use)
		return query{use, c, atUTCMidnight(seconds) + " / 3600"}
	}
	return []panel{
		section("How many CPU-hours did we harvest?"),
		harvested("30 days", "30d"),
		{
			title: "Useful share, 30 days", width: 4, height: 3, format: percent, queries: value(ratio(usefulHours("30d"), allHours)),
			description: "The share of the grid's CPU time that produced accepted results. Only that share counts as harvested.",
		},
		{
			kind: bars, title: "CPU-hours per day", width: 16, height: 6, format: count, step: "1d",
			queries: []query{daily("useful", good), daily("overhead", secondary), daily("repeated", caution), daily("lost", warning), daily("failed", bad)},
			description: "Days are in UTC. Useful time produced accepted results. Overhead is the agents' own work. Repeated units ran twice. " +
				"Lost work was interrupted after its last checkpoint.",
		},
		harvested("7 days", "7d"),
		harvested("24 hours", "1d"),
	}
}

func idleTimePanels() []panel {
	idle := func(labels string) string {
		return total(`idlegrid_recent_idle_core_seconds{window="30d"` + labels + `}`)
	}
	harvestedIn := func(period string) string {
		labels := fmt.Sprintf(", period=%q", period)
		return ratio(idle(labels+`, state="harvested"`), idle(labels))
	}
	shareOf := func(state string) string { return ratio(idle(fmt.Sprintf(", state=%q", state)), idle("")) }
	// Used time is divided by offered time, and not by an hour, so that the current hour does not look like a drop.
	busy := "clamp_max(" + ratio(
		`sum(max by (use, runtime) (max_over_time(idlegrid_recent_cpu_seconds{window="1h"}[59m] offset -1h)))`,
		`max(max_over_time(idlegrid_recent_offered_core_seconds{window="1h"}[59m] offset -1h))`) + ", 1)"
	const offered = "max(avg_over_time(idlegrid_offered_cores[1h] offset -1h))"
	return []panel{
		section("How much of the idle time is that?"),
		{
			kind: answers, title: "Share of idle time harvested, 30 days", width: 8, height: 5, format: percent,
			queries: []query{
				{"Overall", good, shareOf("harvested")},
				{"By day ({{hours}})", good, fmt.Sprintf("topk(1, %s) * on () group_left () (%s)", latest("idlegrid_daytime_info"), harvestedIn("day"))},
				{"At night and at weekends", good, harvestedIn("night")},
			},
			description: "The overall share is also in the web UI and gridctl savings. " +
				"Idle time is the core time that agents offered, plus an estimate for desktops that were asleep or off. " +
				"Office hours are in the coordinator's time zone. A unit's CPU time counts in the hour in which it ends.",
		},
		{
			kind: bars, title: "Idle cores, hour by hour", width: 16, height: 10, format: count, step: "1h", timeRange: "7d",
			queries: []query{
				{"working", good, atUTCHour(offered + " * " + busy)},
				{"on, but unused", neutral, atUTCHour(offered + " * (1 - " + busy + ")")},
				{"asleep or off", inactive, atUTCHour("max(avg_over_time(idlegrid_offline_cores[1h] offset -1h))")},
			},
			description: "Hours are in UTC. The total falls in office hours, when owners use their PCs. A unit's CPU time counts in the hour " +
				"in which it ends, so this chart understates work on units of several hours. The totals include all of it.",
		},
		{
			kind: shares, title: "All idle time, 30 days", width: 8, height: 5, format: percent,
			queries: []query{
				{"Harvested", good, shareOf("harvested")},
				{"Used without result", warning, shareOf("wasted")},
				{"On, but unused", neutral, shareOf("unused")},
				{"Asleep or off", inactive, shareOf("offline")},
			},
			description: "Unused cores had no work, or their units waited for data. Sleeping desktops can work too if their policy has wake. " +
				"Their time is an estimate, and omits desktops that have not been on since the coordinator started.",
		},
	}
}

func savingsPanels() []panel {
	awakeHours := hours(`idlegrid_recent_awake_seconds{window="30d"}`)
	kWh := fmt.Sprintf("((%s * %s + %s * %s) / 1000)", allHours, total("idlegrid_core_watts"), awakeHours, total("idlegrid_awake_pc_watts"))
	cost := fmt.Sprintf("%s * on () group_left () %s", latest("idlegrid_energy_price_per_kwh"), kWh)
	saved := fmt.Sprintf("%s * on () group_left () %s - on (currency) group_left () (%s)", latest("idlegrid_elsewhere_core_hour_price"), usefulHours("30d"), cost)
	return []panel{
		section("What did it save after energy? (an estimate from the prices in coordinator.yaml)"),
		{
			kind: answers, title: "Saved after energy, 30 days", width: 12, height: 4, format: amount, threshold: &threshold{bad, 0, good},
			queries: []query{{legend: "{{currency}} saved against {{name}}", expr: "sort_desc(bottomk(4, " + rounded(saved) + "))"}}, noValue: "no data, or no prices in coordinator.yaml",
			description: "The price of the harvested CPU-hours elsewhere, less the cost of energy here. The prices are in coordinator.yaml; " +
				"replace its examples with your own. Only the four lowest are shown. Hardware, staff, storage and traffic are not priced.",
		},
		{
			kind: list, title: "Energy cost, 30 days", width: 6, height: 4, format: amount,
			queries: []query{
				{legend: "{{currency}}", expr: rounded(cost)},
				{legend: "kg of CO2", expr: rounded(kWh + " * " + total("idlegrid_energy_co2_grams_per_kwh") + " / 1000")},
			},
			description: "The extra energy at price_per_kwh and co2_grams_per_kwh in coordinator.yaml. The savings already include this cost.",
		},
		{
			kind: list, title: "Extra energy, 30 days", width: 6, height: 4, format: amount,
			queries: []query{
				{legend: "kWh", expr: rounded(kWh)},
				{legend: "PC-hours kept awake", expr: rounded(awakeHours)},
			},
			description: "The extra power of busy cores, plus the idle power of PCs while the grid keeps them awake. " +
				"It is estimated from the current settings in coordinator.yaml, as in gridctl savings.",
		},
	}
}

func disturbancePanels() []panel {
	ownedPCs := total(`idlegrid_enrolled_agents{class!="always-on"}`)
	measuring := func(kind string) string { return total(fmt.Sprintf("idlegrid_measuring_pcs{kind=%q}", kind)) }
	// A count that no PC measures is -1 and displayed in words, because zero would claim that nobody was disturbed.
	ifMeasured := func(kind, expr string) string {
		return fmt.Sprintf("(%[1]s == 0 and %[2]s > 0) - 1 or %[3]s", measuring(kind), ownedPCs, expr)
	}
	measured := format{"locale", 2, []object{{"type": "value", "options": object{"-1": object{"text": "unknown", "color": inactive}}}}}
	cause := func(legend, kind string) query {
		return query{legend: legend, expr: ifMeasured(kind, total(fmt.Sprintf(`idlegrid_recent_owner_disturbances{window="30d", kind=%q}`, kind)))}
	}
	return []panel{
		section("How often were owners disturbed? (up to yesterday)"),
		{
			title: "Disturbances, 30 days", width: 4, height: 4, format: measured,
			queries:     value(ifMeasured("late", total(`idlegrid_recent_owner_disturbances{window="30d"}`))),
			description: "How often an owner may have noticed the grid. A PC reports a day's count when it is next on after midnight.",
		},
		{
			title: "Per PC, 7 days", width: 4, height: 4, format: measured, threshold: &threshold{good, 1, warning},
			queries:     value(ifMeasured("late", total(`idlegrid_recent_owner_disturbances{window="7d"}`)+" / clamp_min("+measuring("late")+", 1)")),
			description: "The average of the PCs that report disturbances. An alert fires above one per PC and week.",
		},
		{
			kind: list, title: "Causes, 30 days", width: 8, height: 4, format: measured,
			queries: []query{
				cause("Work stopped late (over 0.25 s)", "late"), cause("Programs waited for memory", "swapped"), cause("Programs waited for the disk", "stalled"),
			},
			description: "A cause is unknown if no PC can measure it.",
		},
		{
			kind: list, title: "PCs in these counts", width: 8, height: 4, format: count,
			queries: []query{
				{legend: "PCs with an owner", expr: ownedPCs},
				{legend: "Measuring late stops", expr: measuring("late")},
				{legend: "Measuring memory and disk", expr: measuring("swapped")},
			},
			description: "Only Linux can measure waits for memory and the disk.",
		},
	}
}
