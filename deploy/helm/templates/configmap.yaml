{{- include "etcd.validate" . -}}
# Members read the size while they run, so scaling restarts no pod.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "etcd.metadata" (list . (include "etcd.name" .)) | nindent 2 }}
data:
  cluster-size: {{ include "etcd.size" . | quote }}
  peer-url: {{ get (include "etcd.flags" . | fromYaml) "initial-advertise-peer-urls" | quote }}
