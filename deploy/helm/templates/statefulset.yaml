{{- include "etcd-ts.completeValues" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "etcd-ts.metadata" (list . (include "etcd-ts.name" .)) | nindent 2 }}
  annotations: { etcd-ts/pod-template: {{ include "etcd-ts.podTemplate" . | sha256sum | quote }} }
spec:
  serviceName: {{ include "etcd-ts.headless" . | quote }}
  replicas: {{ int .Values.replicas }}
  # No pod is ready before a quorum of them runs.
  podManagementPolicy: Parallel
  minReadySeconds: 5
  {{- /* Kubernetes refuses rollingUpdate beside OnDelete, and Helm can remove it only if the chart has set it. */}}
  updateStrategy:
    {{- $strategy := .Values.updateStrategy }}
    {{- if eq (get $strategy "type") "OnDelete" }}
    type: OnDelete
    rollingUpdate: null
    {{- else }}
    type: RollingUpdate
    rollingUpdate: { partition: {{ get $strategy.rollingUpdate "partition" | int }} }
    {{- end }}
  selector:
    matchLabels:
      {{- include "etcd-ts.selector" . | nindent 6 }}
  template:
    {{- include "etcd-ts.podTemplate" . | nindent 4 }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClassName }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: { requests: { storage: {{ .Values.persistence.size | quote }} } }
