{{- if not (or .Values.tls.peer.enabled .Values.joinToken.existingSecret) }}
---
{{ include "etcd.generatedSecret" (list . (include "etcd.joinSecret" .) .Values.joinToken.key) }}
{{- end }}
{{- if and .Values.auth.enabled (not .Values.auth.existingSecret) }}
---
{{ include "etcd.generatedSecret" (list . (include "etcd.rootSecret" .) .Values.auth.key) }}
{{- end }}
