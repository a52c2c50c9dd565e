{{- include "etcd-ts.validate" . -}}
# Members read the size while they run, so scaling restarts no pod.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "etcd-ts.metadata" (list . (include "etcd-ts.name" .)) | nindent 2 }}
data:
  cluster-size: {{ include "etcd-ts.size" . | quote }}
  peer-url: {{ get (include "etcd-ts.flags" . | fromYaml) "initial-advertise-peer-urls" | quote }}
  pod-template: {{ include "etcd-ts.podTemplate" . | sha256sum | quote }}
