{{- include "etcd-ts.completeValues" . -}}
apiVersion: v1
kind: Service
metadata:
  {{- include "etcd-ts.metadata" (list . (include "etcd-ts.name" .)) | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- include "etcd-ts.ipFamilies" . }}
  selector:
    {{- include "etcd-ts.selector" . | nindent 4 }}
  ports:
    - { name: client, port: 2379 }
---
# The names of the members. They must find each other before they are ready, since none is until there is a quorum.
apiVersion: v1
kind: Service
metadata:
  {{- include "etcd-ts.metadata" (list . (include "etcd-ts.headless" .)) | nindent 2 }}
    app.kubernetes.io/component: members
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  {{- include "etcd-ts.ipFamilies" . }}
  selector:
    {{- include "etcd-ts.selector" . | nindent 4 }}
  ports:
    - { name: client, port: 2379 }
    - { name: peer, port: 2380 }
    - { name: metrics, port: 2381 }
