# Alerts for seqd, for Prometheus: name this file under rule_files. They expect one job for each cluster, as
# in prometheus.yml beside it. "runbook" is the place in seqd's documentation that says what to do.
groups:
  - name: seqd
    rules:
      - alert: SeqdNoLeader
        # When all nodes are down, none is left to say that it does not lead.
        expr: |
          max by (job) (seqd_raft_leader) == 0
          or max by (job) (up) == 0 and on (job) last_over_time(seqd_info[1d])
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has no leader"
          description: Sequences give no new values, and nothing can be changed.
          runbook: docs/operations.md#there-is-no-leader

      - alert: SeqdNodeAway
        expr: |
          seqd_follower_answers == 0
          or up == 0 and on (job, instance) last_over_time(seqd_info[1d]) unless on (job) seqd_follower_answers == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: {{ with $labels.node }}{{ . }} does not answer its leader{{ else }}{{ $labels.instance }} does not answer{{ end }}"
          description: The cluster works while more than half of its nodes do.
          runbook: docs/operations.md#a-node-is-away

      - alert: SeqdNodeBehind
        expr: seqd_follower_behind_entries > 10000 and on (job, instance, node) seqd_follower_answers == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: {{ $labels.node }} is {{ $value | humanize }} entries behind"
          description: It counts for no majority while it catches up, or it is too slow.
          runbook: docs/operations.md#a-node-is-behind

      - alert: SeqdLogStalled
        expr: seqd_log_stalled == 1
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} can't write its log"
          description: The disk is full.
          runbook: docs/operations.md#the-log-cant-be-written

      - alert: SeqdSequenceEnded
        expr: seqd_sequence_ending == 1 and seqd_sequence_values_left == 0
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: the sequence {{ $labels.schema }}.{{ $labels.sequence }} in {{ $labels.database }} has no values left"
          description: Every INSERT that needs it fails.
          runbook: docs/operations.md#a-sequence-ends-soon

      - alert: SeqdSequenceEndsSoon
        expr: seqd_sequence_ending == 1 unless seqd_sequence_values_left == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: the sequence {{ $labels.schema }}.{{ $labels.sequence }} in {{ $labels.database }} ends soon"
          description: When it has no values left, nextval fails, and so does every INSERT that needs it.
          runbook: docs/operations.md#a-sequence-ends-soon

      - alert: SeqdDiskNearlyFull
        expr: seqd_disk_free_bytes < 0.1 * seqd_disk_size_bytes and seqd_disk_free_bytes < 5e9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of disk left"
          runbook: docs/operations.md#the-disk-is-nearly-full

      - alert: SeqdMemoryNearLimit
        expr: process_resident_memory_bytes > 0.9 * seqd_memory_limit_bytes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} takes {{ $value | humanize1024 }}B of memory, nearly all there is"
          runbook: docs/operations.md#memory-is-nearly-used-up

      - alert: SeqdTableMemoryNearLimit
        expr: seqd_table_memory_bytes > 0.8 * seqd_table_memory_limit_bytes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: the rows of tables take {{ $value | humanize1024 }}B, and there is soon no room for more"
          runbook: docs/operations.md#there-is-hardly-room-for-rows

      - alert: SeqdCertificateEndsSoon
        expr: seqd_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: the certificate for {{ $labels.for }} ends in {{ $value | humanizeDuration }}"
          runbook: docs/operations.md#a-certificate-ends-soon

      - alert: SeqdManyErrors
        expr: |
          sum by (job, instance) (rate(seqd_errors_total[5m])) > 1
          and on (job, instance)
          sum by (job, instance) (rate(seqd_errors_total[5m])) > on (job, instance) 0.05 * rate(seqd_statements_total[5m])
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} tells clients {{ $value | humanize }} errors a second"
          runbook: docs/operations.md#many-errors
