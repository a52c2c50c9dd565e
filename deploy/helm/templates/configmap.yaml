{{- include "etcd-ts.completeValues" . -}}
{{- include "etcd-ts.validate" . -}}
# Members read the size while they run, so scaling restarts no pod.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "etcd-ts.metadata" (list . (include "etcd-ts.name" .)) | nindent 2 }}
data:
  cluster-size: {{ include "etcd-ts.size" . | quote }}
  peer-url: {{ get (include "etcd-ts.flags" . | fromYaml) "initial-advertise-peer-urls" | quote }}
  {{- /* For the rollback check. Where updateStrategy holds changes back, the pods may run any earlier template. */}}
  pod-template: {{ ternary (include "etcd-ts.podTemplate" . | sha256sum) "unknown" (eq (include "etcd-ts.partition" .) "0") | quote }}
