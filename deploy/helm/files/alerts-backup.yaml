# The Prometheus rule for the continuous backup of --backup-url. It does not suit scheduled backups.
groups:
  - name: etcd-ts-backup
    rules:
      - alert: etcdBackupLagging
        # The lag starts at 0 on each new leader. The time of the last success does not.
        expr: >-
          max by (namespace, job) (etcd_ts_backup_lag_seconds{job!=""}) > 60
          or (time() - max by (namespace, job) (etcd_ts_backup_last_success_timestamp_seconds{job!=""}) > 300
          and max by (namespace, job) (etcd_ts_backup_last_success_timestamp_seconds{job!=""} + etcd_ts_backup_failures_total{job!=""}) > 0)
        for: 5m
        labels: { severity: critical }
        annotations: { summary: The continuous backup of etcd is more than a minute behind or cannot be restored. }
