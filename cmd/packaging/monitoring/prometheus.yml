# The part of Prometheus' configuration that is for seqd. Each node runs with --admin-listen, which needs
# --admin-remote if Prometheus runs elsewhere.
rule_files: [seqd.rules.yml]
scrape_configs:
  - job_name: seqd # one for each cluster
    scrape_interval: 15s
    static_configs:
      - targets: ["db1.example.org:9433", "db2.example.org:9433", "db3.example.org:9433"]
