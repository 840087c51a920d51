# Checks that SeqdTwoClusters fires when two clusters share a job and a namespace, and not for events that look similar.
# Run with: promtool test rules clusters.test.yml
#
# A failed scrape makes a series stale. A series that just ends stays visible for five minutes, as when a node
# disappears while Prometheus restarts. seqd_info is omitted while a node is a follower.
rule_files: [../../../examples/monitoring/seqd.rules.yml]
evaluation_interval: 10s
tests:
  - name: empty pods create a cluster beside a recovered node, and are stopped after seven minutes
    interval: 15s
    input_series:
      - {series: 'seqd_raft_leader{job="seqd", namespace="shop", instance="seqd-3"}', values: '1x39'}
      - {series: 'seqd_raft_term{job="seqd", namespace="shop", instance="seqd-3"}', values: '5x39'}
      - {series: 'seqd_info{job="seqd", namespace="shop", instance="seqd-3", leader="seqd-3"}', values: '1x39'}
      - {series: 'process_start_time_seconds{job="seqd", namespace="shop", instance="seqd-3"}', values: '100x39'}
      - {series: 'seqd_raft_leader{job="seqd", namespace="shop", instance="seqd-0"}', values: '_x4 1x27 stale'}
      - {series: 'seqd_raft_term{job="seqd", namespace="shop", instance="seqd-0"}', values: '_x4 2x27 stale'}
      - {series: 'seqd_info{job="seqd", namespace="shop", instance="seqd-0", leader="seqd-0"}', values: '_x4 1x27 stale'}
      - {series: 'process_start_time_seconds{job="seqd", namespace="shop", instance="seqd-0"}', values: '_x4 160x27 stale'}
    alert_rule_test:
      - {eval_time: 3m50s, alertname: SeqdTwoClusters}
      - eval_time: 4m
        alertname: SeqdTwoClusters
        exp_alerts:
          - exp_labels: {severity: critical, job: seqd, namespace: shop}
            exp_annotations:
              summary: seqd in shop has 2 clusters, each with its own leader
              description: The clusters can return the same values, even if each reports that it is healthy.
              runbook: docs/runbook.md#two-clusters
      - {eval_time: 8m, alertname: SeqdTwoClusters}

  - name: the alert fires without a pause if nodes are scraped once a minute
    interval: 1m
    input_series:
      # Two servers start at the same moment.
      - {series: 'seqd_raft_leader{job="together", instance="a"}', values: '1x9'}
      - {series: 'seqd_raft_term{job="together", instance="a"}', values: '2x9'}
      - {series: 'seqd_info{job="together", instance="a", leader="a"}', values: '1x9'}
      - {series: 'process_start_time_seconds{job="together", instance="a"}', values: '100x9'}
      - {series: 'seqd_raft_leader{job="together", instance="b"}', values: '1x9'}
      - {series: 'seqd_raft_term{job="together", instance="b"}', values: '2x9'}
      - {series: 'seqd_info{job="together", instance="b", leader="b"}', values: '1x9'}
      - {series: 'process_start_time_seconds{job="together", instance="b"}', values: '100x9'}
      # The targets have their own label "version".
      - {series: 'seqd_raft_leader{job="labeled", instance="a", version="v1"}', values: '1x9'}
      - {series: 'seqd_raft_term{job="labeled", instance="a", version="v1"}', values: '2x9'}
      - {series: 'seqd_info{job="labeled", instance="a", version="v1", exported_version="1.1.0", leader="a"}', values: '1x9'}
      - {series: 'process_start_time_seconds{job="labeled", instance="a", version="v1"}', values: '100x9'}
      - {series: 'seqd_raft_leader{job="labeled", instance="b", version="v1"}', values: '1x9'}
      - {series: 'seqd_raft_term{job="labeled", instance="b", version="v1"}', values: '2x9'}
      - {series: 'seqd_info{job="labeled", instance="b", version="v1", exported_version="1.1.0", leader="b"}', values: '1x9'}
      - {series: 'process_start_time_seconds{job="labeled", instance="b", version="v1"}', values: '160x9'}
      # A clone has the name and the term of its original.
      - {series: 'seqd_raft_leader{job="clone", instance="a"}', values: '1x9'}
      - {series: 'seqd_raft_term{job="clone", instance="a"}', values: '2x9'}
      - {series: 'seqd_info{job="clone", instance="a", leader="a"}', values: '1x9'}
      - {series: 'process_start_time_seconds{job="clone", instance="a"}', values: '100x9'}
      - {series: 'seqd_raft_leader{job="clone", instance="copy"}', values: '1x9'}
      - {series: 'seqd_raft_term{job="clone", instance="copy"}', values: '2x9'}
      - {series: 'seqd_info{job="clone", instance="copy", leader="a"}', values: '1x9'}
      - {series: 'process_start_time_seconds{job="clone", instance="copy"}', values: '160x9'}
    promql_expr_test:
      - expr: sum by (job) (count_over_time(ALERTS{alertname="SeqdTwoClusters", alertstate="firing"}[10m]))
        eval_time: 9m
        exp_samples:
          - {labels: '{job="together"}', value: 37}
          - {labels: '{job="labeled"}', value: 37}
          - {labels: '{job="clone"}', value: 37}

  - name: failovers, partitions and restores do not even make the alert pending
    interval: 15s
    input_series:
      # The leader crashes, and its last sample stays visible.
      - {series: 'seqd_raft_leader{job="leftover", instance="a"}', values: '1x11'}
      - {series: 'seqd_raft_term{job="leftover", instance="a"}', values: '2x11'}
      - {series: 'seqd_info{job="leftover", instance="a", leader="a"}', values: '1x11'}
      - {series: 'process_start_time_seconds{job="leftover", instance="a"}', values: '100x11'}
      - {series: 'seqd_raft_leader{job="leftover", instance="b"}', values: '0x11 1x27'}
      - {series: 'seqd_raft_term{job="leftover", instance="b"}', values: '2x11 3x27'}
      - {series: 'seqd_info{job="leftover", instance="b", leader="b"}', values: '_x12 1x27'}
      - {series: 'process_start_time_seconds{job="leftover", instance="b"}', values: '101x39'}
      # A partition isolates the leader, which steps down one scrape after the others have elected a new one.
      - {series: 'seqd_raft_leader{job="partition", instance="a"}', values: '1x12 0x26'}
      - {series: 'seqd_raft_term{job="partition", instance="a"}', values: '2x39'}
      - {series: 'seqd_info{job="partition", instance="a", leader="a"}', values: '1x12 stale'}
      - {series: 'process_start_time_seconds{job="partition", instance="a"}', values: '100x39'}
      - {series: 'seqd_raft_leader{job="partition", instance="b"}', values: '0x11 1x27'}
      - {series: 'seqd_raft_term{job="partition", instance="b"}', values: '2x11 3x27'}
      - {series: 'seqd_info{job="partition", instance="b", leader="b"}', values: '_x12 1x27'}
      - {series: 'process_start_time_seconds{job="partition", instance="b"}', values: '101x39'}
      # The cluster is lost, and its last sample stays visible. A backup is restored at once, and has the same term.
      - {series: 'seqd_raft_leader{job="restore", instance="a"}', values: '1x11'}
      - {series: 'seqd_raft_term{job="restore", instance="a"}', values: '2x11'}
      - {series: 'seqd_info{job="restore", instance="a", leader="a"}', values: '1x11'}
      - {series: 'process_start_time_seconds{job="restore", instance="a"}', values: '100x11'}
      - {series: 'seqd_raft_leader{job="restore", instance="new"}', values: '_x12 1x27'}
      - {series: 'seqd_raft_term{job="restore", instance="new"}', values: '_x12 2x27'}
      - {series: 'seqd_info{job="restore", instance="new", leader="new"}', values: '_x12 1x27'}
      - {series: 'process_start_time_seconds{job="restore", instance="new"}', values: '_x12 280x27'}
    promql_expr_test:
      - expr: group by (job) (last_over_time(ALERTS{alertname="SeqdTwoClusters"}[9m45s]))
        eval_time: 9m45s

  - name: neither do failovers if nodes are scraped once a minute
    interval: 1m
    input_series:
      # Two leaders in a row disappear, and their last samples stay visible.
      - {series: 'seqd_raft_leader{job="rolling", instance="a"}', values: '1x3'}
      - {series: 'seqd_raft_term{job="rolling", instance="a"}', values: '2x3'}
      - {series: 'seqd_info{job="rolling", instance="a", leader="a"}', values: '1x3'}
      - {series: 'process_start_time_seconds{job="rolling", instance="a"}', values: '100x3'}
      - {series: 'seqd_raft_leader{job="rolling", instance="b"}', values: '0x2 1 1'}
      - {series: 'seqd_raft_term{job="rolling", instance="b"}', values: '2x2 3 3'}
      - {series: 'seqd_info{job="rolling", instance="b", leader="b"}', values: '_x3 1 1'}
      - {series: 'process_start_time_seconds{job="rolling", instance="b"}', values: '101x4'}
      - {series: 'seqd_raft_leader{job="rolling", instance="c"}', values: '0x3 1x5'}
      - {series: 'seqd_raft_term{job="rolling", instance="c"}', values: '2x2 3 4x5'}
      - {series: 'seqd_info{job="rolling", instance="c", leader="c"}', values: '_x4 1x5'}
      - {series: 'process_start_time_seconds{job="rolling", instance="c"}', values: '102x9'}
      # The leader changes so often that each scrape finds its node leading.
      - {series: 'seqd_raft_leader{job="flapping", instance="a"}', values: '1x9'}
      - {series: 'seqd_raft_term{job="flapping", instance="a"}', values: '2+2x9'}
      - {series: 'seqd_info{job="flapping", instance="a", leader="a"}', values: '1x9'}
      - {series: 'process_start_time_seconds{job="flapping", instance="a"}', values: '100x9'}
      - {series: 'seqd_raft_leader{job="flapping", instance="b"}', values: '1x9'}
      - {series: 'seqd_raft_term{job="flapping", instance="b"}', values: '3+2x9'}
      - {series: 'seqd_info{job="flapping", instance="b", leader="b"}', values: '1x9'}
      - {series: 'process_start_time_seconds{job="flapping", instance="b"}', values: '101x9'}
    promql_expr_test:
      - expr: group by (job) (last_over_time(ALERTS{alertname="SeqdTwoClusters"}[9m]))
        eval_time: 9m

  - name: a frozen leader resumes after two minutes, and claims to lead in one scrape
    interval: 1m
    input_series:
      - {series: 'seqd_raft_leader{job="seqd", instance="a"}', values: '1x3 stale 1 0x3'}
      - {series: 'seqd_raft_term{job="seqd", instance="a"}', values: '2x3 stale 2 3x3'}
      - {series: 'seqd_info{job="seqd", instance="a", leader="a"}', values: '1x3 stale 1 stale'}
      - {series: 'process_start_time_seconds{job="seqd", instance="a"}', values: '100x3 stale 100x4'}
      - {series: 'seqd_raft_leader{job="seqd", instance="b"}', values: '0x2 1x6'}
      - {series: 'seqd_raft_term{job="seqd", instance="b"}', values: '2x2 3x6'}
      - {series: 'seqd_info{job="seqd", instance="b", leader="b"}', values: '_x3 1x6'}
      - {series: 'process_start_time_seconds{job="seqd", instance="b"}', values: '101x9'}
    promql_expr_test:
      - expr: group by (alertstate) (last_over_time(ALERTS{alertname="SeqdTwoClusters"}[9m]))
        eval_time: 9m
        exp_samples:
          - {labels: '{alertstate="pending"}', value: 1}

  - name: clusters differ in their job or namespace
    interval: 1m
    input_series:
      - {series: 'seqd_raft_leader{job="seqd", namespace="shop", instance="a"}', values: '1x5'}
      - {series: 'seqd_raft_term{job="seqd", namespace="shop", instance="a"}', values: '2x5'}
      - {series: 'seqd_info{job="seqd", namespace="shop", instance="a", leader="a"}', values: '1x5'}
      - {series: 'process_start_time_seconds{job="seqd", namespace="shop", instance="a"}', values: '100x5'}
      - {series: 'seqd_raft_leader{job="seqd", namespace="billing", instance="b"}', values: '1x5'}
      - {series: 'seqd_raft_term{job="seqd", namespace="billing", instance="b"}', values: '2x5'}
      - {series: 'seqd_info{job="seqd", namespace="billing", instance="b", leader="b"}', values: '1x5'}
      - {series: 'process_start_time_seconds{job="seqd", namespace="billing", instance="b"}', values: '101x5'}
      - {series: 'seqd_raft_leader{job="other", namespace="shop", instance="c"}', values: '1x5'}
      - {series: 'seqd_raft_term{job="other", namespace="shop", instance="c"}', values: '2x5'}
      - {series: 'seqd_info{job="other", namespace="shop", instance="c", leader="c"}', values: '1x5'}
      - {series: 'process_start_time_seconds{job="other", namespace="shop", instance="c"}', values: '102x5'}
    promql_expr_test:
      - expr: group by (job) (last_over_time(ALERTS{alertname="SeqdTwoClusters"}[5m]))
        eval_time: 5m

  - name: one leader is scraped twice
    interval: 1m
    input_series:
      # Two services select the same pod.
      - {series: 'seqd_raft_leader{job="services", service="seqd", instance="a"}', values: '1x5'}
      - {series: 'seqd_raft_term{job="services", service="seqd", instance="a"}', values: '2x5'}
      - {series: 'seqd_info{job="services", service="seqd", instance="a", leader="a"}', values: '1x5'}
      - {series: 'process_start_time_seconds{job="services", service="seqd", instance="a"}', values: '100x5'}
      - {series: 'seqd_raft_leader{job="services", service="seqd-nodes", instance="a"}', values: '1x5'}
      - {series: 'seqd_raft_term{job="services", service="seqd-nodes", instance="a"}', values: '2x5'}
      - {series: 'seqd_info{job="services", service="seqd-nodes", instance="a", leader="a"}', values: '1x5'}
      - {series: 'process_start_time_seconds{job="services", service="seqd-nodes", instance="a"}', values: '100x5'}
      # Two Prometheus servers write to one store, and know the node by different addresses.
      - {series: 'seqd_raft_leader{job="replicas", replica="1", instance="a1"}', values: '1x5'}
      - {series: 'seqd_raft_term{job="replicas", replica="1", instance="a1"}', values: '2x5'}
      - {series: 'seqd_info{job="replicas", replica="1", instance="a1", leader="a"}', values: '1x5'}
      - {series: 'process_start_time_seconds{job="replicas", replica="1", instance="a1"}', values: '100x5'}
      - {series: 'seqd_raft_leader{job="replicas", replica="2", instance="a2"}', values: '1x5'}
      - {series: 'seqd_raft_term{job="replicas", replica="2", instance="a2"}', values: '2x5'}
      - {series: 'seqd_info{job="replicas", replica="2", instance="a2", leader="a"}', values: '1x5'}
      - {series: 'process_start_time_seconds{job="replicas", replica="2", instance="a2"}', values: '100x5'}
    promql_expr_test:
      - expr: group by (job) (last_over_time(ALERTS{alertname="SeqdTwoClusters"}[5m]))
        eval_time: 5m
