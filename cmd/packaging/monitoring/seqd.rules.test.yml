# Checks that each alert fires for its cause and that none fires for a healthy cluster.
# Run with: promtool test rules seqd.rules.test.yml
rule_files: [../../../examples/monitoring/seqd.rules.yml]
evaluation_interval: 15s
tests:
  - name: healthy cluster
    interval: 15s
    input_series:
      - {series: 'up{job="seqd", instance="a"}', values: '1x80'}
      - {series: 'up{job="seqd", instance="b"}', values: '1x80'}
      - {series: 'up{job="other", instance="c"}', values: '0x80'}
      - {series: 'seqd_info{job="seqd", instance="a", version="1", leader="a"}', values: '1x80'}
      - {series: 'seqd_info{job="seqd", instance="b", version="1", leader="a"}', values: '1x80'}
      - {series: 'seqd_raft_leader{job="seqd", instance="a"}', values: '1x80'}
      - {series: 'seqd_raft_leader{job="seqd", instance="b"}', values: '0x80'}
      - {series: 'seqd_follower_answers{job="seqd", instance="a", node="b"}', values: '1x80'}
      - {series: 'seqd_follower_behind_entries{job="seqd", instance="a", node="b"}', values: '3x80'}
      - {series: 'seqd_replicas_differ{job="seqd", instance="a"}', values: '0x80'}
      - {series: 'seqd_data_at_risk{job="seqd", instance="a"}', values: '0x80'}
      - {series: 'seqd_log_stalled{job="seqd", instance="a"}', values: '0x80'}
      - {series: 'seqd_unavailable{job="seqd", instance="a", reason="no_leader"}', values: '0x59 1 0x20'}
      - {series: 'seqd_sequence_ending{job="seqd", instance="a", database="shop", schema="public", sequence="s"}', values: '0x80'}
      - {series: 'seqd_disk_free_bytes{job="seqd", instance="a"}', values: '50e9x80'}
      - {series: 'seqd_disk_size_bytes{job="seqd", instance="a"}', values: '1e12x80'}
      - {series: 'process_resident_memory_bytes{job="seqd", instance="a"}', values: '1e8x80'}
      - {series: 'seqd_memory_limit_bytes{job="seqd", instance="a"}', values: '1e9x80'}
      - {series: 'seqd_catalog_memory_bytes{job="seqd", instance="a"}', values: '1e6x80'}
      - {series: 'seqd_catalog_memory_limit_bytes{job="seqd", instance="a"}', values: '67108864x80'}
      - {series: 'seqd_session_memory_bytes{job="seqd", instance="a"}', values: '1e6x80'}
      - {series: 'seqd_session_memory_limit_bytes{job="seqd", instance="a"}', values: '67108864x80'}
      - {series: 'seqd_audit_memory_bytes{job="seqd", instance="a"}', values: '1e6x80'}
      - {series: 'seqd_audit_memory_limit_bytes{job="seqd", instance="a"}', values: '67108864x80'}
      - {series: 'seqd_key_memory_bytes{job="seqd", instance="a"}', values: '1e6x80'}
      - {series: 'seqd_key_memory_limit_bytes{job="seqd", instance="a"}', values: '67108864x80'}
      - {series: 'seqd_table_memory_bytes{job="seqd", instance="a"}', values: '1e6x80'}
      - {series: 'seqd_table_memory_limit_bytes{job="seqd", instance="a"}', values: '67108864x80'}
      - {series: 'seqd_certificate_expiry_timestamp_seconds{job="seqd", instance="a", for="clients"}', values: '1e7x80'}
      - {series: 'seqd_errors_total{job="seqd", instance="a", class="42"}', values: '0+100x80'}
      - {series: 'seqd_statements_total{job="seqd", instance="a"}', values: '0+100000x80'}
    alert_rule_test:
      - {eval_time: 15m, alertname: SeqdNoLeader}
      - {eval_time: 15m, alertname: SeqdNodeUnavailable}
      - {eval_time: 15m, alertname: SeqdNodeAway}
      - {eval_time: 15m, alertname: SeqdNodeBehind}
      - {eval_time: 15m, alertname: SeqdReplicasDiffer}
      - {eval_time: 15m, alertname: SeqdDataAtRisk}
      - {eval_time: 15m, alertname: SeqdCommitsLost}
      - {eval_time: 15m, alertname: SeqdLogStalled}
      - {eval_time: 15m, alertname: SeqdSequenceEnded}
      - {eval_time: 15m, alertname: SeqdSequenceEndsSoon}
      - {eval_time: 15m, alertname: SeqdDiskNearlyFull}
      - {eval_time: 15m, alertname: SeqdMemoryNearLimit}
      - {eval_time: 15m, alertname: SeqdTableMemoryNearLimit}
      - {eval_time: 15m, alertname: SeqdKeyMemoryNearLimit}
      - {eval_time: 15m, alertname: SeqdCatalogMemoryNearLimit}
      - {eval_time: 15m, alertname: SeqdSessionMemoryNearLimit}
      - {eval_time: 15m, alertname: SeqdAuditMemoryNearLimit}
      - {eval_time: 15m, alertname: SeqdCertificateEndsSoon}
      - {eval_time: 15m, alertname: SeqdManyErrors}

  - name: a follower is down and causes only one alert
    interval: 15s
    input_series:
      - {series: 'up{job="seqd", instance="a"}', values: '1x80'}
      - {series: 'up{job="seqd", instance="b"}', values: '1x8 0x72'}
      - {series: 'seqd_info{job="seqd", instance="b", version="1", leader="a"}', values: '1x8'}
      - {series: 'seqd_follower_answers{job="seqd", instance="a", node="b"}', values: '1x8 0x72'}
      - {series: 'seqd_follower_behind_entries{job="seqd", instance="a", node="b"}', values: '0x8 0+9999x72'}
    alert_rule_test:
      - eval_time: 10m
        alertname: SeqdNodeAway
        exp_alerts:
          - exp_labels: {severity: warning, job: seqd, instance: a, node: b}
            exp_annotations:
              summary: 'seqd: b is unreachable from the leader'
              description: The cluster stays available as long as a majority of its voters is up.
              runbook: docs/runbook.md#node-down
      - {eval_time: 10m, alertname: SeqdNodeBehind}

  - name: the targets have their own label node
    interval: 15s
    input_series:
      - {series: 'seqd_follower_answers{job="seqd", instance="a", node="host1", exported_node="b"}', values: '0x20'}
      - {series: 'seqd_follower_answers{job="seqd", instance="a", node="host1", exported_node="c"}', values: '1x20'}
      - {series: 'seqd_follower_behind_entries{job="seqd", instance="a", node="host1", exported_node="b"}', values: '90000x20'}
      - {series: 'seqd_follower_behind_entries{job="seqd", instance="a", node="host1", exported_node="c"}', values: '20000x20'}
      - {series: 'seqd_follower_info{job="seqd", instance="a", node="host1", exported_node="b", address="10.0.0.2:5533"}', values: '1x20'}
      - {series: 'seqd_follower_info{job="seqd", instance="a", node="host1", exported_node="c", address="10.0.0.3:5533"}', values: '1x20'}
      - {series: 'up{job="alone", instance="d", node="host4"}', values: '1x4 0x16'}
      - {series: 'seqd_info{job="alone", instance="d", node="host4", version="1", leader="d"}', values: '1x4'}
    alert_rule_test:
      - eval_time: 4m
        alertname: SeqdNodeAway
        exp_alerts:
          - exp_labels: {severity: warning, job: seqd, instance: a, node: b, exported_node: b}
            exp_annotations:
              summary: 'seqd: b at 10.0.0.2:5533 is unreachable from the leader'
              description: The cluster stays available as long as a majority of its voters is up.
              runbook: docs/runbook.md#node-down
          - exp_labels: {severity: warning, job: alone, instance: d}
            exp_annotations:
              summary: 'alone: d is down'
              description: The cluster stays available as long as a majority of its voters is up.
              runbook: docs/runbook.md#node-down
      - eval_time: 4m
        alertname: SeqdNodeBehind
        exp_alerts:
          - exp_labels: {severity: warning, job: seqd, instance: a, node: c, exported_node: c}
            exp_annotations:
              summary: 'seqd: c at 10.0.0.3:5533 is 20k entries behind'
              description: The node is catching up or cannot keep up. Until the node has caught up, the leader must rely on the other nodes to commit new Raft log entries.
              runbook: docs/runbook.md#replication-lag

  - name: a sequence is nearly exhausted
    interval: 15s
    input_series:
      - {series: 'seqd_sequence_ending{job="seqd", instance="a", database="shop", schema="public", sequence="orders_id_seq"}', values: '0x8 1x72'}
      - {series: 'seqd_sequence_values_left{job="seqd", instance="a", database="shop", schema="public", sequence="orders_id_seq"}', values: '9x80'}
      - {series: 'seqd_sequence_ending{job="seqd", instance="a", database="shop", schema="public", sequence="lines_id_seq"}', values: '1x80'}
      - {series: 'seqd_sequence_values_left{job="seqd", instance="a", database="shop", schema="public", sequence="lines_id_seq"}', values: '0x80'}
    alert_rule_test:
      - eval_time: 10m
        alertname: SeqdSequenceEndsSoon
        exp_alerts:
          - exp_labels: {severity: warning, job: seqd, instance: a, database: shop, schema: public, sequence: orders_id_seq}
            exp_annotations:
              summary: 'seqd: sequence public.orders_id_seq in shop is nearly exhausted'
              description: When the sequence is exhausted, nextval and every INSERT that uses it will fail.
              runbook: docs/runbook.md#sequence-exhaustion
      - eval_time: 10m
        alertname: SeqdSequenceEnded
        exp_alerts:
          - exp_labels: {severity: critical, job: seqd, instance: a, database: shop, schema: public, sequence: lines_id_seq}
            exp_annotations:
              summary: 'seqd: sequence public.lines_id_seq in shop is exhausted'
              description: Every INSERT that uses the sequence fails.
              runbook: docs/runbook.md#sequence-exhaustion

  - name: a single node is down
    interval: 15s
    input_series:
      - {series: 'up{job="seqd", instance="a"}', values: '1x8 0x72'}
      - {series: 'seqd_info{job="seqd", instance="a", version="1", leader="a"}', values: '1x8'}
    alert_rule_test:
      - eval_time: 10m
        alertname: SeqdNodeAway
        exp_alerts:
          - exp_labels: {severity: warning, job: seqd, instance: a}
            exp_annotations:
              summary: 'seqd: a is down'
              description: The cluster stays available as long as a majority of its voters is up.
              runbook: docs/runbook.md#node-down

  - name: a node cannot serve, and the reason keeps changing
    interval: 15s
    input_series:
      - {series: 'seqd_unavailable{job="seqd", instance="a", reason="no_leader"}', values: '0 1 0 1 0 0'}
      - {series: 'seqd_unavailable{job="seqd", instance="a", reason="disk_hung"}', values: '0 0 1 0 1 0'}
      - {series: 'seqd_unavailable{job="seqd", instance="b", reason="disk_hung"}', values: '0x5'}
    alert_rule_test:
      - eval_time: 1m
        alertname: SeqdNodeUnavailable
        exp_alerts:
          - exp_labels: {severity: warning, job: seqd, instance: a}
            exp_annotations:
              summary: 'a cannot serve clients: disk_hung'
              description: The node is running, but cannot allocate values. Clients that stay on this node wait or get errors.
              runbook: docs/runbook.md#node-unavailable
      - {eval_time: 75s, alertname: SeqdNodeUnavailable}

  - name: in a job that all pods share, other clusters and programs silence no alert
    interval: 1m
    input_series:
      - {series: 'up{job="pods", namespace="crashed", instance="web"}', values: '1x20'}
      - {series: 'up{job="pods", namespace="crashed", instance="a"}', values: '1x4 0x15'}
      - {series: 'seqd_info{job="pods", namespace="crashed", instance="a"}', values: '1x4 stale'}
      - {series: 'seqd_raft_leader{job="pods", namespace="crashed", instance="a"}', values: '1x4 stale'}
      - {series: 'up{job="pods", namespace="deleted", instance="b"}', values: '1x4 stale'}
      - {series: 'seqd_info{job="pods", namespace="deleted", instance="b"}', values: '1x4 stale'}
      - {series: 'seqd_raft_leader{job="pods", namespace="deleted", instance="b"}', values: '1x4 stale'}
      # The pod of this cluster's leader is replaced by one with another address, and a follower's pod is gone.
      - {series: 'seqd_info{job="pods", namespace="serving", instance="c"}', values: '1x4 stale'}
      - {series: 'seqd_raft_leader{job="pods", namespace="serving", instance="c"}', values: '1x4 stale'}
      - {series: 'seqd_info{job="pods", namespace="serving", instance="d"}', values: '_x5 1x15'}
      - {series: 'seqd_raft_leader{job="pods", namespace="serving", instance="d"}', values: '_x5 1x15'}
      - {series: 'seqd_follower_answers{job="pods", namespace="serving", instance="d", node="e"}', values: '_x5 0x15'}
    alert_rule_test:
      - {eval_time: 4m, alertname: SeqdNoLeader}
      - eval_time: 15m
        alertname: SeqdNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: pods, namespace: crashed}
            exp_annotations:
              summary: pods in crashed has no leader
              description: All writes fail. Sequences return no new values, except that a sequence labeled offline=DURATION keeps working for that duration.
              runbook: docs/runbook.md#no-leader
          - exp_labels: {severity: critical, job: pods, namespace: deleted}
            exp_annotations:
              summary: pods in deleted has no leader
              description: All writes fail. Sequences return no new values, except that a sequence labeled offline=DURATION keeps working for that duration.
              runbook: docs/runbook.md#no-leader
      - eval_time: 15m
        alertname: SeqdNodeAway
        exp_alerts:
          - exp_labels: {severity: warning, job: pods, namespace: crashed, instance: a}
            exp_annotations:
              summary: 'pods: a is down'
              description: The cluster stays available as long as a majority of its voters is up.
              runbook: docs/runbook.md#node-down
          - exp_labels: {severity: warning, job: pods, namespace: serving, instance: d, node: e}
            exp_annotations:
              summary: 'pods: e is unreachable from the leader'
              description: The cluster stays available as long as a majority of its voters is up.
              runbook: docs/runbook.md#node-down

  - name: all other alerts
    interval: 15s
    input_series:
      - {series: 'seqd_raft_leader{job="seqd", instance="a"}', values: '0x80'}
      - {series: 'seqd_raft_leader{job="seqd", instance="b"}', values: '0x80'}
      - {series: 'seqd_follower_answers{job="seqd", instance="a", node="b"}', values: '1x80'}
      - {series: 'seqd_follower_behind_entries{job="seqd", instance="a", node="b"}', values: '20000x80'}
      - {series: 'seqd_follower_info{job="seqd", instance="a", node="b", address="10.0.0.2:5533"}', values: '1x80'}
      - {series: 'seqd_log_stalled{job="seqd", instance="a"}', values: '1x80'}
      - {series: 'seqd_disk_free_bytes{job="seqd", instance="a"}', values: '1073741824x80'}
      - {series: 'seqd_disk_size_bytes{job="seqd", instance="a"}', values: '1e11x80'}
      - {series: 'process_resident_memory_bytes{job="seqd", instance="a"}', values: '1073741824x80'}
      - {series: 'seqd_memory_limit_bytes{job="seqd", instance="a"}', values: '1.1e9x80'}
      - {series: 'seqd_catalog_memory_bytes{job="seqd", instance="a"}', values: '62914560x80'}
      - {series: 'seqd_catalog_memory_limit_bytes{job="seqd", instance="a"}', values: '67108864x80'}
      - {series: 'seqd_session_memory_bytes{job="seqd", instance="a"}', values: '62914560x80'}
      - {series: 'seqd_session_memory_limit_bytes{job="seqd", instance="a"}', values: '67108864x80'}
      - {series: 'seqd_audit_memory_bytes{job="seqd", instance="a"}', values: '62914560x80'}
      - {series: 'seqd_audit_memory_limit_bytes{job="seqd", instance="a"}', values: '67108864x80'}
      - {series: 'seqd_key_memory_bytes{job="seqd", instance="a"}', values: '62914560x80'}
      - {series: 'seqd_key_memory_limit_bytes{job="seqd", instance="a"}', values: '67108864x80'}
      - {series: 'seqd_table_memory_bytes{job="seqd", instance="a"}', values: '62914560x80'}
      - {series: 'seqd_table_memory_limit_bytes{job="seqd", instance="a"}', values: '67108864x80'}
      - {series: 'seqd_certificate_expiry_timestamp_seconds{job="seqd", instance="a", for="clients"}', values: '87300x80'}
      - {series: 'seqd_errors_total{job="seqd", instance="a", class="42"}', values: '0+75x80'}
      - {series: 'seqd_errors_total{job="seqd", instance="a", class="57"}', values: '0+75x80'}
      - {series: 'seqd_statements_total{job="seqd", instance="a"}', values: '0+1500x80'}
    alert_rule_test:
      - eval_time: 15m
        alertname: SeqdNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: seqd}
            exp_annotations:
              summary: seqd has no leader
              description: All writes fail. Sequences return no new values, except that a sequence labeled offline=DURATION keeps working for that duration.
              runbook: docs/runbook.md#no-leader
      - eval_time: 15m
        alertname: SeqdNodeBehind
        exp_alerts:
          - exp_labels: {severity: warning, job: seqd, instance: a, node: b}
            exp_annotations:
              summary: 'seqd: b at 10.0.0.2:5533 is 20k entries behind'
              description: The node is catching up or cannot keep up. Until the node has caught up, the leader must rely on the other nodes to commit new Raft log entries.
              runbook: docs/runbook.md#replication-lag
      - eval_time: 15m
        alertname: SeqdLogStalled
        exp_alerts:
          - exp_labels: {severity: critical, job: seqd, instance: a}
            exp_annotations:
              summary: a cannot write to its Raft log
              description: The disk is full.
              runbook: docs/runbook.md#raft-log-write-failure
      - eval_time: 15m
        alertname: SeqdDiskNearlyFull
        exp_alerts:
          - exp_labels: {severity: warning, job: seqd, instance: a}
            exp_annotations:
              summary: a has 1GiB of free disk space
              runbook: docs/runbook.md#low-disk-space
      - eval_time: 15m
        alertname: SeqdMemoryNearLimit
        exp_alerts:
          - exp_labels: {severity: warning, job: seqd, instance: a}
            exp_annotations:
              summary: a uses 1GiB of memory, over 90% of the limit
              runbook: docs/runbook.md#memory-alerts
      - eval_time: 15m
        alertname: SeqdTableMemoryNearLimit
        exp_alerts:
          - exp_labels: {severity: warning, job: seqd, instance: a}
            exp_annotations:
              summary: 'a: table rows use 60MiB, over 80% of --table-memory'
              runbook: docs/runbook.md#memory-alerts
      - eval_time: 15m
        alertname: SeqdCatalogMemoryNearLimit
        exp_alerts:
          - exp_labels: {severity: warning, job: seqd, instance: a}
            exp_annotations:
              summary: 'a: definitions or sequences use 60MiB, over 80% of --catalog-memory'
              runbook: docs/runbook.md#memory-alerts
      - eval_time: 15m
        alertname: SeqdSessionMemoryNearLimit
        exp_alerts:
          - exp_labels: {severity: warning, job: seqd, instance: a}
            exp_annotations:
              summary: 'a: sessions use 60MiB, over 80% of their memory limit'
              runbook: docs/runbook.md#memory-alerts
      - eval_time: 15m
        alertname: SeqdAuditMemoryNearLimit
        exp_alerts:
          - exp_labels: {severity: info, job: seqd, instance: a}
            exp_annotations:
              summary: 'a: audit records use 60MiB, over 80% of their memory limit'
              runbook: docs/runbook.md#memory-alerts
      - eval_time: 15m
        alertname: SeqdKeyMemoryNearLimit
        exp_alerts:
          - exp_labels: {severity: warning, job: seqd, instance: a}
            exp_annotations:
              summary: 'a: keys and requests use 60MiB, over 80% of --key-memory'
              runbook: docs/runbook.md#memory-alerts
      - eval_time: 15m
        alertname: SeqdCertificateEndsSoon
        exp_alerts:
          - exp_labels: {severity: warning, job: seqd, instance: a, for: clients}
            exp_annotations:
              summary: 'a: the certificate for clients expires in 1d 0h 0m 0s'
              runbook: docs/runbook.md#certificate-expiry
      - eval_time: 15m
        alertname: SeqdManyErrors
        exp_alerts:
          - exp_labels: {severity: warning, job: seqd, instance: a}
            exp_annotations:
              summary: a is returning 10 errors per second to clients
              runbook: docs/runbook.md#high-error-rate

  - name: keys
    interval: 15s
    input_series:
      - {series: 'seqd_sequences_suspended{job="seqd", instance="a"}', values: '2x80'}
      - {series: 'seqd_sequences_suspended{job="seqd", instance="b"}', values: '2x80'}
      - {series: 'seqd_sequences_suspended{job="other", instance="c"}', values: '0x80'}
      - {series: 'seqd_suspensions{job="seqd", instance="a", missing="secret", cause="secret_not_loaded"}', values: '3x80'}
      - {series: 'seqd_suspensions{job="seqd", instance="b", missing="secret", cause="secret_not_loaded"}', values: '3x80'}
      - {series: 'seqd_suspensions{job="seqd", instance="a", missing="keys", cause="keys_unknown"}', values: '0x80'}
      - {series: 'seqd_sequence_key_values_left{job="seqd", instance="a", database="shop", schema="public", sequence="s"}', values: '0x80'}
      - {series: 'seqd_sequence_key_nearly_exhausted{job="seqd", instance="a", database="shop", schema="public", sequence="s"}', values: '1x80'}
      - {series: 'seqd_sequence_key_values_left{job="seqd", instance="a", database="shop", schema="public", sequence="t"}', values: '900x80'}
      - {series: 'seqd_sequence_key_nearly_exhausted{job="seqd", instance="a", database="shop", schema="public", sequence="t"}', values: '0x80'}
    alert_rule_test:
      - eval_time: 15m
        alertname: SeqdKeysSuspended
        exp_alerts:
          - exp_labels: {severity: critical, job: seqd}
            exp_annotations:
              summary: 'seqd: sequences whose keys are suspended: 2'
              description: On these sequences, nextval calls that pass a key fail. After a restore or a recovery, finish the restore procedure with seqd advance --resume. The view seqd.suspended_sequences shows what to do.
              runbook: docs/runbook.md#suspended-sequences
      - eval_time: 15m
        alertname: SeqdSequenceSuspended
        exp_alerts:
          - exp_labels: {severity: critical, job: seqd, missing: secret, cause: secret_not_loaded}
            exp_annotations:
              summary: 'seqd: sequences that are suspended without their secret (secret_not_loaded): 3'
              description: nextval calls that need the missing part fail. The view seqd.suspended_sequences shows what to do.
              runbook: docs/runbook.md#suspended-sequences
      - eval_time: 15m
        alertname: SeqdKeyNearlyExhausted
        exp_alerts:
          - exp_labels: {severity: warning, job: seqd, instance: a, database: shop, schema: public, sequence: s}
            exp_annotations:
              summary: 'seqd: a key of sequence public.s in shop has 0 values left'
              description: The sequence has a separate counter for each key that is passed to nextval. When a key's counter reaches the sequence's limit, nextval with that key will fail.
              runbook: docs/runbook.md#sequence-exhaustion

  - name: a borderline offline cache fires without flapping, and a load spike does not fire
    interval: 1m
    input_series:
      - {series: 'seqd_offline_caches_too_small{job="seqd", instance="healthy"}', values: '0x30'}
      - {series: 'seqd_offline_caches_too_small{job="seqd", instance="spike"}', values: '0x7 3x7 0x14'}
      - {series: 'seqd_offline_caches_too_small{job="seqd", instance="borderline"}', values: '1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0x11'}
    alert_rule_test:
      - {eval_time: 14m, alertname: SeqdOfflineCacheTooSmall}
      - eval_time: 16m
        alertname: SeqdOfflineCacheTooSmall
        exp_alerts: &tooSmall
          - exp_labels: {severity: warning, job: seqd, instance: borderline}
            exp_annotations:
              summary: 'borderline: offline sequences whose cached values would run out too early in an outage: 1'
              description: If the cluster loses its leader, this node will use up its cached values, and nextval will fail, before the time set by the label option offline= has passed.
              runbook: docs/runbook.md#offline-alerts
      - {eval_time: 17m, alertname: SeqdOfflineCacheTooSmall, exp_alerts: *tooSmall}
      - {eval_time: 18m, alertname: SeqdOfflineCacheTooSmall, exp_alerts: *tooSmall}
      - {eval_time: 20m, alertname: SeqdOfflineCacheTooSmall, exp_alerts: *tooSmall}
      - {eval_time: 25m, alertname: SeqdOfflineCacheTooSmall}

  - name: an offline lease expires, and a refill after setval does not fire
    interval: 15s
    input_series:
      - {series: 'seqd_offline_remaining_seconds{job="seqd", instance="a"}', values: '30x7 0 30x11'}
      - {series: 'seqd_offline_remaining_seconds{job="seqd", instance="b"}', values: '30x6 15 0x12'}
    alert_rule_test:
      - {eval_time: 2m, alertname: SeqdOfflineUnavailable}
      - eval_time: 4m
        alertname: SeqdOfflineUnavailable
        exp_alerts:
          - exp_labels: {severity: warning, job: seqd, instance: b}
            exp_annotations:
              summary: b has an offline sequence that it cannot serve without a leader
              description: A sequence with the label option offline= should keep working without a leader. This node cannot serve it, because the node has no cached values or its permission to use them (the offline lease) has expired.
              runbook: docs/runbook.md#offline-alerts

  - name: a starting node has not reported its memory limit yet
    interval: 1m
    input_series:
      - {series: 'process_resident_memory_bytes{job="seqd", instance="a"}', values: '1e8x10'}
      - {series: 'seqd_memory_limit_bytes{job="seqd", instance="a"}', values: '0x10'}
    alert_rule_test:
      - {eval_time: 10m, alertname: SeqdMemoryNearLimit}

  - name: replicas differ
    interval: 15s
    input_series:
      - {series: 'seqd_replicas_differ{job="seqd", instance="a"}', values: '1x8'}
      - {series: 'seqd_replicas_differ{job="seqd", instance="b"}', values: '1x8'}
      - {series: 'seqd_replicas_differ{job="seqd", instance="c"}', values: '0x8'}
    alert_rule_test:
      - eval_time: 1m
        alertname: SeqdReplicasDiffer
        exp_alerts:
          - exp_labels: {severity: critical, job: seqd}
            exp_annotations:
              summary: The replicas of seqd differ
              description: Values may repeat. Follow the runbook before you stop or replace a node.
              runbook: docs/runbook.md#replicas-differ

  - name: the data directory of one node is deleted
    interval: 15s
    input_series:
      - {series: 'seqd_data_at_risk{job="seqd", instance="a"}', values: '0 0 1x6'}
      - {series: 'seqd_data_at_risk{job="seqd", instance="b"}', values: '0x8'}
    alert_rule_test:
      - eval_time: 1m
        alertname: SeqdDataAtRisk
        exp_alerts:
          - exp_labels: {severity: critical, job: seqd, instance: a}
            exp_annotations:
              summary: a may lose its data if it restarts
              description: Its files have been deleted or replaced, or its snapshots keep failing. Do not stop the node. Run seqd backup, and follow the runbook.
              runbook: docs/runbook.md#data-at-risk

  - name: one node has proof of lost commits, and another is starting
    interval: 15s
    input_series:
      - {series: 'seqd_unavailable{job="seqd", instance="a", reason="commits_lost"}', values: '1x8'}
      - {series: 'seqd_unavailable{job="seqd", instance="b", reason="commits_lost"}', values: '0x8'}
      - {series: 'seqd_unavailable{job="seqd", instance="b", reason="starting"}', values: '1x8'}
    alert_rule_test:
      - eval_time: 1m
        alertname: SeqdCommitsLost
        exp_alerts:
          - exp_labels: {severity: critical, job: seqd, instance: a, reason: commits_lost}
            exp_annotations:
              summary: a has committed data that its cluster has lost
              description: The other nodes may be repeating values. Follow the runbook before you stop or replace a node.
              runbook: docs/runbook.md#commits-lost

  - name: the archives of a busy and an idle cluster are down
    interval: 1m
    input_series:
      - {series: 'seqd_raft_leader{job="busy", instance="a"}', values: '1x10'}
      - {series: 'seqd_archive_unavailable{job="busy", instance="a"}', values: '1x10'}
      - {series: 'seqd_archive_problem{job="busy", instance="a"}', values: '1x10'}
      - {series: 'seqd_archive_age_seconds{job="busy", instance="a"}', values: '0+60x10'}
      - {series: 'seqd_archive_margin_seconds{job="busy", instance="a"}', values: '900-60x10'}
      - {series: 'seqd_raft_leader{job="idle", instance="b"}', values: '1x10'}
      - {series: 'seqd_archive_unavailable{job="idle", instance="b"}', values: '1x10'}
      - {series: 'seqd_archive_age_seconds{job="idle", instance="b"}', values: '0+60x10'}
      - {series: 'seqd_archive_margin_seconds{job="idle", instance="b"}', values: '1e30x10'}
    alert_rule_test:
      - {eval_time: 10m, alertname: SeqdArchiveProblem}
      - eval_time: 2m
        alertname: SeqdArchiveUnavailable
        exp_alerts:
          - exp_labels: {severity: critical, job: busy}
            exp_annotations:
              summary: busy has archived nothing for 2m 0s; the margin lasts another 13m 0s
              description: Calls with a key and commits fail. Each sequence continues until it has used its margin. Do not restart the nodes.
              runbook: docs/runbook.md#archive-alerts
          - exp_labels: {severity: critical, job: idle}
            exp_annotations:
              summary: idle has archived nothing for 2m 0s
              description: Calls with a key and commits fail. Each sequence continues until it has used its margin. Do not restart the nodes.
              runbook: docs/runbook.md#archive-alerts

  - name: the archive works, but a sequence has no margin, b is cut off, and c has a wrong password
    interval: 1m
    input_series:
      - {series: 'seqd_raft_leader{job="seqd", instance="a"}', values: '1x10'}
      - {series: 'seqd_archive_unavailable{job="seqd", instance="a"}', values: '0x10'}
      - {series: 'seqd_archive_problem{job="seqd", instance="a"}', values: '0x10'}
      - {series: 'seqd_archive_age_seconds{job="seqd", instance="a"}', values: '1x10'}
      - {series: 'seqd_archive_margin_seconds{job="seqd", instance="a"}', values: '0x10'}
      - {series: 'seqd_raft_leader{job="seqd", instance="b"}', values: '0x10'}
      - {series: 'seqd_archive_unavailable{job="seqd", instance="b"}', values: '1x10'}
      - {series: 'seqd_archive_problem{job="seqd", instance="b"}', values: '1x10'}
      - {series: 'seqd_archive_age_seconds{job="seqd", instance="b"}', values: '0+60x10'}
      - {series: 'seqd_archive_unavailable{job="seqd", instance="c"}', values: '0x10'}
      - {series: 'seqd_archive_problem{job="seqd", instance="c"}', values: '1x10'}
    alert_rule_test:
      - {eval_time: 10m, alertname: SeqdArchiveUnavailable}
      - {eval_time: 4m, alertname: SeqdArchiveProblem}
      - eval_time: 10m
        alertname: SeqdArchiveProblem
        exp_alerts:
          - exp_labels: {severity: warning, job: seqd, instance: c}
            exp_annotations:
              summary: c has a problem with the archive
              description: The archive does not protect the cluster, or commits will stop after a failover. seqd health shows the cause.
              runbook: docs/runbook.md#archive-alerts

  - name: one cluster stays detached, one moves its archive, one gives it up, and one has a node that is joining
    interval: 1m
    input_series:
      - {series: 'seqd_archive_attached{job="forgotten", instance="a"}', values: '0x40'}
      - {series: 'seqd_archive_attached{job="moved", instance="b"}', values: '0x20 1x20'}
      - {series: 'seqd_archive_attached{job="left", instance="c"}', values: '0x20 stale'}
      - {series: 'seqd_archive_attached{job="growing", instance="d"}', values: '1x40'}
      - {series: 'seqd_archive_attached{job="growing", instance="e"}', values: '0x40'}
    alert_rule_test:
      - {eval_time: 20m, alertname: SeqdArchiveDetached}
      - eval_time: 35m
        alertname: SeqdArchiveDetached
        exp_alerts:
          - exp_labels: {severity: warning, job: forgotten}
            exp_annotations:
              summary: forgotten is not attached to its archive
              description: Nodes have --archive, but the archive does not protect the cluster. seqd cluster status shows why.
              runbook: docs/runbook.md#archive-alerts

  - name: one check of the stored IDs passes, one finds seqd behind, one fails, one fails briefly, and one hangs
    interval: 1m
    input_series:
      - {series: 'seqd_advance_up{instance="good"}', values: '1x70'}
      - {series: 'seqd_advance_timestamp_seconds{instance="good"}', values: '0+60x70'}
      - {series: 'seqd_advance_ahead{instance="good", database="ids", name="public.a"}', values: '0x70'}
      - {series: 'seqd_advance_ahead{instance="behind", database="ids", name="public.b"}', values: '0x9 1x60'}
      - {series: 'seqd_advance_up{instance="failing"}', values: '1x39 0x30'}
      - {series: 'seqd_advance_up{instance="brief"}', values: '1x9 0x10 1x50'}
      - {series: 'seqd_advance_up{instance="hung"}', values: '1x70'}
      - {series: 'seqd_advance_timestamp_seconds{instance="hung"}', values: '0x70'}
    alert_rule_test:
      - {eval_time: 5m, alertname: SeqdStoredIDsAhead}
      - {eval_time: 20m, alertname: SeqdStoredIDsUnchecked}
      - {eval_time: 50m, alertname: SeqdStoredIDsUnchecked}
      - eval_time: 11m
        alertname: SeqdStoredIDsAhead
        exp_alerts:
          - exp_labels: {severity: critical, instance: behind, database: ids, name: public.b}
            exp_annotations:
              summary: public.b in database ids is behind the stored IDs
              description: seqd can return IDs that are in use. It has lost data, or a program stores IDs from elsewhere.
              runbook: docs/runbook.md#stored-id-alerts
      - eval_time: 65m
        alertname: SeqdStoredIDsUnchecked
        exp_alerts:
          - exp_labels: {severity: warning, instance: failing}
            exp_annotations:
              summary: "failing: seqd advance --check fails, hangs or no longer runs"
              runbook: docs/runbook.md#stored-id-alerts
          - exp_labels: {severity: warning, instance: hung}
            exp_annotations:
              summary: "hung: seqd advance --check fails, hangs or no longer runs"
              runbook: docs/runbook.md#stored-id-alerts
