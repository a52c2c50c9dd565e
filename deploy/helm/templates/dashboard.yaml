{{- include "etcd-ts.completeValues" . -}}
{{- if .Values.metrics.dashboard.enabled -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ printf "%s-dashboard" (include "etcd-ts.name" .) | quote }}
  labels:
    {{- merge (dict) .Values.metrics.dashboard.labels (dict "grafana_dashboard" "1") (include "etcd-ts.labels" . | fromYaml) | toYaml | nindent 4 }}
data:
  etcd-ts.json: {{ .Files.Get "files/dashboard.json" | fromJson | toJson | quote }}
{{- end }}
