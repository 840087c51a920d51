# promtool test rules seqd.rules.test.yml: each alert for its reason, and none for a cluster that is well.
rule_files: [seqd.rules.yml]
evaluation_interval: 15s
tests:
  - name: all is well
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
      - {series: 'seqd_log_stalled{job="seqd", instance="a"}', values: '0x80'}
      - {series: 'seqd_sequence_ending{job="seqd", instance="a", database="shop", schema="public", sequence="s"}', values: '0x80'}
      - {series: 'seqd_disk_free_bytes{job="seqd", instance="a"}', values: '50e9x80'}
      - {series: 'seqd_disk_size_bytes{job="seqd", instance="a"}', values: '1e12x80'}
      - {series: 'process_resident_memory_bytes{job="seqd", instance="a"}', values: '1e8x80'}
      - {series: 'seqd_memory_limit_bytes{job="seqd", instance="a"}', values: '1e9x80'}
      - {series: 'seqd_table_memory_bytes{job="seqd", instance="a"}', values: '1e6x80'}
      - {series: 'seqd_table_memory_limit_bytes{job="seqd", instance="a"}', values: '67108864x80'}
      - {series: 'seqd_certificate_expiry_timestamp_seconds{job="seqd", instance="a", for="clients"}', values: '1e7x80'}
      - {series: 'seqd_errors_total{job="seqd", instance="a", class="42"}', values: '0+100x80'}
      - {series: 'seqd_statements_total{job="seqd", instance="a"}', values: '0+100000x80'}
    alert_rule_test:
      - {eval_time: 15m, alertname: SeqdNoLeader}
      - {eval_time: 15m, alertname: SeqdNodeAway}
      - {eval_time: 15m, alertname: SeqdNodeBehind}
      - {eval_time: 15m, alertname: SeqdLogStalled}
      - {eval_time: 15m, alertname: SeqdSequenceEnded}
      - {eval_time: 15m, alertname: SeqdSequenceEndsSoon}
      - {eval_time: 15m, alertname: SeqdDiskNearlyFull}
      - {eval_time: 15m, alertname: SeqdMemoryNearLimit}
      - {eval_time: 15m, alertname: SeqdTableMemoryNearLimit}
      - {eval_time: 15m, alertname: SeqdCertificateEndsSoon}
      - {eval_time: 15m, alertname: SeqdManyErrors}

  - name: a follower is away, and told of once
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
              summary: 'seqd: b does not answer its leader'
              description: The cluster works while more than half of its nodes do.
              runbook: docs/operations.md#a-node-is-away
      - {eval_time: 10m, alertname: SeqdNodeBehind}

  - name: a sequence ends soon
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
              summary: 'seqd: the sequence public.orders_id_seq in shop ends soon'
              description: When it has no values left, nextval fails, and so does every INSERT that needs it.
              runbook: docs/operations.md#a-sequence-ends-soon
      - eval_time: 10m
        alertname: SeqdSequenceEnded
        exp_alerts:
          - exp_labels: {severity: critical, job: seqd, instance: a, database: shop, schema: public, sequence: lines_id_seq}
            exp_annotations:
              summary: 'seqd: the sequence public.lines_id_seq in shop has no values left'
              description: Every INSERT that needs it fails.
              runbook: docs/operations.md#a-sequence-ends-soon

  - name: a server that is alone is away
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
              summary: 'seqd: a does not answer'
              description: The cluster works while more than half of its nodes do.
              runbook: docs/operations.md#a-node-is-away

  - name: everything else that can be wrong
    interval: 15s
    input_series:
      - {series: 'seqd_raft_leader{job="seqd", instance="a"}', values: '0x80'}
      - {series: 'seqd_raft_leader{job="seqd", instance="b"}', values: '0x80'}
      - {series: 'seqd_follower_answers{job="seqd", instance="a", node="b"}', values: '1x80'}
      - {series: 'seqd_follower_behind_entries{job="seqd", instance="a", node="b"}', values: '20000x80'}
      - {series: 'seqd_log_stalled{job="seqd", instance="a"}', values: '1x80'}
      - {series: 'seqd_disk_free_bytes{job="seqd", instance="a"}', values: '1073741824x80'}
      - {series: 'seqd_disk_size_bytes{job="seqd", instance="a"}', values: '1e11x80'}
      - {series: 'process_resident_memory_bytes{job="seqd", instance="a"}', values: '1073741824x80'}
      - {series: 'seqd_memory_limit_bytes{job="seqd", instance="a"}', values: '1.1e9x80'}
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
              description: Sequences give no new values, and nothing can be changed.
              runbook: docs/operations.md#there-is-no-leader
      - eval_time: 15m
        alertname: SeqdNodeBehind
        exp_alerts:
          - exp_labels: {severity: warning, job: seqd, instance: a, node: b}
            exp_annotations:
              summary: 'seqd: b is 20k entries behind'
              description: It counts for no majority while it catches up, or it is too slow.
              runbook: docs/operations.md#a-node-is-behind
      - eval_time: 15m
        alertname: SeqdLogStalled
        exp_alerts:
          - exp_labels: {severity: critical, job: seqd, instance: a}
            exp_annotations:
              summary: a can't write its log
              description: The disk is full.
              runbook: docs/operations.md#the-log-cant-be-written
      - eval_time: 15m
        alertname: SeqdDiskNearlyFull
        exp_alerts:
          - exp_labels: {severity: warning, job: seqd, instance: a}
            exp_annotations:
              summary: a has 1GiB of disk left
              runbook: docs/operations.md#the-disk-is-nearly-full
      - eval_time: 15m
        alertname: SeqdMemoryNearLimit
        exp_alerts:
          - exp_labels: {severity: warning, job: seqd, instance: a}
            exp_annotations:
              summary: a takes 1GiB of memory, nearly all there is
              runbook: docs/operations.md#memory-is-nearly-used-up
      - eval_time: 15m
        alertname: SeqdTableMemoryNearLimit
        exp_alerts:
          - exp_labels: {severity: warning, job: seqd, instance: a}
            exp_annotations:
              summary: 'a: the rows of tables take 60MiB, and there is soon no room for more'
              runbook: docs/operations.md#there-is-hardly-room-for-rows
      - eval_time: 15m
        alertname: SeqdCertificateEndsSoon
        exp_alerts:
          - exp_labels: {severity: warning, job: seqd, instance: a, for: clients}
            exp_annotations:
              summary: 'a: the certificate for clients ends in 1d 0h 0m 0s'
              runbook: docs/operations.md#a-certificate-ends-soon
      - eval_time: 15m
        alertname: SeqdManyErrors
        exp_alerts:
          - exp_labels: {severity: warning, job: seqd, instance: a}
            exp_annotations:
              summary: a tells clients 10 errors a second
              runbook: docs/operations.md#many-errors
