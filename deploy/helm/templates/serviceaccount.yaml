{{- include "etcd-ts.completeValues" . -}}
{{- if .Values.serviceAccount.create -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "etcd-ts.metadata" (list . (default (include "etcd-ts.name" .) .Values.serviceAccount.name)) | nindent 2 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
