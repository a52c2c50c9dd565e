{{- include "etcd-ts.completeValues" . -}}
{{- $policy := .Values.networkPolicy -}}
{{- if $policy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "etcd-ts.metadata" (list . (include "etcd-ts.name" .)) | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "etcd-ts.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: 2379 }, { port: 2380 }, { port: 2381 }]
      from:
        - podSelector:
            matchLabels:
              {{- include "etcd-ts.selector" . | nindent 14 }}
    - ports: [{ port: 2381 }]
      from:
        - podSelector:
            matchLabels:
              app: {{ printf "%s-rollback" (include "etcd-ts.name" .) | quote }}
    - ports: [{ port: 2379 }]
      {{- if kindIs "slice" $policy.clientsFrom }}
      from: {{ toJson $policy.clientsFrom }}
      {{- end }}
    - ports: [{ port: 2381 }]
      {{- if kindIs "slice" $policy.metricsFrom }}
      from: {{ toJson $policy.metricsFrom }}
      {{- end }}
{{- end }}
