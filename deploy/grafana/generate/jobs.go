package main

func jobs() dashboard {
	const (
		leased   = "sum(idlegrid_live_job_lent_units)"
		queued   = `clamp_min(sum(idlegrid_live_job_units{status="open"}) - ` + leased + ", 0)"
		accepted = `sum(idlegrid_live_job_units{status="accepted"})`
		failed   = `sum(idlegrid_live_job_units{status="failed"})`
	)
	tile := func(title string, c color, expr, description string) panel {
		return panel{title: title, description: description, width: 4, height: 3, format: count, queries: []query{{"", c, expr}}}
	}
	perMinute := func(result string, c color) query {
		return query{result, c, `sum(clamp_min(delta(idlegrid_units_total{result="` + result + `"}[15m]), 0)) / 15`}
	}
	return dashboard{
		title: "Jobs", description: "Progress of all jobs. For one job, use gridctl watch or the web UI.", timeRange: "24h", timezone: "browser",
		panels: []panel{
			tile("Live jobs", plain, "sum(idlegrid_live_jobs)", "Jobs that have not expired, including finished and cancelled ones."),
			tile("Units queued", neutral, queued, "Open units that no agent has leased."),
			tile("Units leased", secondary, leased, "Units that agents are running or about to run."),
			tile("Units accepted", good, accepted, "Units of live jobs whose results can be fetched."),
			{
				title: "Units failed", width: 4, height: 3, format: count, threshold: &threshold{plain, 1, bad}, queries: value(failed),
				description: "Units of live jobs that failed every attempt.",
			},
			tile("Cores offered", plain, "sum(idlegrid_offered_cores)", "The cores that agents offer now. Sleeping PCs offer none."),
			{
				kind: lines, title: "Units without a result", width: 12, height: 9, format: count, description: "Failed units count until their job expires.",
				queries: []query{{"failed", bad, failed}, {"leased", secondary, leased}, {"queued", neutral, queued}},
			},
			{
				kind: lines, title: "Runs finished per minute", width: 12, height: 9, format: count, description: "Averaged over 15 minutes.",
				queries: []query{perMinute("failed", bad), perMinute("repeated", caution), perMinute("accepted", good)},
			},
		},
	}
}
