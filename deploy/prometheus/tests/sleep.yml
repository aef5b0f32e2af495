# Sleeping PCs fire no alert, and hide no fault. Each test lists all alerts that fire in its course. The night_alerts tests in
# coordinator/internal/gridtest run the same rules on the metrics of a real coordinator.
rule_files: [../rules/alerts.yml]
evaluation_interval: 5m
tests:
  - name: a long weekend without an always-on agent, with a few PCs on
    interval: 5m
    input_series:
      - &up {series: 'up{job="idlegrid-coordinator"}', values: '1x1440'}
      - {series: 'idlegrid_agents{class="office"}', values: '170x11 12x1319 150x108'}
      - {series: 'idlegrid_reachable_agents{class="always-on"}', values: '0x1440'}
      - {series: 'idlegrid_enrolled_agents{class="always-on"}', values: '0x1440'}
      - {series: 'idlegrid_live_job_blobs{copies="none"}', values: '0x11 8x1323 0x104'}
      - {series: 'idlegrid_live_job_blobs{copies="few"}', values: '0x11 30x1343 0x84'}
      - {series: 'idlegrid_gather_failures_total', values: '0+1x1440'}
      - {series: 'idlegrid_silent_shards', values: '0x11 1 0 1 1 0x1424'}
    promql_expr_test:
      - expr: &fired group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[7d]))
        eval_time: 5d
        exp_samples: []

  - name: all PCs stay away for longer than a long weekend
    interval: 5m
    input_series:
      - {series: 'up{job="idlegrid-coordinator"}', values: '1x1500'}
      - {series: 'idlegrid_agents{class="office"}', values: '170x11 0x1488'}
      - {series: 'idlegrid_enrolled_agents{class="office"}', values: '200x1500'}
      - {series: 'idlegrid_live_jobs', values: '1x1500'}
    promql_expr_test:
      - expr: *fired
        eval_time: 5d
        exp_samples: []
      - expr: *fired
        eval_time: 5d2h
        exp_samples:
          - {labels: '{alertname="IdlegridPCsGone"}', value: 1}

  - name: the laptops go home, and half of the few desktops stay on
    interval: 5m
    input_series:
      - *up
      - {series: 'idlegrid_agents{class="office"}', values: '4x11 2x132'}
      - {series: 'idlegrid_agents{class="laptop"}', values: '50x11 0x132'}
      - {series: 'idlegrid_reachable_agents{class="always-on"}', values: '0x144'}
      - {series: 'idlegrid_enrolled_agents{class="always-on"}', values: '0x144'}
      - {series: 'idlegrid_live_job_blobs{copies="none"}', values: '0x11 8x132'}
      - {series: 'idlegrid_live_job_blobs{copies="few"}', values: '0x11 30x132'}
    promql_expr_test:
      - expr: *fired
        eval_time: 12h
        exp_samples: []

  - name: copies are still missing in the morning, although many PCs stay off
    interval: 5m
    input_series:
      - *up
      - {series: 'idlegrid_agents{class="office"}', values: '170x11 0x143 100x60'}
      - {series: 'idlegrid_reachable_agents{class="always-on"}', values: '0x216'}
      - {series: 'idlegrid_enrolled_agents{class="always-on"}', values: '0x216'}
      - {series: 'idlegrid_live_job_blobs{copies="none"}', values: '0x11 8x204'}
      - {series: 'idlegrid_live_job_blobs{copies="few"}', values: '0x11 30x204'}
    promql_expr_test:
      - expr: *fired
        eval_time: 13h
        exp_samples: []
      - expr: *fired
        eval_time: 17h
        exp_samples:
          - {labels: '{alertname="IdlegridBlobsWithoutCopy"}', value: 1}
          - {labels: '{alertname="IdlegridBlobsBelowTarget"}', value: 1}

  - name: the only store-only agent stops at night
    interval: 5m
    input_series:
      - *up
      - {series: 'idlegrid_agents{class="office"}', values: '170x11 0x132'}
      - {series: 'idlegrid_reachable_agents{class="always-on"}', values: '1x120 0x23'}
      - {series: 'idlegrid_enrolled_agents{class="always-on"}', values: '1x144'}
    promql_expr_test:
      - expr: *fired
        eval_time: 10h
        exp_samples: []
      - expr: *fired
        eval_time: 11h
        exp_samples:
          - {labels: '{alertname="IdlegridFewAlwaysOnAgents"}', value: 1}

  - name: the store-only agent lacks results and does not answer at night
    interval: 5m
    input_series:
      - *up
      - {series: 'idlegrid_agents{class="office"}', values: '170x11 0x36'}
      - {series: 'idlegrid_reachable_agents{class="always-on"}', values: '1x48'}
      - {series: 'idlegrid_enrolled_agents{class="always-on"}', values: '1x48'}
      - {series: 'idlegrid_live_job_blobs{copies="none"}', values: '0x11 8x36'}
      - {series: 'idlegrid_silent_shards', values: '0x11 1x36'}
    promql_expr_test:
      - expr: *fired
        eval_time: 3h
        exp_samples:
          - {labels: '{alertname="IdlegridBlobsWithoutCopy"}', value: 1}
          - {labels: '{alertname="IdlegridStewardsSilent"}', value: 1}

  - name: replication is stuck in a grid without PCs
    interval: 5m
    input_series:
      - *up
      - {series: 'idlegrid_agents{class="office"}', values: '0x48'}
      - {series: 'idlegrid_live_job_blobs{copies="few"}', values: '3x48'}
    promql_expr_test:
      - expr: *fired
        eval_time: 4h
        exp_samples:
          - {labels: '{alertname="IdlegridBlobsBelowTarget"}', value: 1}

  - name: a job waits for sleeping PCs, and later another does not start on idle servers
    interval: 5m
    input_series:
      - *up
      - {series: 'idlegrid_live_job_units{status="open"}', values: '4x120 9x23'}
      - {series: 'idlegrid_live_job_units_awaiting_pcs', values: '4x144'}
      - {series: 'idlegrid_offered_cores', values: '16x144'}
      - {series: 'idlegrid_live_job_lent_units', values: '0x144'}
    promql_expr_test:
      - expr: *fired
        eval_time: 10h
        exp_samples: []
      - expr: *fired
        eval_time: 11h
        exp_samples:
          - {labels: '{alertname="IdlegridNothingHarvested"}', value: 1}

  - name: a scraped PC sleeps past the day of its renewal
    interval: 5m
    input_series:
      - *up
      - {series: 'up{job="idlegrid-agents", instance="a"}', values: '1x11 0x1319 1x108'}
      - {series: 'idlegrid_agent_certificate_expiry_timestamp_seconds{job="idlegrid-agents", instance="a"}', values: '610000x11 stale _x1319 610000 1610000x107'}
    promql_expr_test:
      - expr: *fired
        eval_time: 5d
        exp_samples: []

  - name: ten PCs that are not scraped report ten disturbances, and then eleven
    interval: 5m
    input_series:
      - *up
      - {series: 'idlegrid_measuring_pcs{kind="late"}', values: '10x48'}
      - {series: 'idlegrid_measuring_pcs{kind="swapped"}', values: '4x48'}
      - {series: 'idlegrid_recent_owner_disturbances{window="7d", kind="late"}', values: '7x48'}
      - {series: 'idlegrid_recent_owner_disturbances{window="7d", kind="swapped"}', values: '3x24 4x23'}
      - {series: 'idlegrid_recent_owner_disturbances{window="30d", kind="late"}', values: '30x48'}
    promql_expr_test:
      - expr: *fired
        eval_time: 3h
        exp_samples: []
      - expr: *fired
        eval_time: 4h
        exp_samples:
          - {labels: '{alertname="IdlegridOwnersDisturbed"}', value: 1}

  - name: the PCs that reported disturbances have left
    interval: 5m
    input_series:
      - *up
      - {series: 'idlegrid_measuring_pcs{kind="late"}', values: '0x48'}
      - {series: 'idlegrid_recent_owner_disturbances{window="7d", kind="late"}', values: '7x48'}
    promql_expr_test:
      - expr: *fired
        eval_time: 4h
        exp_samples: []
