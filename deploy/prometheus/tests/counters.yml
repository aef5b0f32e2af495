# What becomes of CPU-hours when the coordinator or Prometheus ends. The truth is one core that works all the time: 60 s a
# minute, an hour in an hour.
rule_files: [../rules/recording.yml]
evaluation_interval: 2m
group_eval_order: [idlegrid-counters, idlegrid-hours]
tests:
  - name: nothing happens; what was before Prometheus does not count
    interval: 1m
    input_series:
      - {series: 'process_start_time_seconds{job="c", instance="a"}', values: '-9000x240'}
      - {series: 'idlegrid_cpu_seconds_total{job="c", instance="a", use="useful", runtime="wasm"}', values: '36000+60x240'}
    promql_expr_test:
      - expr: idlegrid:cpu_hours:increase1h
        eval_time: 30m
        exp_samples: [{labels: '{__name__="idlegrid:cpu_hours:increase1h", job="c", use="useful", runtime="wasm"}', value: 0.5}]
      - expr: idlegrid:cpu_hours:increase1h
        eval_time: 4h
        exp_samples: [{labels: '{__name__="idlegrid:cpu_hours:increase1h", job="c", use="useful", runtime="wasm"}', value: 1}]
      - expr: idlegrid:cpu_hours:increase30d
        eval_time: 4h
        exp_samples: [{labels: '{__name__="idlegrid:cpu_hours:increase30d", job="c", use="useful", runtime="wasm"}', value: 4}]

  - name: the coordinator is off for ten minutes while agents go on, and then tells all
    interval: 1m
    input_series:
      - {series: 'process_start_time_seconds{job="c", instance="a"}', values: '-9000x60 _x10 4260x169'}
      - {series: 'idlegrid_cpu_seconds_total{job="c", instance="a", use="useful", runtime="wasm"}', values: '36000+60x60 _x10 40260+60x169'}
    promql_expr_test:
      - expr: idlegrid:cpu_hours:increase1d
        eval_time: 68m # it is off, and nothing is gone
        exp_samples: [{labels: '{__name__="idlegrid:cpu_hours:increase1d", job="c", use="useful", runtime="wasm"}', value: 1}]
      - expr: idlegrid:cpu_hours:increase1d
        eval_time: 4h
        exp_samples: [{labels: '{__name__="idlegrid:cpu_hours:increase1d", job="c", use="useful", runtime="wasm"}', value: 4}]

  - name: wiped, it begins from zero, and gets all back from the agents
    interval: 1m
    input_series:
      - {series: 'process_start_time_seconds{job="c", instance="a"}', values: '-9000x60 _x10 4260x169'}
      - {series: 'idlegrid_cpu_seconds_total{job="c", instance="a", use="useful", runtime="wasm"}', values: '36000+60x60 _x10 0x5 20000x4 40920+60x158'}
    promql_expr_test:
      - expr: idlegrid:cpu_hours:increase1d
        eval_time: 4h
        exp_samples: [{labels: '{__name__="idlegrid:cpu_hours:increase1d", job="c", use="useful", runtime="wasm"}', value: 4}]
      # What these rules are for: this way it would be more than ten hours too many.
      - expr: increase(idlegrid_cpu_seconds_total[4h]) / 3600 > bool 14
        eval_time: 4h
        exp_samples: [{labels: '{job="c", instance="a", use="useful", runtime="wasm"}', value: 1}]

  - name: wiped, it gets back only what live jobs have cost
    interval: 1m
    input_series:
      - {series: 'process_start_time_seconds{job="c", instance="a"}', values: '-9000x60 _x10 4260x169'}
      - {series: 'idlegrid_cpu_seconds_total{job="c", instance="a", use="useful", runtime="wasm"}', values: '36000+60x60 _x10 _x3 7200+60x166'}
    promql_expr_test:
      # From the last look before to the first one after, from 60 to 88 minutes, is not known.
      - expr: idlegrid:cpu_hours:increase1d
        eval_time: 4h
        exp_samples: [{labels: '{__name__="idlegrid:cpu_hours:increase1d", job="c", use="useful", runtime="wasm"}', value: 3.533333333333333}]

  - name: it moves to another machine
    interval: 1m
    input_series:
      - {series: 'process_start_time_seconds{job="c", instance="a"}', values: '-9000x60 stale'}
      - {series: 'idlegrid_cpu_seconds_total{job="c", instance="a", use="useful", runtime="wasm"}', values: '36000+60x60 stale'}
      - {series: 'process_start_time_seconds{job="c", instance="b"}', values: '_x70 4260x170'}
      - {series: 'idlegrid_cpu_seconds_total{job="c", instance="b", use="useful", runtime="wasm"}', values: '_x70 40200+60x170'}
    promql_expr_test:
      - expr: idlegrid:cpu_hours:increase1d
        eval_time: 4h
        exp_samples: [{labels: '{__name__="idlegrid:cpu_hours:increase1d", job="c", use="useful", runtime="wasm"}', value: 4}]

  # A person's first work counts from zero. All of it is from before when the setting was turned on.
  - name: submitters
    interval: 1m
    input_series:
      - {series: 'process_start_time_seconds{job="c", instance="a"}', values: '-9000x240'}
      - {series: 'idlegrid_submitter_cpu_seconds_total{job="c", instance="a", use="useful", submitter="other"}', values: '0x240'}
      - {series: 'idlegrid_submitter_cpu_seconds_total{job="c", instance="a", use="useful", submitter="alice"}', values: '36000+60x240'}
      - {series: 'idlegrid_submitter_cpu_seconds_total{job="c", instance="a", use="failed", submitter="alice"}', values: '100+60x240'}
      - {series: 'idlegrid_submitter_cpu_seconds_total{job="c", instance="a", use="useful", submitter="bob"}', values: '_x60 1800x180'}
    promql_expr_test:
      - expr: idlegrid:submitter_cpu_hours:increase30d
        eval_time: 4h
        exp_samples:
          - {labels: '{__name__="idlegrid:submitter_cpu_hours:increase30d", job="c", submitter="alice"}', value: 4}
          - {labels: '{__name__="idlegrid:submitter_cpu_hours:increase30d", job="c", submitter="bob"}', value: 0.5}
          - {labels: '{__name__="idlegrid:submitter_cpu_hours:increase30d", job="c", submitter="other"}', value: 0}

  - name: goodput
    interval: 1m
    input_series:
      - {series: 'process_start_time_seconds{job="c", instance="a"}', values: '-9000x240'}
      - {series: 'idlegrid_cpu_seconds_total{job="c", instance="a", use="useful", runtime="wasm"}', values: '0+30x240'}
      - {series: 'idlegrid_cpu_seconds_total{job="c", instance="a", use="failed", runtime="wasm"}', values: '0+10x240'}
    promql_expr_test:
      - expr: idlegrid:goodput:ratio1d
        eval_time: 4h
        exp_samples: [{labels: 'idlegrid:goodput:ratio1d', value: 0.75}]

  - name: a new grid's first job ends before the first scrape; then a restart, a second job and a wipe
    interval: 2m
    input_series:
      - {series: 'process_start_time_seconds{job="c", instance="a"}', values: '-60 -60 200 200 450x20'}
      - {series: 'idlegrid_cpu_seconds_total{job="c", instance="a", use="useful", runtime="wasm"}', values: &first '45 45 45 90 stale 45 90x18'}
      - {series: 'idlegrid_recent_cpu_seconds{job="c", instance="a", use="useful", runtime="wasm", window="1d"}', values: *first}
    promql_expr_test:
      - {eval_time: 0m, expr: sum(idlegrid:counters:total), exp_samples: [{value: 45}]}
      - {eval_time: 0m, expr: sum(idlegrid:cpu_hours:increase1d), exp_samples: [{value: 0.0125}]}
      - {eval_time: 6m, expr: sum(idlegrid:counters:total), exp_samples: [{value: 90}]}
      - {eval_time: 10m, expr: sum(idlegrid:cpu_hours:increase1d), exp_samples: [{value: 0.025}]}
      - {eval_time: 40m, expr: sum(idlegrid:cpu_hours:increase1d), exp_samples: [{value: 0.025}]}

  - name: an old grid is restarted with --metrics
    interval: 2m
    input_series:
      - {series: 'process_start_time_seconds{job="c", instance="a"}', values: '-60x5'}
      - {series: 'idlegrid_cpu_seconds_total{job="c", instance="a", use="useful", runtime="wasm"}', values: '360000x5'}
      - {series: 'idlegrid_recent_cpu_seconds{job="c", instance="a", use="useful", runtime="wasm", window="1d"}', values: '7200x5'}
    promql_expr_test:
      - {eval_time: 0m, expr: sum(idlegrid:cpu_hours:increase1d), exp_samples: [{value: 2}]}
      - {eval_time: 8m, expr: sum(idlegrid:cpu_hours:increase1d), exp_samples: [{value: 2}]}
