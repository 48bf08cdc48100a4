# Alert rules for Millrace. MillraceDown and MillraceAbsent expect the scrape job to be named "millrace".
groups:
  - name: millrace-groups
    rules:
      - alert: MillraceGroupStuck
        expr: millrace_group_stuck == 1 unless on (job, instance, shard) millrace_info{role="replica"}
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: 'Group {{ $labels.group }} of {{ $labels.stream }} makes no progress.'
      # The minimum keeps the five attempts of one bad job in a quiet queue from raising it.
      - alert: MillraceJobsFailing
        expr: >-
          (increase(millrace_queue_failures_total[15m]) >= 10)
          / (increase(millrace_queue_failures_total[15m]) + increase(millrace_queue_successes_total[15m])) > 0.25
          unless on (job, instance, shard) millrace_info{role="replica"}
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value | humanizePercentage }} of the attempts in queue {{ $labels.stream }} fail.'
      # A job can hang while the others keep its group from being stuck.
      - alert: MillraceJobRunsLong
        expr: (millrace_group_oldest_pending_age_seconds > 3600 and millrace_group_stuck == 0) unless on (job, instance, shard) millrace_info{role="replica"}
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'A job of {{ $labels.stream }} has been running for {{ $value | humanizeDuration }}.'
      # A job that its handler postpones does not fail. Raise the six hours if your retries can take longer.
      - alert: MillraceJobsUnfinished
        expr: >-
          (millrace_queue_oldest_job_age_seconds > 6 * 3600
          or millrace_queue_oldest_job_age_seconds > 600 and increase(millrace_queue_successes_total[10m]) == 0
          and ignoring (state) millrace_queue_jobs{state="waiting"} > 0)
          unless on (job, instance, shard) millrace_info{role="replica"}
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'A job of {{ $labels.stream }} is unfinished after {{ $value | humanizeDuration }}.'
      - alert: MillraceGroupBehind
        expr: millrace_group_oldest_unread_age_seconds > 600 unless on (job, instance, shard) millrace_info{role="replica"}
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Group {{ $labels.group }} of {{ $labels.stream }} is {{ $value | humanizeDuration }} behind.'
      # Retries, claims and order keys keep the other ages low. Raise the ten minutes if one entry can take longer.
      - alert: MillraceEntryUnfinished
        expr: >-
          millrace_group_oldest_unfinished_age_seconds > 600
          unless millrace_group_oldest_unread_age_seconds > 600
          unless millrace_queue_oldest_job_age_seconds
          unless on (job, instance, shard) millrace_info{role="replica"}
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Group {{ $labels.group }} of {{ $labels.stream }} has not finished an entry after {{ $value | humanizeDuration }}.'
      # One alert for each name, since a prefix group may be behind in thousands of streams.
      - alert: MillraceRetentionHeld
        expr: >-
          sum by (job, instance, shard, db, group) (millrace_retention_held_bytes) > 0
          unless on (job, instance, shard) millrace_info{role="replica"}
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: 'Group {{ $labels.group }} keeps retention from removing {{ $value | humanize1024 }}B. Its streams are in millrace_retention_held_bytes.'
      - alert: MillraceDeadLetters
        expr: (millrace_group_dead_letters_waiting > 0 or millrace_prefix_dead_letters_waiting > 0) unless on (job, instance, shard) millrace_info{role="replica"}
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Group {{ $labels.group }} of {{ $labels.stream }}{{ $labels.prefix }} has {{ $value }} dead letters.'
      - alert: MillracePrefixStuck
        expr: millrace_prefix_stuck == 1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: 'No worker reads group {{ $labels.group }} of prefix {{ $labels.prefix }}.'
      - alert: MillracePrefixBehind
        expr: millrace_prefix_ready_age_seconds > 600 unless on (job, instance, shard) millrace_info{role="replica"}
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Streams of prefix {{ $labels.prefix }} wait {{ $value | humanizeDuration }} for group {{ $labels.group }}.'
      - alert: MillraceUnfinishedEntriesDropped
        expr: increase(millrace_dropped_unfinished_total[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: 'Retention on {{ $labels.instance }} removed unfinished entries.'
      - alert: MillraceGroupsOmitted
        expr: millrace_groups_omitted > 0
        for: 1h
        labels: { severity: info }
        annotations:
          summary: '{{ $labels.instance }} has more groups than it exports.'
  - name: millrace-mailboxes
    rules:
      - alert: MillraceMailboxStalled
        expr: millrace_mailbox_stalled == 1 unless on (job, instance, shard) millrace_info{role="replica"}
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'Mailbox shard {{ $labels.prefix }}{{ $labels.mailbox_shard }} makes no progress. Check its owner.'
      # A server forgets its observations at a restart, so the gauges are checked too: they show a restored backup.
      - alert: MillraceMailboxSeqRegressed
        expr: >-
          (increase(millrace_mailbox_seq_regressions_total[1h]) > 0
          or resets(millrace_mailbox_epoch[1h]) > 0
          or resets(millrace_mailbox_watermark[5m]) > 0 and changes(millrace_mailbox_epoch[5m]) == 0)
          unless on (job, instance, shard) millrace_info{role="replica"}
        labels: { severity: critical }
        annotations:
          summary: 'The sequence of mailbox shard {{ $labels.prefix }}{{ $labels.mailbox_shard }} has gone backwards.'
  - name: millrace-server
    rules:
      - alert: MillraceDown
        expr: up{job="millrace"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} does not answer.'
      # A pod that cannot be scheduled leaves service discovery, and then has no `up` series.
      - alert: MillraceAbsent
        expr: absent(up{job="millrace"})
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: 'Prometheus finds no Millrace server to scrape.'
      - alert: MillraceShardDown
        expr: millrace_host_shard_up == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'Shard {{ $labels.shard }} of {{ $labels.instance }} does not answer.'
      - alert: MillraceShardRestarting
        expr: increase(millrace_host_shard_restarts_total[15m]) > 2
        labels: { severity: warning }
        annotations:
          summary: 'Shard {{ $labels.shard }} of {{ $labels.instance }} keeps restarting.'
      - alert: MillraceWritesRefused
        expr: millrace_state{state=~"disk-full|write-fault"} == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} refuses writes ({{ $labels.state }}).'
      - alert: MillraceDiskStalled
        expr: millrace_sync_age_seconds >= 10
        labels: { severity: critical }
        annotations:
          summary: 'The disk of {{ $labels.instance }} has not finished a sync for {{ $value | humanizeDuration }}.'
      - alert: MillraceNotReady
        expr: millrace_state{state=~"recovering|syncing"} == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} is still {{ $labels.state }}.'
      - alert: MillraceDiskLow
        expr: millrace_disk_available_bytes < 0.1 * (millrace_disk_available_bytes + millrace_disk_used_bytes)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has {{ $value | humanize1024 }}B left.'
      - alert: MillraceMemoryOverBudget
        expr: millrace_memory_used_bytes - millrace_memory_key_index_bytes > millrace_memory_budget_bytes
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} exceeds its memory budget.'
      - alert: MillraceCheckpointFailing
        expr: millrace_checkpoint_last_success == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: 'Checkpoints fail on {{ $labels.instance }}.'
      - alert: MillraceCorruption
        expr: millrace_data_corrupt == 1
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} has corrupt data.'
      - alert: MillraceArchiveFailing
        expr: millrace_archive_alert == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: 'The archive of {{ $labels.instance }} is behind or cannot be written.'
      - alert: MillraceArchiveGap
        expr: increase(millrace_archive_gaps_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: 'The archive of {{ $labels.instance }} has a period that cannot be restored.'
      - alert: MillraceRetentionPaused
        expr: millrace_retention_paused == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: 'Retention on {{ $labels.instance }} has been paused since a restore. Send RETENTION RESUME.'
      - alert: MillraceScrubOverdue
        expr: millrace_scrub_age_seconds > 7 * 86400 and millrace_scrub_enabled == 1
        labels: { severity: warning }
        annotations:
          summary: 'No scrub has finished on {{ $labels.instance }} for a week.'
      - alert: MillraceTimersLate
        expr: millrace_timer_lag_seconds > 10
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Retries and scheduled entries are late on {{ $labels.instance }}.'
  - name: millrace-replication
    rules:
      - alert: MillraceReplicaBehind
        expr: millrace_replication_lag_records > 1000000 or millrace_replication_lag_bytes > 100 * 1024 * 1024
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Replica {{ $labels.replica }} is behind {{ $labels.instance }}.'
      - alert: MillraceReplicaSilent
        expr: millrace_replication_ack_age_seconds > 30
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Replica {{ $labels.replica }} sends {{ $labels.instance }} no acknowledgements.'
      - alert: MillraceReplicaHalted
        expr: millrace_replication_halted == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} has stopped following its primary, and may hold the last copy of the data.'
      - alert: MillracePrimaryRefusesWrites
        expr: millrace_replication_writes_refused == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} refuses writes; check its replicas.'
      - alert: MillraceClusterDown
        expr: millrace_cluster_ok == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} sees slots without a primary.'
      - alert: MillraceEtcdUnreachable
        expr: millrace_cluster_etcd_connected == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} cannot reach etcd, which failover needs.'
      - alert: MillraceEtcdReadOnly
        expr: millrace_cluster_etcd_writable == 0 and millrace_cluster_etcd_connected == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'etcd takes no writes from {{ $labels.instance }}, so no failover is possible. Check its quota.'
      - alert: MillraceClusterConflict
        expr: millrace_cluster_conflict == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'etcd contradicts what {{ $labels.instance }} or its peers have seen. Run millrace cluster recover.'
      - alert: MillraceKeysOutsideSlots
        expr: millrace_cluster_keys_outside_slots > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has keys that no client can reach. Run millrace cluster recover.'
      - alert: MillraceNodeOutOfSync
        expr: min by (job, shard, address) (millrace_cluster_node_in_sync) == 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.address }} is outside the in-sync set of its shard.'
