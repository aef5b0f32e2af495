# Each alert: when it comes, when not yet, and when not.
rule_files: [../rules/recording.yml, ../rules/alerts.yml]
evaluation_interval: 2m
group_eval_order: [idlegrid-counters, idlegrid-hours, idlegrid]
tests:
  - name: all is well
    interval: 1m
    input_series:
      - {series: 'up{job="idlegrid-coordinator", instance="c"}', values: '1x600'}
      - {series: 'up{job="idlegrid-agents", instance="a"}', values: '1x600'}
      - {series: 'process_start_time_seconds{job="idlegrid-coordinator", instance="c"}', values: '-9000x600'}
      - {series: 'idlegrid_reachable_agents{job="idlegrid-coordinator", instance="c", class="always-on"}', values: '2x600'}
      - {series: 'idlegrid_reachable_agents{job="idlegrid-coordinator", instance="c", class="office"}', values: '0x600'}
      - {series: 'idlegrid_live_job_blobs{job="idlegrid-coordinator", instance="c", copies="enough"}', values: '9x600'}
      - {series: 'idlegrid_live_job_blobs{job="idlegrid-coordinator", instance="c", copies="few"}', values: '0x600'}
      - {series: 'idlegrid_live_job_blobs{job="idlegrid-coordinator", instance="c", copies="none"}', values: '0x600'}
      - {series: 'idlegrid_certificate_expiry_timestamp_seconds{job="idlegrid-coordinator", instance="c", certificate="own"}', values: '640000x600'}
      - {series: 'idlegrid_certificate_expiry_timestamp_seconds{job="idlegrid-coordinator", instance="c", certificate="issuing"}', values: '9000000x600'}
      - {series: 'idlegrid_certificate_expiry_timestamp_seconds{job="idlegrid-coordinator", instance="c", certificate="root"}', values: '90000000x600'}
      - {series: 'idlegrid_agent_certificate_expiry_timestamp_seconds{job="idlegrid-agents", instance="a"}', values: '640000x600'}
      - {series: 'idlegrid_state_disk_free_bytes{job="idlegrid-coordinator", instance="c"}', values: '9e9x600'}
      - {series: 'idlegrid_state_disk_size_bytes{job="idlegrid-coordinator", instance="c"}', values: '90e9x600'}
      - {series: 'idlegrid_coordinator_blob_bytes{job="idlegrid-coordinator", instance="c"}', values: '8e9x600'}
      - {series: 'idlegrid_coordinator_blob_quota_bytes{job="idlegrid-coordinator", instance="c"}', values: '9e9x600'}
      - {series: 'idlegrid_live_job_units{job="idlegrid-coordinator", instance="c", status="open"}', values: '5x600'}
      - {series: 'idlegrid_offered_cores{job="idlegrid-coordinator", instance="c"}', values: '2x600'}
      - {series: 'idlegrid_live_job_lent_units{job="idlegrid-coordinator", instance="c"}', values: '1x600'}
      - {series: 'idlegrid_silent_shards{job="idlegrid-coordinator", instance="c"}', values: '0x600'}
      - {series: 'idlegrid_cpu_seconds_total{job="idlegrid-coordinator", instance="c", use="useful", runtime="wasm"}', values: '0+50x600'}
      - {series: 'idlegrid_cpu_seconds_total{job="idlegrid-coordinator", instance="c", use="lost", runtime="wasm"}', values: '0+10x600'}
      - {series: 'idlegrid_recent_owner_disturbances{window="7d", kind="late"}', values: '1x600'}
      - {series: 'idlegrid_measuring_pcs{kind="late"}', values: '1x600'}
    promql_expr_test:
      - expr: count(ALERTS)
        eval_time: 10h
        exp_samples: []

  - name: nothing is well
    interval: 1m
    input_series:
      - {series: 'up{job="idlegrid-coordinator", instance="c"}', values: '1x600'}
      - {series: 'up{job="idlegrid-agents", instance="a"}', values: '1x600'}
      - {series: 'process_start_time_seconds{job="idlegrid-coordinator", instance="c"}', values: '-9000x600'}
      - {series: 'idlegrid_reachable_agents{job="idlegrid-coordinator", instance="c", class="always-on"}', values: '1x600'}
      - {series: 'idlegrid_reachable_agents{job="idlegrid-coordinator", instance="c", class="office"}', values: '20x600'}
      - {series: 'idlegrid_live_job_blobs{job="idlegrid-coordinator", instance="c", copies="enough"}', values: '9x600'}
      - {series: 'idlegrid_live_job_blobs{job="idlegrid-coordinator", instance="c", copies="few"}', values: '2x600'}
      - {series: 'idlegrid_live_job_blobs{job="idlegrid-coordinator", instance="c", copies="none"}', values: '1x600'}
      - {series: 'idlegrid_certificate_expiry_timestamp_seconds{job="idlegrid-coordinator", instance="c", certificate="own"}', values: '259200x600'}
      - {series: 'idlegrid_certificate_expiry_timestamp_seconds{job="idlegrid-coordinator", instance="c", certificate="issuing"}', values: '6000000x600'}
      - {series: 'idlegrid_certificate_expiry_timestamp_seconds{job="idlegrid-coordinator", instance="c", certificate="root"}', values: '30000000x600'}
      - {series: 'idlegrid_agent_certificate_expiry_timestamp_seconds{job="idlegrid-agents", instance="a"}', values: '172800x600'}
      - {series: 'idlegrid_state_disk_free_bytes{job="idlegrid-coordinator", instance="c"}', values: '4294967296x600'}
      - {series: 'idlegrid_state_disk_size_bytes{job="idlegrid-coordinator", instance="c"}', values: '90e9x600'}
      - {series: 'idlegrid_coordinator_blob_bytes{job="idlegrid-coordinator", instance="c"}', values: '8589934592x600'}
      - {series: 'idlegrid_coordinator_blob_quota_bytes{job="idlegrid-coordinator", instance="c"}', values: '9e9x600'}
      - {series: 'idlegrid_live_job_units{job="idlegrid-coordinator", instance="c", status="open"}', values: '5x600'}
      - {series: 'idlegrid_offered_cores{job="idlegrid-coordinator", instance="c"}', values: '2x600'}
      - {series: 'idlegrid_live_job_lent_units{job="idlegrid-coordinator", instance="c"}', values: '0x600'}
      - {series: 'idlegrid_silent_shards{job="idlegrid-coordinator", instance="c"}', values: '1x600'}
      - {series: 'idlegrid_enrolled_agents{job="idlegrid-coordinator", instance="c", class="always-on"}', values: '2x600'}
      - {series: 'idlegrid_cpu_seconds_total{job="idlegrid-coordinator", instance="c", use="useful", runtime="wasm"}', values: '0+30x600'}
      - {series: 'idlegrid_offered_core_seconds_total{job="idlegrid-coordinator", instance="c"}', values: '0+120x600'}
      - {series: 'idlegrid_cpu_seconds_total{job="idlegrid-coordinator", instance="c", use="lost", runtime="wasm"}', values: '0+30x600'}
      - {series: 'idlegrid_recent_owner_disturbances{window="7d", kind="late"}', values: '5x600'}
      - {series: 'idlegrid_measuring_pcs{kind="late"}', values: '1x600'}
    alert_rule_test:
      - {alertname: IdlegridCoordinatorGone, eval_time: 10h, exp_alerts: []}
      - {alertname: IdlegridFewAlwaysOnAgents, eval_time: 14m, exp_alerts: []}
      - alertname: IdlegridFewAlwaysOnAgents
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: critical, job: idlegrid-coordinator}
            exp_annotations:
              summary: 'Always-on agents that can be reached: 1, fewer than are enrolled.'
              description: An always-on agent is off, drained or unreachable. Without one, jobs stall and results cannot be fetched while the PCs sleep.
              runbook_url: deploy/docs/operate.md#idlegridfewalwaysonagents
      - {alertname: IdlegridBlobsWithoutCopy, eval_time: 58m, exp_alerts: []}
      - alertname: IdlegridBlobsWithoutCopy
        eval_time: 60m
        exp_alerts:
          - exp_labels: {severity: critical, job: idlegrid-coordinator}
            exp_annotations:
              summary: 'Blobs of which no copy can be reached: 1.'
              description: They are on machines that are off, or lost. Units that need them wait, and results in them cannot be fetched.
              runbook_url: deploy/docs/operate.md#idlegridblobswithoutcopy
      - {alertname: IdlegridBlobsBelowTarget, eval_time: 178m, exp_alerts: []}
      - alertname: IdlegridBlobsBelowTarget
        eval_time: 180m
        exp_alerts:
          - exp_labels: {severity: warning, job: idlegrid-coordinator}
            exp_annotations:
              summary: 'Blobs with too few copies: 2.'
              description: Automatic re-replication has not restored them in three hours.
              runbook_url: deploy/docs/operate.md#idlegridblobsbelowtarget
      - {alertname: IdlegridCertificateEnds, eval_time: 58m, exp_alerts: []}
      - alertname: IdlegridCertificateEnds
        eval_time: 60m
        exp_alerts:
          - exp_labels: {severity: warning, job: idlegrid-coordinator, instance: c, certificate: own}
            exp_annotations:
              summary: A certificate of c ends in 2d 23h 0m 0s.
              description: 'Which: own. A daemon renews its own in time unless something is wrong; the issuing one and the root need you.'
              runbook_url: &certificates deploy/docs/operate.md#idlegridcertificateends
          - exp_labels: {severity: warning, job: idlegrid-coordinator, instance: c, certificate: issuing}
            exp_annotations:
              summary: A certificate of c ends in 69d 9h 40m 0s.
              description: 'Which: issuing. A daemon renews its own in time unless something is wrong; the issuing one and the root need you.'
              runbook_url: *certificates
          - exp_labels: {severity: warning, job: idlegrid-coordinator, instance: c, certificate: root}
            exp_annotations:
              summary: A certificate of c ends in 347d 4h 20m 0s.
              description: 'Which: root. A daemon renews its own in time unless something is wrong; the issuing one and the root need you.'
              runbook_url: *certificates
          - exp_labels: {severity: warning, job: idlegrid-agents, instance: a}
            exp_annotations:
              summary: A certificate of a ends in 1d 23h 0m 0s.
              description: 'Which: its own. A daemon renews its own in time unless something is wrong; the issuing one and the root need you.'
              runbook_url: *certificates
      - {alertname: IdlegridDiskLow, eval_time: 14m, exp_alerts: []}
      - alertname: IdlegridDiskLow
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, job: idlegrid-coordinator, instance: c}
            exp_annotations:
              summary: 4GiB are left on the disk of the coordinator.
              description: A coordinator that cannot write admits nothing. Live jobs are safe with the agents.
              runbook_url: deploy/docs/operate.md#idlegriddisklow
      - {alertname: IdlegridQuotaReached, eval_time: 14m, exp_alerts: []}
      - alertname: IdlegridQuotaReached
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, job: idlegrid-coordinator, instance: c}
            exp_annotations:
              summary: 8GiB of programs and inputs are on the coordinator, nearly all that max_disk_mib allows.
              description: Uploads are refused when it is reached.
              runbook_url: deploy/docs/operate.md#idlegridquotareached
      - {alertname: IdlegridNothingHarvested, eval_time: 28m, exp_alerts: []}
      - alertname: IdlegridNothingHarvested
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: idlegrid-coordinator}
            exp_annotations:
              summary: 5 units wait, cores are offered, and no agent runs them.
              description: Jobs are held, or agents cannot fetch or run them. gridctl why shows the reasons.
              runbook_url: deploy/docs/operate.md#idlegridnothingharvested
      - {alertname: IdlegridGoodputLow, eval_time: 1h, exp_alerts: []}
      - alertname: IdlegridGoodputLow
        eval_time: 3h
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: Of the CPU time of the last day only 50% was useful.
              description: The rest went into failed units, into units that were run twice, into work that was lost when PCs were needed, or into the agents themselves. If desktops sleep while they work, turn on the policy key keep_awake.
              runbook_url: deploy/docs/operate.md#idlegridgoodputlow
      - {alertname: IdlegridStewardsSilent, eval_time: 58m, exp_alerts: []}
      - alertname: IdlegridStewardsSilent
        eval_time: 62m
        exp_alerts:
          - exp_labels: {severity: warning, job: idlegrid-coordinator, instance: c}
            exp_annotations:
              summary: No steward answers for some shards.
              description: States and totals of these jobs are as they were last seen, and their submitters cannot fetch results.
              runbook_url: deploy/docs/operate.md#idlegridstewardssilent
      - {alertname: IdlegridOwnersDisturbed, eval_time: 58m, exp_alerts: []}
      - alertname: IdlegridOwnersDisturbed
        eval_time: 64m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: Owners of PCs may have noticed work more than once a week each.
              description: Work froze late after an input, or other programs waited for memory or the disk while it ran.
              runbook_url: deploy/docs/operate.md#idlegridownersdisturbed

  - name: the coordinator is gone
    interval: 1m
    input_series:
      - {series: 'up{job="idlegrid-coordinator", instance="c"}', values: '1x20 0x60'}
    alert_rule_test:
      - {alertname: IdlegridCoordinatorGone, eval_time: 30m, exp_alerts: []}
      - alertname: IdlegridCoordinatorGone
        eval_time: 32m
        exp_alerts:
          - exp_labels: {severity: critical, job: idlegrid-coordinator, instance: c}
            exp_annotations: &gone
              summary: The coordinator cannot be scraped.
              description: Jobs keep running without it, but submitting and joining fail, and machines that cannot renew their certificates drop out within two weeks.
              runbook_url: deploy/docs/operate.md#idlegridcoordinatorgone

  - name: nobody says where the coordinator is
    interval: 1m
    input_series:
      - {series: 'up{job="idlegrid-agents", instance="a"}', values: '1x60'}
    alert_rule_test:
      - {alertname: IdlegridCoordinatorGone, eval_time: 8m, exp_alerts: []}
      - alertname: IdlegridCoordinatorGone
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, job: idlegrid-coordinator}
            exp_annotations: *gone

  # Four hundred cores work on units that take a day, and half a core's time is lost. What is in checkpoints is not useful yet.
  - name: long units
    interval: 1m
    input_series:
      - {series: 'process_start_time_seconds{job="idlegrid-coordinator", instance="c"}', values: '-9000x600'}
      - {series: 'idlegrid_cpu_seconds_total{job="idlegrid-coordinator", instance="c", use="lost", runtime="wasm"}', values: '0+30x600'}
      - {series: 'idlegrid_offered_core_seconds_total{job="idlegrid-coordinator", instance="c"}', values: '0+24000x600'}
    alert_rule_test:
      - {alertname: IdlegridGoodputLow, eval_time: 9h, exp_alerts: []}

  - name: a halted upgrade
    interval: 1m
    input_series:
      - {series: 'idlegrid_upgrade_halted{job="idlegrid-coordinator"}', values: '0x59 1x59 0x59'}
    alert_rule_test:
      - {alertname: IdlegridUpgradeHalted, eval_time: 50m, exp_alerts: []}
      - alertname: IdlegridUpgradeHalted
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: warning, job: idlegrid-coordinator}
            exp_annotations:
              summary: The rollout of an agent release has halted.
              description: No more machines install the release until an operator resumes it. A machine that has not reported may have no working agent.
              runbook_url: deploy/docs/operate.md#idlegridupgradehalted
      - {alertname: IdlegridUpgradeHalted, eval_time: 130m, exp_alerts: []}

  - name: a short and a long outage of the mail relay
    interval: 1m
    input_series:
      - {series: 'idlegrid_mail_failing_recipients{job="idlegrid-coordinator"}', values: '1x29 0x29 2x89'}
    alert_rule_test:
      - {alertname: IdlegridMailFailing, eval_time: 110m, exp_alerts: []}
      - alertname: IdlegridMailFailing
        eval_time: 130m
        exp_alerts:
          - exp_labels: {severity: warning, job: idlegrid-coordinator}
            exp_annotations:
              summary: Mails to submitters have failed for an hour.
              description: The coordinator retries each mail for a day. gridcoordinator status shows the reason.
              runbook_url: deploy/docs/operate.md#idlegridmailfailing

  - name: the job table fills, and then jobs expire
    interval: 1m
    input_series:
      - {series: 'idlegrid_job_table_used{job="idlegrid-coordinator"}', values: '6000x29 6100x29 5000x9'}
      - {series: 'idlegrid_job_table_limit{job="idlegrid-coordinator"}', values: '10000x69'}
    alert_rule_test:
      - {alertname: IdlegridJobTableFilling, eval_time: 40m, exp_alerts: []}
      - alertname: IdlegridJobTableFilling
        eval_time: 55m
        exp_alerts:
          - exp_labels: {severity: warning, job: idlegrid-coordinator}
            exp_annotations:
              summary: '61% of the pool''s room for jobs is used.'
              description: The busiest submitters are refused first, and a full table refuses all new jobs. Lower max_keep_days now, because it affects only new jobs.
              runbook_url: deploy/docs/operate.md#idlegridjobtablefilling
      - {alertname: IdlegridJobTableFilling, eval_time: 68m, exp_alerts: []}
