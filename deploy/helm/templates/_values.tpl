{{/*
Completes .Values in place, so that no template meets a null. Every template that reads values begins with this, because
Helm promises no order. It also supplies the values that a release of an earlier chart lacks under --reuse-values.
*/}}
{{- define "etcd-ts.completeValues" -}}
{{- include "etcd-ts.complete" (list .Values (.Files.Get "files/fallbacks.yaml" | fromYaml)) -}}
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
