# Long ranges: a sample each half an hour. The truth is one core that works all the time.
rule_files: [../rules/recording.yml]
evaluation_interval: 30m
group_eval_order: [idlegrid-counters, idlegrid-hours]
tests:
  - name: forty days, in which the coordinator is wiped on the tenth and gets back what live jobs have cost
    interval: 30m
    input_series:
      - {series: 'process_start_time_seconds{job="c", instance="a"}', values: '-9000x480 864000x1440'}
      - {series: 'idlegrid_cpu_seconds_total{job="c", instance="a", use="useful", runtime="wasm"}', values: '36000+1800x480 100000+1800x1439'}
      - {series: 'idlegrid_offered_core_seconds_total{job="c", instance="a"}', values: '0+3600x480 0+3600x1439'}
    promql_expr_test:
      - expr: idlegrid:cpu_hours:increase7d
        eval_time: 9d
        exp_samples: [{labels: '{__name__="idlegrid:cpu_hours:increase7d", job="c", use="useful", runtime="wasm"}', value: 168}]
      # Less half an hour, between the looks before and after.
      - expr: idlegrid:cpu_hours:increase7d
        eval_time: 12d
        exp_samples: [{labels: '{__name__="idlegrid:cpu_hours:increase7d", job="c", use="useful", runtime="wasm"}', value: 167.5}]
      - expr: idlegrid:cpu_hours:increase30d
        eval_time: 35d
        exp_samples: [{labels: '{__name__="idlegrid:cpu_hours:increase30d", job="c", use="useful", runtime="wasm"}', value: 719.5}]
      - expr: idlegrid:cpu_hours:increase1d
        eval_time: 35d
        exp_samples: [{labels: '{__name__="idlegrid:cpu_hours:increase1d", job="c", use="useful", runtime="wasm"}', value: 24}]
      # Offered: two cores.
      - expr: abs(idlegrid:offered_core_hours:increase30d - 1440) < bool 3
        eval_time: 35d
        exp_samples: [{labels: '{}', value: 1}]

  - name: for ten days nothing is scraped; the grid goes on
    interval: 30m
    input_series:
      - {series: 'process_start_time_seconds{job="c", instance="a"}', values: '-9000x960 _x480 -9000x720'}
      - {series: 'idlegrid_cpu_seconds_total{job="c", instance="a", use="useful", runtime="wasm"}', values: '36000+1800x960 _x480 2629800+1800x720'}
    promql_expr_test:
      - expr: idlegrid:cpu_hours:increase1d
        eval_time: 32d
        exp_samples: [{labels: '{__name__="idlegrid:cpu_hours:increase1d", job="c", use="useful", runtime="wasm"}', value: 24}]
      - expr: idlegrid:cpu_hours:increase30d
        eval_time: 40d
        exp_samples: [{labels: '{__name__="idlegrid:cpu_hours:increase30d", job="c", use="useful", runtime="wasm"}', value: 720}]
      - expr: idlegrid:counters:total
        eval_time: 40d
        exp_samples: [{labels: '{__name__="idlegrid:counters:total", of="cpu", job="c", use="useful", runtime="wasm"}', value: 3456000}]

  # The hours of a day under its own date, as earlier dashboards query them.
  - name: the coordinator is off from the second day to the fourth
    interval: 30m
    input_series:
      - {series: 'process_start_time_seconds{job="c", instance="a"}', values: '-9000x48 _x96 259200x96'}
      - {series: 'idlegrid_cpu_seconds_total{job="c", instance="a", use="useful", runtime="wasm"}', values: '0+1800x48 _x96 261000+1800x96'}
    promql_expr_test:
      - expr: &day sum by (use) (last_over_time(idlegrid:counters:total{of="cpu"}[1d] offset -1d) - (last_over_time(idlegrid:counters:total{of="cpu"}[60d]) or last_over_time(idlegrid:counters:total{of="cpu"}[1d] offset -1d) * 0)) / 3600
        eval_time: 0
        exp_samples: [{labels: '{use="useful"}', value: 24}]
      - expr: *day
        eval_time: 2d
        exp_samples: [{labels: '{use="useful"}', value: 0}]
      - expr: *day
        eval_time: 3d # what was done meanwhile is told when it is back
        exp_samples: [{labels: '{use="useful"}', value: 72}]
      - expr: vector(1) # promtool goes no further than the last question
        eval_time: 5d
        exp_samples: [{labels: '{}', value: 1}]

  - name: a submitter who has left is forgotten
    interval: 12h
    input_series:
      - {series: 'process_start_time_seconds{job="c", instance="a"}', values: '-9000x140'}
      - {series: 'idlegrid_submitter_cpu_seconds_total{job="c", instance="a", use="useful", submitter="alice"}', values: '60x4 _x136'}
      - {series: 'idlegrid_submitter_cpu_seconds_total{job="c", instance="a", use="useful", submitter="bob"}', values: '60x140'}
    promql_expr_test:
      - expr: count by (submitter) (idlegrid:counters:total{of="submitters"})
        eval_time: 30d
        exp_samples: [{labels: '{submitter="alice"}', value: 1}, {labels: '{submitter="bob"}', value: 1}]
      - expr: count by (submitter) (idlegrid:counters:total{of="submitters"})
        eval_time: 68d
        exp_samples: [{labels: '{submitter="bob"}', value: 1}]
