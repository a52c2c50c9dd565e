{{- include "etcd-ts.completeValues" . -}}
{{- if not (or .Values.tls.peer.enabled .Values.joinToken.existingSecret) }}
---
{{ include "etcd-ts.generatedSecret" (list . (include "etcd-ts.joinSecret" .) .Values.joinToken.key) }}
{{- end }}
{{- if and .Values.auth.enabled (not .Values.auth.existingSecret) }}
---
{{ include "etcd-ts.generatedSecret" (list . (include "etcd-ts.rootSecret" .) .Values.auth.key) }}
{{- end }}
