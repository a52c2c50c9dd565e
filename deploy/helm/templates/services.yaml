apiVersion: v1
kind: Service
metadata:
  {{- include "etcd.metadata" (list . (include "etcd.name" .)) | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- include "etcd.ipFamilies" . }}
  selector:
    {{- include "etcd.selector" . | nindent 4 }}
  ports:
    - { name: client, port: 2379 }
---
# The names of the members. They must find each other before they are ready, since none is until there is a quorum.
apiVersion: v1
kind: Service
metadata:
  {{- include "etcd.metadata" (list . (include "etcd.headless" .)) | nindent 2 }}
    app.kubernetes.io/component: members
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  {{- include "etcd.ipFamilies" . }}
  selector:
    {{- include "etcd.selector" . | nindent 4 }}
  ports:
    - { name: client, port: 2379 }
    - { name: peer, port: 2380 }
    - { name: metrics, port: 2381 }
