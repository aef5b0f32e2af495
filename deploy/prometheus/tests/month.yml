# Long ranges: a sample every six hours. The truth is one core that works all the time.
rule_files: [../rules/recording.yml]
evaluation_interval: 6h
group_eval_order: [idlegrid-counters, idlegrid-hours]
tests:
  - name: forty days, in which the coordinator is wiped on the tenth and gets back what live jobs have cost
    interval: 6h
    input_series:
      - {series: 'process_start_time_seconds{job="c", instance="a"}', values: '-9000x40 864000x120'}
      - {series: 'idlegrid_cpu_seconds_total{job="c", instance="a", use="useful", runtime="wasm"}', values: '36000+21600x40 100000+21600x119'}
      - {series: 'idlegrid_offered_core_seconds_total{job="c", instance="a"}', values: '0+43200x40 0+43200x119'}
    promql_expr_test:
      - expr: idlegrid:cpu_hours:increase7d
        eval_time: 9d
        exp_samples: [{labels: '{__name__="idlegrid:cpu_hours:increase7d", job="c", use="useful", runtime="wasm"}', value: 168}]
      # Less the one interval around the wipe.
      - expr: idlegrid:cpu_hours:increase7d
        eval_time: 12d
        exp_samples: [{labels: '{__name__="idlegrid:cpu_hours:increase7d", job="c", use="useful", runtime="wasm"}', value: 162}]
      - expr: idlegrid:cpu_hours:increase30d
        eval_time: 35d
        exp_samples: [{labels: '{__name__="idlegrid:cpu_hours:increase30d", job="c", use="useful", runtime="wasm"}', value: 714}]
      - expr: idlegrid:cpu_hours:increase1d
        eval_time: 35d
        exp_samples: [{labels: '{__name__="idlegrid:cpu_hours:increase1d", job="c", use="useful", runtime="wasm"}', value: 24}]
      # Offered: two cores, less the same interval.
      - expr: abs(idlegrid:offered_core_hours:increase30d - 1428) < bool 3
        eval_time: 35d
        exp_samples: [{labels: '{}', value: 1}]

  - name: for ten days nothing is scraped; the grid goes on
    interval: 6h
    input_series:
      - {series: 'process_start_time_seconds{job="c", instance="a"}', values: '-9000x80 _x40 -9000x60'}
      - {series: 'idlegrid_cpu_seconds_total{job="c", instance="a", use="useful", runtime="wasm"}', values: '36000+21600x80 _x40 2649600+21600x60'}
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
    interval: 6h
    input_series:
      - {series: 'process_start_time_seconds{job="c", instance="a"}', values: '-9000x4 _x8 259200x8'}
      - {series: 'idlegrid_cpu_seconds_total{job="c", instance="a", use="useful", runtime="wasm"}', values: '0+21600x4 _x8 280800+21600x8'}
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
