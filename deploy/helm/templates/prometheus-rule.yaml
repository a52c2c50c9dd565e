{{- include "etcd-ts.completeValues" . -}}
{{- if .Values.metrics.prometheusRule.enabled -}}
{{- $selector := printf "namespace=%q,job=%q" .Release.Namespace (include "etcd-ts.name" .) -}}
{{- $rules := list -}}
{{- range compact (list "alerts" (ternary "alerts-backup" "" (not (empty .Values.backup.url)))) -}}
{{- $file := $.Files.Get (printf "files/%s.yaml" .) | replace `job!=""` $selector | fromYaml -}}
{{- $rules = concat $rules (first $file.groups).rules -}}
{{- end -}}
{{- /* The function absent takes no labels from a comparison. */ -}}
{{- range $rules -}}
{{- $_ := merge .labels (dict "namespace" $.Release.Namespace "job" (include "etcd-ts.name" $)) -}}
{{- end -}}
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
        {{- toYaml $rules | nindent 8 }}
{{- end }}
