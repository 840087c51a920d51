# Checks that SeqdHistoryWentBack fires when a cluster loses data, and not for events that look similar.
# Run with: promtool test rules history.test.yml
#
# The series follow real nodes. The commit index stands still on an idle standalone server. It grows by about 3 per
# second in an idle cluster, and by 500 with a client of counters per key. A starting node reports 0 until it has a
# leader. A failed scrape makes a series stale.
rule_files: [../../../examples/monitoring/seqd.rules.yml]
evaluation_interval: 10s
tests:
  - name: ordinary faults and maintenance do not even make the alert pending
    interval: 15s
    input_series:
      # The leader crashes, and returns as a follower.
      - {series: 'seqd_raft_leader{job="failover", instance="a"}', values: '1x11 stale _x7 0x39'}
      - {series: 'seqd_raft_commit_index{job="failover", instance="a"}', values: '9000+45x11 stale _x7 0 9945+45x38'}
      - {series: 'seqd_raft_leader{job="failover", instance="b"}', values: '0x12 1x46'}
      - {series: 'seqd_raft_commit_index{job="failover", instance="b"}', values: '8999+45x59'}
      # Each pod restarts with a new address.
      - {series: 'seqd_raft_leader{job="rolling", instance="a1"}', values: '1x11 stale'}
      - {series: 'seqd_raft_commit_index{job="rolling", instance="a1"}', values: '9000+45x11 stale'}
      - {series: 'seqd_raft_leader{job="rolling", instance="a2"}', values: '_x13 0x2 1x43'}
      - {series: 'seqd_raft_commit_index{job="rolling", instance="a2"}', values: '_x13 0 9630+45x45'}
      - {series: 'seqd_raft_leader{job="rolling", instance="b1"}', values: '0x11 1x2 stale'}
      - {series: 'seqd_raft_commit_index{job="rolling", instance="b1"}', values: '9000+45x14 stale'}
      - {series: 'seqd_raft_leader{job="rolling", instance="b2"}', values: '_x16 0x43'}
      - {series: 'seqd_raft_commit_index{job="rolling", instance="b2"}', values: '_x16 0 9765+45x42'}
      # A node is replaced, and catches up from an empty directory.
      - {series: 'seqd_raft_leader{job="replaced", instance="a"}', values: '1x59'}
      - {series: 'seqd_raft_commit_index{job="replaced", instance="a"}', values: '9000+45x59'}
      - {series: 'seqd_raft_leader{job="replaced", instance="b"}', values: '0x11 stale _x3 0x43'}
      - {series: 'seqd_raft_commit_index{job="replaced", instance="b"}', values: '9000+45x11 stale _x3 0 0 4000 9855+45x40'}
      # The quorum is lost for eleven minutes, in which the remaining node restarts.
      - {series: 'seqd_raft_leader{job="quorum", instance="a"}', values: '1x7 0x43 1x7'}
      - {series: 'seqd_raft_commit_index{job="quorum", instance="a"}', values: '9000+45x7 9320x9 0x33 9325+45x7'}
      - {series: 'seqd_raft_leader{job="quorum", instance="b"}', values: '0x7 stale _x43 0x7'}
      - {series: 'seqd_raft_commit_index{job="quorum", instance="b"}', values: '9000+45x7 stale _x43 9324+45x7'}
      # No node is scraped for eleven minutes.
      - {series: 'seqd_raft_leader{job="gap", instance="a"}', values: '1x7 _x44 1x7'}
      - {series: 'seqd_raft_commit_index{job="gap", instance="a"}', values: '9000+45x7 _x44 11340+45x7'}
      # The index of a standalone server stands still across a restart.
      - {series: 'seqd_raft_leader{job="idle", instance="a"}', values: '1x11 stale 0 1x45'}
      - {series: 'seqd_raft_commit_index{job="idle", instance="a"}', values: '70x11 stale 0 70x45'}
      # An isolated leader still claims to lead after another has been elected.
      - {series: 'seqd_raft_leader{job="isolated", instance="a"}', values: '1x59'}
      - {series: 'seqd_raft_commit_index{job="isolated", instance="a"}', values: '9000+45x11 9500x47'}
      - {series: 'seqd_raft_leader{job="isolated", instance="b"}', values: '0x11 1x47'}
      - {series: 'seqd_raft_commit_index{job="isolated", instance="b"}', values: '9000+45x59'}
      # A leader disappears while Prometheus restarts, so its series do not become stale. Then its successor fails.
      - {series: 'seqd_raft_leader{job="leftover", instance="a"}', values: '1x11'}
      - {series: 'seqd_raft_commit_index{job="leftover", instance="a"}', values: '9000+45x11'}
      - {series: 'seqd_raft_leader{job="leftover", instance="b"}', values: '0x11 1x7 0x39'}
      - {series: 'seqd_raft_commit_index{job="leftover", instance="b"}', values: '9000+45x19 9860x39'}
    promql_expr_test:
      - expr: group by (job) (last_over_time(ALERTS{alertname="SeqdHistoryWentBack"}[15m]))
        eval_time: 14m45s

  - name: busy nodes are scraped at different moments while the leader changes twice
    interval: 5s
    input_series:
      - {series: 'seqd_raft_leader{job="seqd", instance="a"}', values: '1 _ _ 1 _ _ 1 _ _ 1 _ _ 0 _ _ 0 _ _ 0 _ _ 1'}
      - {series: 'seqd_raft_commit_index{job="seqd", instance="a"}', values: '100000 _ _ 107500 _ _ 115000 _ _ 122500 _ _ 130000 _ _ 137500 _ _ 145000 _ _ 152500'}
      - {series: 'seqd_raft_leader{job="seqd", instance="b"}', values: '_ _ 0 _ _ 0 _ _ 0 _ _ 1 _ _ 1 _ _ 1 _ _ 0'}
      - {series: 'seqd_raft_commit_index{job="seqd", instance="b"}', values: '_ _ 105000 _ _ 112500 _ _ 120000 _ _ 127500 _ _ 135000 _ _ 142500 _ _ 150000'}
    promql_expr_test:
      - expr: group by (job) (last_over_time(ALERTS{alertname="SeqdHistoryWentBack"}[2m]))
        eval_time: 2m

  - name: a frozen leader resumes after its successor has failed, and claims to lead in one scrape
    interval: 15s
    input_series:
      - {series: 'seqd_raft_leader{job="seqd", instance="a"}', values: '1x3 stale _x11 1 0x7'}
      - {series: 'seqd_raft_commit_index{job="seqd", instance="a"}', values: '9000+45x3 stale _x11 9140x8'}
      - {series: 'seqd_raft_leader{job="seqd", instance="b"}', values: '0x3 1x9 stale'}
      - {series: 'seqd_raft_commit_index{job="seqd", instance="b"}', values: '9000+45x13 stale'}
    promql_expr_test:
      - expr: group by (job) (last_over_time(ALERTS{alertname="SeqdHistoryWentBack"}[6m]))
        eval_time: 6m
        exp_samples:
          - {labels: '{job="seqd"}', value: 1}
      - expr: group by (job) (last_over_time(ALERTS{alertname="SeqdHistoryWentBack", alertstate="firing"}[6m]))
        eval_time: 6m

  - name: single scrapes of a former leader, minutes apart, do not add up
    interval: 15s
    input_series:
      - {series: 'seqd_raft_leader{job="seqd", instance="a"}', values: '1x59'}
      - {series: 'seqd_raft_commit_index{job="seqd", instance="a"}', values: '9000+45x11 8000 9585+45x11 8000 10170+45x11 8000 10755+45x20'}
    promql_expr_test:
      - expr: group by (job) (last_over_time(ALERTS{alertname="SeqdHistoryWentBack", alertstate="firing"}[15m]))
        eval_time: 14m45s

  - name: the alert fires without a pause if the new index overtakes the old one after 45 seconds
    interval: 15s
    input_series:
      - {series: 'seqd_raft_leader{job="seqd", instance="a"}', values: '1x25'}
      - {series: 'seqd_raft_commit_index{job="seqd", instance="a"}', values: '9000+45x11 8000+10x2 9800+45x10'}
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertname="SeqdHistoryWentBack", alertstate="pending"}[6m])
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="SeqdHistoryWentBack", alertstate="pending", job="seqd", severity="critical"}', value: 3}

  - name: with one scrape per minute, two scrapes must show the lower index
    interval: 1m
    input_series:
      - {series: 'seqd_raft_leader{job="once", instance="a"}', values: '1x8'}
      - {series: 'seqd_raft_commit_index{job="once", instance="a"}', values: '9000+180x3 9450+180x4'}
      - {series: 'seqd_raft_leader{job="twice", instance="a"}', values: '1x8'}
      - {series: 'seqd_raft_commit_index{job="twice", instance="a"}', values: '9000+180x3 9270+180x4'}
    promql_expr_test:
      - expr: group by (job) (ALERTS{alertname="SeqdHistoryWentBack", alertstate="firing"})
        eval_time: 8m
        exp_samples:
          - {labels: '{job="twice"}', value: 1}

  - name: clusters differ in their job or namespace, and only one starts empty
    interval: 15s
    input_series:
      - {series: 'seqd_raft_leader{job="seqd", namespace="shop", instance="a"}', values: '1x11 stale 0 1x9'}
      - {series: 'seqd_raft_commit_index{job="seqd", namespace="shop", instance="a"}', values: '9000+45x11 stale 0 21+45x9'}
      - {series: 'seqd_raft_leader{job="seqd", namespace="billing", instance="b"}', values: '1x23'}
      - {series: 'seqd_raft_commit_index{job="seqd", namespace="billing", instance="b"}', values: '900000+45x23'}
      - {series: 'seqd_raft_leader{job="seqd", namespace="test", instance="c"}', values: '1x23'}
      - {series: 'seqd_raft_commit_index{job="seqd", namespace="test", instance="c"}', values: '21+45x23'}
      - {series: 'seqd_raft_leader{job="other", namespace="shop", instance="d"}', values: '1x23'}
      - {series: 'seqd_raft_commit_index{job="other", namespace="shop", instance="d"}', values: '21+45x23'}
    alert_rule_test:
      - {eval_time: 3m50s, alertname: SeqdHistoryWentBack}
      - eval_time: 4m
        alertname: SeqdHistoryWentBack
        exp_alerts:
          - exp_labels: {severity: critical, job: seqd, namespace: shop}
            exp_annotations:
              summary: seqd in shop has restarted with older data, or with none
              description: Unless you have just restored the cluster, it may be repeating values. Follow the runbook, even if the alert has ended.
              runbook: docs/runbook.md#history-went-back

  - name: the alert lasts for an hour, and then ends
    interval: 30s
    input_series:
      # All volumes are lost, and the new pods have other addresses.
      - {series: 'seqd_raft_leader{job="empty", instance="a1"}', values: '1x5 stale'}
      - {series: 'seqd_raft_commit_index{job="empty", instance="a1"}', values: '900000+90x5 stale'}
      - {series: 'seqd_raft_leader{job="empty", instance="a2"}', values: '_x7 0 1x152'}
      - {series: 'seqd_raft_commit_index{job="empty", instance="a2"}', values: '_x7 0 21+90x152'}
      # A busy server is reverted, and overtakes its old index after a minute.
      - {series: 'seqd_raft_leader{job="reverted", instance="a"}', values: '1x5 stale 0 1x152'}
      - {series: 'seqd_raft_commit_index{job="reverted", instance="a"}', values: '900000+15000x5 stale 0 920000+15000x152'}
      # The new cluster is visible only briefly at first.
      - {series: 'seqd_raft_leader{job="flapping", instance="a"}', values: '1x5 stale 0 1 stale _x6 1x144'}
      - {series: 'seqd_raft_commit_index{job="flapping", instance="a"}', values: '900000+90x5 stale 0 21 stale _x6 30+90x144'}
      # A restored cluster loses its data again. A silence of 75 minutes would expire at 79m.
      - {series: 'seqd_raft_leader{job="twice", instance="a"}', values: '1x5 stale 0 1x31 stale 1x119'}
      - {series: 'seqd_raft_commit_index{job="twice", instance="a"}', values: '900000+90x5 stale 0 800000+90x31 stale 21+90x119'}
    promql_expr_test:
      - expr: group by (job) (ALERTS{alertname="SeqdHistoryWentBack", alertstate="firing"})
        eval_time: 9m
        exp_samples:
          - {labels: '{job="empty"}', value: 1}
          - {labels: '{job="reverted"}', value: 1}
          - {labels: '{job="flapping"}', value: 1}
          - {labels: '{job="twice"}', value: 1}
      - expr: group by (job) (ALERTS{alertname="SeqdHistoryWentBack", alertstate="firing"})
        eval_time: 63m
        exp_samples:
          - {labels: '{job="empty"}', value: 1}
          - {labels: '{job="reverted"}', value: 1}
          - {labels: '{job="flapping"}', value: 1}
          - {labels: '{job="twice"}', value: 1}
      - expr: group by (job) (ALERTS{alertname="SeqdHistoryWentBack", alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="twice"}', value: 1}
