# Checks that SeqdHistoryWentBack remembers a cluster through a long outage. The intervals are long to save time.
# Run with: promtool test rules outage.test.yml
rule_files: [../../../examples/monitoring/seqd.rules.yml]
evaluation_interval: 5m
tests:
  - name: clusters are down, or are not scraped, for a day or a weekend
    interval: 5m
    input_series:
      - {series: 'seqd_raft_leader{job="day", instance="a"}', values: '1x2 stale _x287 1x3'}
      - {series: 'seqd_raft_commit_index{job="day", instance="a"}', values: '900000+900x2 stale _x287 21+900x3'}
      # The nodes run without a leader, and then return with a disk snapshot.
      - {series: 'seqd_raft_leader{job="leaderless", instance="a"}', values: '1x2 0x287 1x3'}
      - {series: 'seqd_raft_commit_index{job="leaderless", instance="a"}', values: '900000+900x2 0x287 600000+900x3'}
      - {series: 'seqd_raft_leader{job="weekend", instance="a1"}', values: '1x2'}
      - {series: 'seqd_raft_commit_index{job="weekend", instance="a1"}', values: '900000+900x2'}
      - {series: 'seqd_raft_leader{job="weekend", instance="a2"}', values: '_x867 1x3'}
      - {series: 'seqd_raft_commit_index{job="weekend", instance="a2"}', values: '_x867 21+900x3'}
      - {series: 'seqd_raft_leader{job="intact", instance="a"}', values: '1x2 stale _x863 1x3'}
      - {series: 'seqd_raft_commit_index{job="intact", instance="a"}', values: '900000+900x2 stale _x863 901805+900x3'}
    promql_expr_test:
      - expr: group by (job) (ALERTS{alertname="SeqdHistoryWentBack", alertstate="firing"})
        eval_time: 24h20m
        exp_samples:
          - {labels: '{job="day"}', value: 1}
          - {labels: '{job="leaderless"}', value: 1}
      - expr: group by (job) (ALERTS{alertname="SeqdHistoryWentBack", alertstate="firing"})
        eval_time: 72h20m
        exp_samples:
          - {labels: '{job="weekend"}', value: 1}
      - expr: group by (job) (last_over_time(ALERTS{alertname="SeqdHistoryWentBack"}[4d]))
        eval_time: 72h30m
        exp_samples:
          - {labels: '{job="day"}', value: 1}
          - {labels: '{job="leaderless"}', value: 1}
          - {labels: '{job="weekend"}', value: 1}
