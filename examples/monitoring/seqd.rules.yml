# Prometheus alerting rules for seqd. Add this file to rule_files. The rules identify a cluster by the
# labels job and namespace, so use one job per cluster, as in prometheus.yml, or one Kubernetes namespace
# per cluster. Each "runbook" annotation names the section of the manual to follow.
groups:
  - name: seqd
    # Prometheus's default of one minute would delay the alerts. SeqdHistoryWentBack also counts evaluations.
    interval: 10s
    rules:
      - alert: SeqdNoLeader
        # The second condition covers the case that no node reports metrics. It must not depend on the metric
        # "up", which Prometheus drops when a pod is deleted, and which other programs in the job also have.
        expr: |
          max by (job, namespace) (seqd_raft_leader) == 0
          or max by (job, namespace) (last_over_time(seqd_info[1d])) unless on (job, namespace) seqd_raft_leader
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}{{ with $labels.namespace }} in {{ . }}{{ end }} has no leader"
          description: All writes fail. Sequences return no new values, except that a sequence labeled offline=DURATION keeps working for that duration.
          runbook: docs/runbook.md#no-leader

      - alert: SeqdNodeUnavailable
        # The reason is not a label of the alert, because a change of the reason would restart the duration.
        expr: max without (reason) (seqd_unavailable) == 1
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot serve clients{{ range printf `seqd_unavailable{job=%q,instance=%q} == 1` $labels.job $labels.instance | query }}: {{ .Labels.reason }}{{ end }}"
          description: The node is running, but cannot allocate values. Clients that stay on this node wait or get errors.
          runbook: docs/runbook.md#node-unavailable

      - alert: SeqdNodeAway
        # In this alert and the next, the label "node" is always the follower. If the target has its own label "node",
        # as is common on Kubernetes, Prometheus renames that of seqd to "exported_node".
        expr: |
          label_replace(seqd_follower_answers == 0, "node", "$1", "exported_node", "(.+)")
          or max without (node) (up) == 0 and on (job, instance) last_over_time(seqd_info[1d])
          unless on (job, namespace) seqd_follower_answers == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: {{ with $labels.node }}{{ . }}{{ range printf `seqd_follower_info{job=%q,instance=%q,node=%q,exported_node=''} or seqd_follower_info{job=%[1]q,instance=%[2]q,exported_node=%[3]q}` $labels.job $labels.instance $labels.node | query }} at {{ .Labels.address }}{{ end }} is unreachable from the leader{{ else }}{{ $labels.instance }} is down{{ end }}"
          description: The cluster stays available as long as a majority of its voters is up.
          runbook: docs/runbook.md#node-down

      - alert: SeqdNodeBehind
        expr: |
          label_replace(
            seqd_follower_behind_entries > 10000 and seqd_follower_answers == 1, "node", "$1", "exported_node", "(.+)"
          )
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: {{ $labels.node }}{{ range printf `seqd_follower_info{job=%q,instance=%q,node=%q,exported_node=''} or seqd_follower_info{job=%[1]q,instance=%[2]q,exported_node=%[3]q}` $labels.job $labels.instance $labels.node | query }} at {{ .Labels.address }}{{ end }} is {{ $value | humanize }} entries behind"
          description: The node is catching up or cannot keep up. Until the node has caught up, the leader must rely on the other nodes to commit new Raft log entries.
          runbook: docs/runbook.md#replication-lag

      - alert: SeqdReplicasDiffer
        expr: max by (job, namespace) (seqd_replicas_differ) == 1
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "The replicas of {{ $labels.job }}{{ with $labels.namespace }} in {{ . }}{{ end }} differ"
          description: Values may repeat. Follow the runbook before you stop or replace a node.
          runbook: docs/runbook.md#replicas-differ

      - alert: SeqdDataAtRisk
        expr: seqd_data_at_risk == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} may lose its data if it restarts"
          description: Its files have been deleted or replaced, or its snapshots keep failing. Do not stop the node. Run seqd backup, and follow the runbook.
          runbook: docs/runbook.md#data-at-risk

      - alert: SeqdCommitsLost
        expr: seqd_unavailable{reason="commits_lost"} == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has committed data that its cluster has lost"
          description: The other nodes may be repeating values. Follow the runbook before you stop or replace a node.
          runbook: docs/runbook.md#commits-lost

      # The next three rules serve SeqdHistoryWentBack. Only the leader counts, because other nodes report a low index
      # while they start or catch up. Old samples do not count, because a dead leader's last one can stay visible for
      # five minutes.
      - record: seqd:leader_commit_index
        expr: |
          max by (job, namespace) (
            seqd_raft_commit_index and seqd_raft_leader == 1 and time() - timestamp(seqd_raft_leader) < 30
          )

      # A cluster's commit index never decreases. The second condition finds the last index before a long outage of
      # the cluster or of Prometheus. Ten minutes after a loss, both compare with the new history, so that they can
      # detect another loss.
      - record: seqd:leader_commit_index:decreased
        expr: |
          seqd:leader_commit_index < max_over_time(seqd:leader_commit_index[10m])
          or seqd:leader_commit_index < last_over_time(seqd:leader_commit_index[7d] offset 10m)

      # One scrape is not enough, because a leader that was frozen may not know yet that it has been replaced.
      - record: seqd:leader_commit_index:decrease_confirmed
        expr: count_over_time(seqd:leader_commit_index:decreased[2m]) > 3

      # The alert needs Prometheus to have kept its data, and to have seen the leader within the last seven days. It can
      # miss a loss if the new cluster stops again or overtakes the old index soon after its start, or overtakes it
      # while Prometheus is down. Soon means within one minute if you scrape every 15 seconds, and within three minutes
      # if you scrape every 60. SeqdStoredIDsAhead compares with the stored IDs instead. A restore or a recovery
      # continues at the index of its backup, archive or node, so the alert fires if that copy was behind.
      - alert: SeqdHistoryWentBack
        # The second condition keeps the alert firing for an hour, even if the new index overtakes the old one.
        expr: seqd:leader_commit_index:decreased or max_over_time(seqd:leader_commit_index:decrease_confirmed[1h])
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}{{ with $labels.namespace }} in {{ . }}{{ end }} has restarted with older data, or with none"
          description: Unless you have just restored the cluster, it may be repeating values. Follow the runbook, even if the alert has ended.
          runbook: docs/runbook.md#history-went-back

      # The next rule serves SeqdTwoClusters. A leader counts if its term began at least two minutes ago, and its last
      # sample is less than 90 seconds old. A replaced leader thus stops counting before its successor starts, even if
      # its last sample stays visible. The limit of 90 seconds allows for one scrape per minute. If the target has
      # its own label "version", Prometheus renames that of seqd_info to "exported_version".
      - record: seqd:established_leader_info
        expr: |
          seqd_info and time() - timestamp(seqd_info) < 90
          and ignoring (leader, version, exported_version)
          (seqd_raft_leader == 1 and seqd_raft_term == seqd_raft_term offset 2m)

      # The alert needs Prometheus to scrape both leaders at least once a minute.
      - alert: SeqdTwoClusters
        # The name and the start time identify a leader. A node that is scraped twice counts once, but its clone counts
        # separately. The duration covers one scrape of a frozen leader that does not know that it has been replaced.
        expr: |
          count by (job, namespace) (
            count_values by (job, namespace, leader) (
              "start_time",
              process_start_time_seconds * ignoring (leader, version, exported_version) group_right () seqd:established_leader_info
            )
          ) > 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}{{ with $labels.namespace }} in {{ . }}{{ end }} has {{ $value }} clusters, each with its own leader"
          description: The clusters can return the same values, even if each reports that it is healthy.
          runbook: docs/runbook.md#two-clusters

      - alert: SeqdLogStalled
        expr: seqd_log_stalled == 1
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot write to its Raft log"
          description: The disk is full.
          runbook: docs/runbook.md#raft-log-write-failure

      - alert: SeqdArchiveUnavailable
        # Only the leader counts, because a node that has lost contact with it learns of no writes.
        expr: max by (job, namespace) (seqd_archive_age_seconds and seqd_archive_unavailable == 1 and seqd_raft_leader == 1)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}{{ with $labels.namespace }} in {{ . }}{{ end }} has archived nothing for {{ $value | humanizeDuration }}{{ range printf `floor(min(seqd_archive_margin_seconds{job=%q,namespace=%q} and seqd_raft_leader == 1)) < 365 * 86400` $labels.job $labels.namespace | query }}; the margin lasts another {{ .Value | humanizeDuration }}{{ end }}"
          description: Calls with a key and commits fail. Each sequence continues until it has used its margin. Do not restart the nodes.
          runbook: docs/runbook.md#archive-alerts

      - alert: SeqdArchiveProblem
        expr: seqd_archive_problem == 1 unless seqd_archive_unavailable == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has a problem with the archive"
          description: The archive does not protect the cluster, or commits will stop after a failover. seqd health shows the cause.
          runbook: docs/runbook.md#archive-alerts

      - alert: SeqdArchiveDetached
        # A node without --archive lacks the metric. A rolling restart that attaches or detaches ends before the alert fires.
        expr: max by (job, namespace) (seqd_archive_attached) == 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}{{ with $labels.namespace }} in {{ . }}{{ end }} is not attached to its archive"
          description: Nodes have --archive, but the archive does not protect the cluster. seqd cluster status shows why.
          runbook: docs/runbook.md#archive-alerts

      - alert: SeqdBackupTooOld
        # The range keeps the backups of a node that is down or was replaced. A cluster without any backup reports 0,
        # which counts once the cluster is two days old.
        expr: |
          time() - max by (job, namespace) (max_over_time(seqd_last_backup_timestamp_seconds[2d])) > 2 * 86400
          and on (job, namespace) seqd_last_backup_timestamp_seconds
          and on (job, namespace) (
            seqd_last_backup_timestamp_seconds > 0 or last_over_time(seqd_last_backup_timestamp_seconds[1d] offset 2d)
          )
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}{{ with $labels.namespace }} in {{ . }}{{ end }} has had no backup for two days"
          description: No node has completed a backup. Check the job that runs seqd backup.
          runbook: docs/runbook.md#old-backup

      - alert: SeqdSequenceEnded
        expr: seqd_sequence_ending == 1 and seqd_sequence_values_left == 0
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: sequence {{ $labels.schema }}.{{ $labels.sequence }} in {{ $labels.database }} is exhausted"
          description: Every INSERT that uses the sequence fails.
          runbook: docs/runbook.md#sequence-exhaustion

      - alert: SeqdSequenceEndsSoon
        expr: seqd_sequence_ending == 1 unless seqd_sequence_values_left == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: sequence {{ $labels.schema }}.{{ $labels.sequence }} in {{ $labels.database }} is nearly exhausted"
          description: When the sequence is exhausted, nextval and every INSERT that uses it will fail.
          runbook: docs/runbook.md#sequence-exhaustion

      - alert: SeqdDiskNearlyFull
        expr: seqd_disk_free_bytes < 0.1 * seqd_disk_size_bytes and seqd_disk_free_bytes < 5e9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of free disk space"
          runbook: docs/runbook.md#low-disk-space

      - alert: SeqdMemoryNearLimit
        # The limit is 0 while the node is starting.
        expr: process_resident_memory_bytes > 0.9 * (seqd_memory_limit_bytes > 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanize1024 }}B of memory, over 90% of the limit"
          runbook: docs/runbook.md#memory-alerts

      - alert: SeqdTableMemoryNearLimit
        expr: seqd_table_memory_bytes > 0.8 * seqd_table_memory_limit_bytes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: table rows use {{ $value | humanize1024 }}B, over 80% of --table-memory"
          runbook: docs/runbook.md#memory-alerts

      - alert: SeqdKeyMemoryNearLimit
        expr: seqd_key_memory_bytes > 0.8 * seqd_key_memory_limit_bytes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: keys and requests use {{ $value | humanize1024 }}B, over 80% of --key-memory"
          runbook: docs/runbook.md#memory-alerts

      - alert: SeqdCatalogMemoryNearLimit
        expr: seqd_catalog_memory_bytes > 0.8 * seqd_catalog_memory_limit_bytes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: definitions or sequences use {{ $value | humanize1024 }}B, over 80% of --catalog-memory"
          runbook: docs/runbook.md#memory-alerts

      - alert: SeqdSessionMemoryNearLimit
        expr: seqd_session_memory_bytes > 0.8 * seqd_session_memory_limit_bytes
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: sessions use {{ $value | humanize1024 }}B, over 80% of their memory limit"
          runbook: docs/runbook.md#memory-alerts

      - alert: SeqdAuditMemoryNearLimit
        expr: seqd_audit_memory_bytes > 0.8 * seqd_audit_memory_limit_bytes
        for: 5m
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }}: audit records use {{ $value | humanize1024 }}B, over 80% of their memory limit"
          runbook: docs/runbook.md#memory-alerts

      - alert: SeqdKeysSuspended
        expr: max by (job, namespace) (seqd_sequences_suspended) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: sequences whose keys are suspended: {{ $value }}"
          description: On these sequences, nextval calls that pass a key fail. After a restore or a recovery, finish the restore procedure with seqd advance --resume. The view seqd.suspended_sequences shows what to do.
          runbook: docs/runbook.md#suspended-sequences

      - alert: SeqdSequenceSuspended
        expr: max by (job, namespace, missing, cause) (seqd_suspensions) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: sequences that are suspended without their {{ $labels.missing }} ({{ $labels.cause }}): {{ $value }}"
          description: nextval calls that need the missing part fail. The view seqd.suspended_sequences shows what to do.
          runbook: docs/runbook.md#suspended-sequences

      - alert: SeqdKeyNearlyExhausted
        expr: seqd_sequence_key_values_left and seqd_sequence_key_nearly_exhausted == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: a key of sequence {{ $labels.schema }}.{{ $labels.sequence }} in {{ $labels.database }} has {{ $value | humanize }} values left"
          description: The sequence has a separate counter for each key that is passed to nextval. When a key's counter reaches the sequence's limit, nextval with that key will fail.
          runbook: docs/runbook.md#sequence-exhaustion

      - alert: SeqdOfflineCacheTooSmall
        # A cache near the threshold crosses it with every refill, so the range keeps the alert from flapping. The
        # duration is longer than the range, so a single load spike does not trigger the alert.
        expr: max_over_time(seqd_offline_caches_too_small[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: offline sequences whose cached values would run out too early in an outage: {{ $value }}"
          description: If the cluster loses its leader, this node will use up its cached values, and nextval will fail, before the time set by the label option offline= has passed.
          runbook: docs/runbook.md#offline-alerts

      - alert: SeqdOfflineUnavailable
        expr: seqd_offline_remaining_seconds == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has an offline sequence that it cannot serve without a leader"
          description: A sequence with the label option offline= should keep working without a leader. This node cannot serve it, because the node has no cached values or its permission to use them (the offline lease) has expired.
          runbook: docs/runbook.md#offline-alerts

      - alert: SeqdCertificateEndsSoon
        expr: seqd_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: the certificate for {{ $labels.for }} expires in {{ $value | humanizeDuration }}"
          runbook: docs/runbook.md#certificate-expiry

      - alert: SeqdManyErrors
        expr: |
          sum by (job, instance) (rate(seqd_errors_total[5m])) > 1
          and on (job, instance)
          sum by (job, instance) (rate(seqd_errors_total[5m])) > on (job, instance) 0.05 * rate(seqd_statements_total[5m])
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is returning {{ $value | humanize }} errors per second to clients"
          runbook: docs/runbook.md#high-error-rate

      - alert: SeqdStoredIDsAhead
        # This rule and the next use the file that seqd advance --check --prometheus-file writes for node_exporter.
        expr: seqd_advance_ahead == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.name }} in database {{ $labels.database }} is behind the stored IDs"
          description: seqd can return IDs that are in use. It has lost data, or a program stores IDs from elsewhere.
          runbook: docs/runbook.md#stored-id-alerts

      - alert: SeqdStoredIDsUnchecked
        # A check that hangs or no longer starts leaves its last file in place.
        expr: seqd_advance_up == 0 or time() - seqd_advance_timestamp_seconds > 45 * 60
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: seqd advance --check fails, hangs or no longer runs"
          runbook: docs/runbook.md#stored-id-alerts
