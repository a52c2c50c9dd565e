{{- include "etcd-ts.completeValues" . -}}
{{- if .Values.podDisruptionBudget.enabled -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "etcd-ts.metadata" (list . (include "etcd-ts.name" .)) | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "etcd-ts.selector" . | nindent 6 }}
{{- end }}
