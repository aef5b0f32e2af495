# critical: results, or the grid itself, may be lost if nobody acts today. warning: somebody should look this week.
groups:
  - name: idlegrid
    rules:
      - alert: IdlegridCoordinatorGone
        expr: up{job="idlegrid-coordinator"} == 0 or absent(up{job="idlegrid-coordinator"})
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: The coordinator cannot be scraped.
          description: Jobs keep running without it, but submitting and joining fail, and machines that cannot renew their certificates drop out within two weeks.
          runbook_url: deploy/docs/operate.md#idlegridcoordinatorgone

      # A grid may be set up with one always-on agent, or none.
      - alert: IdlegridFewAlwaysOnAgents
        expr: |
          sum by (job) (idlegrid_reachable_agents{class="always-on"}) < 2
          unless sum by (job) (idlegrid_reachable_agents{class="always-on"}) >= sum by (job) (idlegrid_enrolled_agents{class="always-on"})
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: 'Always-on agents that can be reached: {{ $value }}, fewer than are enrolled.'
          description: An always-on agent is off, drained or unreachable. Without one, jobs stall and results cannot be fetched while the PCs sleep.
          runbook_url: deploy/docs/operate.md#idlegridfewalwaysonagents

      # PCs that have crashed or are cut off look asleep. Five days are longer than a long weekend.
      - alert: IdlegridPCsGone
        expr: |
          sum by (job) (max_over_time(idlegrid_agents{class!="always-on"}[5d])) == 0
          and sum by (job) (max_over_time(idlegrid_enrolled_agents{class!="always-on"}[1d] offset 5d)) > 0
          and sum by (job) (idlegrid_live_jobs) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: No PC has been in the pool for five days, and there are live jobs.
          description: Unless the office is closed, the agents have stopped or cannot reach the pool.
          runbook_url: deploy/docs/operate.md#idlegridpcsgone

      # The office counts as asleep while fewer than half as many PCs are on as at the peak, since some PCs are always offline.
      # That explains missing copies only without an always-on agent, which should have a copy of everything.
      - alert: IdlegridBlobsWithoutCopy
        expr: |
          sum by (job) (idlegrid_live_job_blobs{copies="none"}) > 0
          unless (
            sum by (job) (idlegrid_agents{class!="always-on"})
              < sum by (job) (max by (job, class) (max_over_time(idlegrid_agents{class!="always-on"}[14d]))) / 2
            and sum by (job) (idlegrid_reachable_agents{class="always-on"}) == 0
          )
        for: 1h
        labels: {severity: critical}
        annotations:
          summary: 'Blobs of which no copy can be reached: {{ $value }}.'
          description: They are on machines that are off, or lost. Units that need them wait, and results in them cannot be fetched.
          runbook_url: deploy/docs/operate.md#idlegridblobswithoutcopy

      # Longer than the two hours in the morning and in the evening in which only the second copy is made. In a sleeping office,
      # PCs that wake briefly raise the target without staying long enough to get copies.
      - alert: IdlegridBlobsBelowTarget
        expr: |
          sum by (job) (idlegrid_live_job_blobs{copies="few"}) > 0
          unless sum by (job) (idlegrid_agents{class!="always-on"})
              < sum by (job) (max by (job, class) (max_over_time(idlegrid_agents{class!="always-on"}[14d]))) / 2
        for: 3h
        labels: {severity: warning}
        annotations:
          summary: 'Blobs with too few copies: {{ $value }}.'
          description: Automatic re-replication has not restored them in three hours.
          runbook_url: deploy/docs/operate.md#idlegridblobsbelowtarget

      # The own certificate lasts 14 days and is renewed after 7.
      - alert: IdlegridCertificateEnds
        expr: |
          idlegrid_certificate_expiry_timestamp_seconds{certificate="own"} - time() < 5 * 86400
          or idlegrid_certificate_expiry_timestamp_seconds{certificate="issuing"} - time() < 90 * 86400
          or idlegrid_certificate_expiry_timestamp_seconds{certificate="root"} - time() < 365 * 86400
          or idlegrid_agent_certificate_expiry_timestamp_seconds - time() < 5 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'A certificate of {{ $labels.instance }} ends in {{ $value | humanizeDuration }}.'
          description: 'Which: {{ or $labels.certificate "its own" }}. A daemon renews its own in time unless something is wrong; the issuing one and the root need you.'
          runbook_url: deploy/docs/operate.md#idlegridcertificateends

      - alert: IdlegridDiskLow
        expr: |
          idlegrid_state_disk_free_bytes < 2 * 1024 ^ 3 or idlegrid_state_disk_free_bytes < 0.05 * idlegrid_state_disk_size_bytes
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value | humanize1024 }}B are left on the disk of the coordinator.'
          description: A coordinator that cannot write admits nothing. Live jobs are safe with the agents.
          runbook_url: deploy/docs/operate.md#idlegriddisklow

      - alert: IdlegridQuotaReached
        expr: idlegrid_coordinator_blob_bytes > 0.9 * (idlegrid_coordinator_blob_quota_bytes > 0)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value | humanize1024 }}B of programs and inputs are on the coordinator, nearly all that max_disk_mib allows.'
          description: Uploads are refused when it is reached.
          runbook_url: deploy/docs/operate.md#idlegridquotareached

      # Units that wait while cores are offered and nothing at all is lent. What runs for hours is lent meanwhile.
      - alert: IdlegridNothingHarvested
        expr: |
          (sum by (job) (idlegrid_live_job_units{status="open"}) > 0)
          and (sum by (job) (idlegrid_offered_cores) > 0)
          and (sum by (job) (idlegrid_live_job_lent_units) == 0)
          unless sum by (job) (idlegrid_live_job_units_awaiting_pcs) >= sum by (job) (idlegrid_live_job_units{status="open"})
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} units wait, cores are offered, and no agent runs them.'
          description: Jobs are held, or agents cannot fetch or run them. gridctl why shows the reasons.
          runbook_url: deploy/docs/operate.md#idlegridnothingharvested

      - alert: IdlegridGoodputLow
        # Long units are useful when they end, and what was lost of them until then is little of what was offered.
        expr: |
          idlegrid:goodput:ratio1d < 0.7 and on () sum(idlegrid:cpu_hours:increase1d) > 1
          and on () sum(idlegrid:cpu_hours:increase1d{use!="useful"}) > 0.05 * idlegrid:offered_core_hours:increase1d
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'Of the CPU time of the last day only {{ $value | humanizePercentage }} was useful.'
          description: The rest went into failed units, into units that were run twice, into work that was lost when PCs were needed, or into the agents themselves. If desktops sleep while they work, turn on the policy key keep_awake.
          runbook_url: deploy/docs/operate.md#idlegridgoodputlow

      # Single polls also fail when PCs wake or fall asleep, so idlegrid_gather_failures_total is no sign of a fault.
      - alert: IdlegridStewardsSilent
        expr: idlegrid_silent_shards > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: No steward answers for some shards.
          description: States and totals of these jobs are as they were last seen, and their submitters cannot fetch results.
          runbook_url: deploy/docs/operate.md#idlegridstewardssilent

      # On average more than once per PC and week, where sleeping PCs count too. Every PC that reports to the coordinator measures
      # "late".
      - alert: IdlegridOwnersDisturbed
        expr: sum(idlegrid_recent_owner_disturbances{window="7d"}) > (sum(idlegrid_measuring_pcs{kind="late"}) > 0)
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: Owners of PCs may have noticed work more than once a week each.
          description: Work froze late after an input, or other programs waited for memory or the disk while it ran.
          runbook_url: deploy/docs/operate.md#idlegridownersdisturbed

      - alert: IdlegridUpgradeHalted
        expr: idlegrid_upgrade_halted == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The rollout of an agent release has halted.
          description: No more machines install the release until an operator resumes it. A machine that has not reported may have no working agent.
          runbook_url: deploy/docs/operate.md#idlegridupgradehalted

      - alert: IdlegridMailFailing
        expr: idlegrid_mail_failing_recipients > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: Mails to submitters have failed for an hour.
          description: The coordinator retries each mail for a day. gridcoordinator status shows the reason.
          runbook_url: deploy/docs/operate.md#idlegridmailfailing

      # gridcoordinator status has the same threshold.
      - alert: IdlegridJobTableFilling
        expr: idlegrid_job_table_used / idlegrid_job_table_limit > 0.6
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value | humanizePercentage }} of the pool''s room for jobs is used.'
          description: The busiest submitters are refused first, and a full table refuses all new jobs. Lower max_keep_days now, because it affects only new jobs.
          runbook_url: deploy/docs/operate.md#idlegridjobtablefilling
