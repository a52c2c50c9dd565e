{{- include "etcd-ts.completeValues" . -}}
{{- if .Values.metrics.prometheusRule.enabled -}}
{{- $of := printf "{namespace=%q,job=%q}" .Release.Namespace (include "etcd-ts.name" .) -}}
{{- /* The quotas have rules of their own. */ -}}
{{- $ofResources := printf "{namespace=%q,job=%q,resource!~%q}" .Release.Namespace (include "etcd-ts.name" .) ".*-quota" -}}
{{- $size := include "etcd-ts.size" . -}}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "etcd-ts.name" . | quote }}
  labels:
    {{- merge (dict) .Values.metrics.prometheusRule.labels (include "etcd-ts.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  groups:
    - name: {{ include "etcd-ts.name" . | quote }}
      rules:
        - alert: etcdNoQuorum
          expr: absent(etcd_server_is_leader{{ $of }} == 1)
          for: 1m
          labels: { severity: critical, namespace: {{ quote .Release.Namespace }}, job: {{ include "etcd-ts.name" . | quote }} }
          annotations: { summary: The etcd cluster has no leader. Run etcdctl doctor. }
        - alert: etcdMembersMissing
          expr: count by (namespace, job) (etcd_server_has_leader{{ $of }} == 1 unless etcd_server_is_learner{{ $of }} == 1) < {{ $size }}
          for: 10m
          labels: { severity: warning }
          annotations: { summary: Fewer than {{ $size }} etcd members vote and follow a leader. }
        - alert: etcdMemberMakesNoProgress
          # It has proposals or is behind, and applies nothing. Or its keys change, and it commits nothing to its database.
          expr: >-
            (changes(etcd_server_proposals_applied_total{{ $of }}[2m]) == 0
            and (etcd_server_proposals_pending{{ $of }} > 0
            or etcd_server_proposals_applied_total{{ $of }} < on (namespace, job) group_left ()
            max by (namespace, job) (etcd_server_proposals_committed_total{{ $of }} offset 1m)))
            or (changes(etcd_disk_backend_commit_duration_seconds_count{{ $of }}[2m]) == 0
            and changes(etcd_debugging_mvcc_current_revision{{ $of }}[2m]) > 0)
          for: 1m
          labels: { severity: critical }
          annotations: { summary: An etcd member runs but makes no progress. Run etcdctl doctor. }
        - alert: etcdMemberOverloaded
          expr: rate(etcd_ts_overload_refusals_total{{ $of }}[2m]) > 0
          for: 3m
          labels: { severity: warning }
          annotations: { summary: An etcd member is overloaded and refuses calls. Run etcdctl top. }
        - alert: etcdFrequentLeaderChanges
          expr: max by (namespace, job) (increase(etcd_server_leader_changes_seen_total{{ $of }}[15m])) > 5
          for: 5m
          labels: { severity: warning }
          annotations: { summary: The etcd leader changes often. Check the disks and CPUs of the members. }
        - alert: etcdAlarm
          expr: max by (namespace, job, alarm_type) (etcd_debugging_server_alarms{{ $of }}) > 0
          for: 1m
          labels: { severity: critical }
          annotations: { summary: An etcd alarm is on and writes are refused. }
        - alert: etcdMemberQuarantined
          expr: etcd_ts_quarantined{{ $of }} == 1
          for: 15m
          labels: { severity: critical }
          annotations: { summary: An etcd member has damaged data and has not repaired itself. }
        - alert: etcdNearQuota
          expr: etcd_mvcc_db_total_size_in_use_in_bytes{{ $of }} / etcd_server_quota_backend_bytes{{ $of }} > 0.8
          for: 10m
          labels: { severity: warning }
          annotations: { summary: An etcd database uses over 80% of its quota. }
        - alert: etcdNearMemoryQuota
          expr: etcd_ts_memory_quota_used_bytes{{ $of }} / etcd_ts_memory_quota_bytes{{ $of }} > 0.8
          for: 10m
          labels: { severity: warning }
          annotations: { summary: The keys and leases of an etcd member use over 80% of its memory quota. }
        - alert: etcdResourceLow
          expr: etcd_ts_resource_state{{ $ofResources }} >= 1
          for: 5m
          labels: { severity: warning }
          annotations: { summary: "An etcd member is running out of {{ `{{ $labels.resource }}` }}. Run etcdctl doctor." }
        - alert: etcdResourceExhausted
          expr: etcd_ts_resource_state{{ $ofResources }} == 2
          for: 1m
          labels: { severity: critical }
          annotations: { summary: "An etcd member has run out of {{ `{{ $labels.resource }}` }}. Run etcdctl doctor." }
        - alert: etcdSlowDisk
          expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{{ $of }}[5m])) > 0.1
          for: 10m
          labels: { severity: warning }
          annotations: { summary: More than 1% of the WAL fsyncs of an etcd member take over 100 ms. }
        {{- if .Values.backup.url }}
        - alert: etcdBackupLagging
          # The lag starts at 0 on each new leader. The time of the last success does not.
          expr: >-
            max by (namespace, job) (etcd_ts_backup_lag_seconds{{ $of }}) > 60
            or time() - max by (namespace, job) (etcd_ts_backup_last_success_timestamp_seconds{{ $of }}) > 300
          for: 5m
          labels: { severity: critical }
          annotations: { summary: The continuous backup of etcd is more than a minute behind or cannot be restored. }
        {{- end }}
{{- end }}
