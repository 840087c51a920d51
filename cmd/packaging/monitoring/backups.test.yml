# Checks SeqdBackupTooOld over four days.
# Run with: promtool test rules backups.test.yml
rule_files: [../../../examples/monitoring/seqd.rules.yml]
evaluation_interval: 1h
tests:
  - name: only clusters without a recent backup cause the alert
    interval: 1h
    input_series:
      # Backups are taken every day, on one node.
      - {series: 'seqd_last_backup_timestamp_seconds{job="daily", instance="a"}', values: '1x23 86400x23 172800x23 259200x24'}
      - {series: 'seqd_last_backup_timestamp_seconds{job="daily", instance="b"}', values: '0x96'}
      # That node is replaced after the third backup.
      - {series: 'seqd_last_backup_timestamp_seconds{job="replaced", instance="a"}', values: '1x23 86400x23 172800x5 0x42'}
      - {series: 'seqd_last_backup_timestamp_seconds{job="new", instance="a"}', values: '_x60 0x36'}
      - {series: 'seqd_last_backup_timestamp_seconds{job="deleted", instance="a"}', values: '1x60'}
      - {series: 'seqd_last_backup_timestamp_seconds{job="stopped", namespace="n", instance="a"}', values: '1x23 86400x72'}
      - {series: 'seqd_last_backup_timestamp_seconds{job="stopped", namespace="n", instance="b"}', values: '0x96'}
      - {series: 'seqd_last_backup_timestamp_seconds{job="never", instance="a"}', values: '_x24 0x72'}
    alert_rule_test:
      - {eval_time: 70h, alertname: SeqdBackupTooOld}
      - eval_time: 90h
        alertname: SeqdBackupTooOld
        exp_alerts:
          - exp_labels: {severity: warning, job: stopped, namespace: n}
            exp_annotations:
              summary: stopped in n has had no backup for two days
              description: No node has completed a backup. Check the job that runs seqd backup.
              runbook: docs/runbook.md#old-backup
          - exp_labels: {severity: warning, job: never}
            exp_annotations:
              summary: never has had no backup for two days
              description: No node has completed a backup. Check the job that runs seqd backup.
              runbook: docs/runbook.md#old-backup
