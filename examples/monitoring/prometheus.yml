# Prometheus configuration for seqd. Start each node with --admin-listen, and add --admin-remote if
# Prometheus runs on another machine.
global:
  evaluation_interval: 10s # The default of one minute delays alerts.
rule_files: [seqd.rules.yml]
scrape_configs:
  - job_name: seqd # Use one job per cluster.
    scrape_interval: 15s
    static_configs:
      - targets: ["db1.example.org:9433", "db2.example.org:9433", "db3.example.org:9433"]
  - job_name: seqd-check # node_exporter, where "seqd advance --check" runs. Omit this job if you scrape it already.
    static_configs:
      - targets: ["db1.example.org:9100"]
