{{- include "etcd-ts.completeValues" . -}}
{{- if .Values.metrics.serviceMonitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "etcd-ts.name" . | quote }}
  labels:
    {{- merge (dict) .Values.metrics.serviceMonitor.labels (include "etcd-ts.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  # The label job is the value of this label.
  jobLabel: app
  selector:
    matchLabels:
      {{- include "etcd-ts.selector" . | nindent 6 }}
      app.kubernetes.io/component: members
  endpoints:
    - { port: metrics, interval: {{ .Values.metrics.serviceMonitor.interval }} }
{{- end }}
