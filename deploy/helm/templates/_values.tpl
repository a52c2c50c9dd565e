{{/*
Completes .Values in place, so that no template meets a null. Every template that reads values begins with this, because
Helm promises no order. It also supplies the values that a release of an earlier chart lacks under --reuse-values.
*/}}
{{- define "etcd-ts.completeValues" -}}
{{- $peerTls := get (get (.Values.tls | default dict) "peer" | default dict) "enabled" -}}
{{- include "etcd-ts.complete" (list .Values (.Files.Get "files/fallbacks.yaml" | fromYaml)) -}}
{{- /* Only here can an unset value be told from false. The chart cannot choose, because to Argo CD every sync is an install. */ -}}
{{- if and (or .Values.auth.enabled .Values.tls.client.enabled) (not (kindIs "bool" $peerTls)) -}}
{{- fail "a plain peer port bypasses auth.enabled and tls.client.enabled: set tls.peer.enabled=true for a new cluster, or tls.peer.enabled=false to keep the port plain, as a running cluster must, and restrict it with networkPolicy.enabled" -}}
{{- end -}}
{{- end -}}

{{/* Takes a map and its fallbacks. The function merge would also replace false and 0. */}}
{{- define "etcd-ts.complete" -}}
{{- $values := index . 0 -}}
{{- $fallbacks := index . 1 -}}
{{- range $key, $value := $values -}}
{{- if kindIs "invalid" $value -}}
{{- $_ := unset $values $key -}}
{{- else if and (kindIs "map" $value) (ne $key "global") -}}
{{- include "etcd-ts.complete" (list $value (get $fallbacks $key | default dict)) -}}
{{- end -}}
{{- end -}}
{{- range $key, $fallback := $fallbacks -}}
{{- if not (hasKey $values $key) }}{{ $_ := set $values $key $fallback }}{{ end -}}
{{- end -}}
{{- end -}}
