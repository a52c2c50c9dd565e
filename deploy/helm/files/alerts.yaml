# Prometheus rules for etcd-ts; see docs/operations/monitoring.md. They take each job for one cluster.
# The Helm chart replaces the selector job!="" with that of its release, so every metric must have it.
groups:
  - name: etcd-ts
    rules:
      - alert: etcdNoQuorum
        # A cluster whose members are all down has no metrics, so the rule also looks at the jobs that had some.
        expr: >-
          (count by (namespace, job) (up{job!=""})
          and max by (namespace, job) (max_over_time(etcd_server_is_leader{job!=""}[1d]))
          unless max by (namespace, job) (etcd_server_is_leader{job!=""} == 1))
          or absent(etcd_server_is_leader{job!=""} == 1)
        for: 1m
        labels: { severity: critical }
        annotations: { summary: The etcd cluster has no leader. Run etcdctl doctor. }
      - alert: etcdMembersMissing
        # With --join, the voters are compared with --cluster-size. Without it, all members are compared with the member list.
        expr: >-
          count by (namespace, job) (etcd_server_has_leader{job!=""} == 1 unless etcd_server_is_learner{job!=""} == 1)
          < max by (namespace, job) (etcd_ts_auto_membership_cluster_size{job!=""})
          or (count by (namespace, job) (etcd_server_has_leader{job!=""} == 1)
          < max by (namespace, job) (count without (Remote) (etcd_network_known_peers{job!=""} == 1))
          unless max by (namespace, job) (etcd_ts_auto_membership_cluster_size{job!=""}) > 0)
        for: 10m
        labels: { severity: warning }
        annotations: { summary: An etcd member is missing or follows no leader. Run etcdctl doctor. }
      - alert: etcdMemberMakesNoProgress
        # It has proposals or is behind, and applies nothing. Or its keys change, and it commits nothing to its database.
        expr: >-
          (changes(etcd_server_proposals_applied_total{job!=""}[2m]) == 0
          and (etcd_server_proposals_pending{job!=""} > 0
          or etcd_server_proposals_applied_total{job!=""} < on (namespace, job) group_left ()
          max by (namespace, job) (etcd_server_proposals_committed_total{job!=""} offset 1m)))
          or (changes(etcd_disk_backend_commit_duration_seconds_count{job!=""}[2m]) == 0
          and changes(etcd_debugging_mvcc_current_revision{job!=""}[2m]) > 0)
        for: 1m
        labels: { severity: critical }
        annotations: { summary: An etcd member runs but makes no progress. Run etcdctl doctor. }
      - alert: etcdMemberOverloaded
        expr: rate(etcd_ts_overload_refusals_total{job!=""}[2m]) > 0
        for: 3m
        labels: { severity: warning }
        annotations: { summary: An etcd member is overloaded and refuses calls. Run etcdctl top. }
      - alert: etcdFrequentLeaderChanges
        expr: max by (namespace, job) (increase(etcd_server_leader_changes_seen_total{job!=""}[15m])) > 5
        for: 5m
        labels: { severity: warning }
        annotations: { summary: The etcd leader changes often. Check the disks and CPUs of the members. }
      - alert: etcdAlarm
        expr: max by (namespace, job, alarm_type) (etcd_debugging_server_alarms{job!=""}) > 0
        for: 1m
        labels: { severity: critical }
        annotations: { summary: An etcd alarm is on and writes are refused. }
      - alert: etcdMemberQuarantined
        expr: etcd_ts_quarantined{job!=""} == 1
        for: 15m
        labels: { severity: critical }
        annotations: { summary: An etcd member has damaged data and has not repaired itself. }
      - alert: etcdMemberNeedsRepair
        expr: etcd_ts_repair_blocked{job!=""} == 1
        labels: { severity: critical }
        annotations: { summary: An etcd member has damaged data and cannot repair itself. Run etcdctl doctor. }
      - alert: etcdDataDisputed
        expr: etcd_ts_data_disputed{job!=""} == 1
        labels: { severity: critical }
        annotations: { summary: The data of the etcd members differ and no version has a majority. Run etcdctl doctor. }
      - alert: etcdMemberWasRepaired
        expr: etcd_ts_repairs_total{job!=""} > 0 unless etcd_ts_repairs_total{job!=""} == etcd_ts_repairs_total{job!=""} offset 1h
        labels: { severity: warning }
        annotations: { summary: An etcd member has replaced its damaged data in the last hour. Check its disk. }
      - alert: etcdAuditLogDropsLines
        expr: increase(etcd_ts_audit_lines_dropped_total{job!=""}[1h]) > 0
        labels: { severity: warning }
        annotations: { summary: An etcd member could not write lines of its audit log in the last hour. Check that output. }
      - alert: etcdNearQuota
        # Go etcd reports no resources.
        expr: >-
          etcd_mvcc_db_total_size_in_use_in_bytes{job!=""} / (etcd_server_quota_backend_bytes{job!=""} > 0) > 0.8
          or max without (resource) (etcd_ts_resource_state{job!="",resource="storage-quota"}) >= 1
        for: 10m
        labels: { severity: warning }
        annotations: { summary: An etcd database uses over 80% of its quota. }
      - alert: etcdNearMemoryQuota
        expr: etcd_ts_memory_quota_used_bytes{job!=""} / (etcd_ts_memory_quota_bytes{job!=""} > 0) > 0.8
        for: 10m
        labels: { severity: warning }
        annotations: { summary: The keys and leases of an etcd member use over 80% of its memory quota. }
      - alert: etcdResourceLow
        # The quotas have rules of their own.
        expr: etcd_ts_resource_state{job!="",resource!~".*-quota"} >= 1
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "An etcd member is running out of {{ $labels.resource }}. Run etcdctl doctor." }
      - alert: etcdResourceExhausted
        expr: etcd_ts_resource_state{job!="",resource!~".*-quota"} == 2
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "An etcd member has run out of {{ $labels.resource }}. Run etcdctl doctor." }
      - alert: etcdSlowDisk
        expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{job!=""}[5m])) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations: { summary: More than 1% of the WAL fsyncs of an etcd member take over 100 ms. }
