{{/* Kubernetes limits a StatefulSet's name to 52 characters. */}}
{{- define "etcd-ts.name" -}}
{{- $release := ternary .Release.Name (printf "%s-etcd" .Release.Name) (contains "etcd" .Release.Name) -}}
{{- default $release .Values.fullnameOverride | replace "." "-" | trunc 52 | trimSuffix "-" -}}
{{- end -}}

{{- define "etcd-ts.headless" -}}
{{- default (printf "%s-members" (include "etcd-ts.name" .)) .Values.headlessServiceName -}}
{{- end -}}

{{- define "etcd-ts.peerDomain" -}}
{{- default (include "etcd-ts.headless" .) .Values.peerDomain -}}
{{- end -}}

{{- define "etcd-ts.size" -}}
{{- default .Values.replicas .Values.clusterSize | int -}}
{{- end -}}

{{- define "etcd-ts.selector" -}}
app: {{ include "etcd-ts.name" . | quote }}
{{- end -}}

{{- define "etcd-ts.labels" -}}
{{ include "etcd-ts.selector" . }}
app.kubernetes.io/name: etcd-ts
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{/* The name and the labels of an object. Takes the root and the object's name. */}}
{{- define "etcd-ts.metadata" -}}
name: {{ index . 1 | quote }}
labels:
  {{- include "etcd-ts.labels" (index . 0) | nindent 2 }}
{{- end -}}

{{- define "etcd-ts.serverSecret" -}}
{{- default (printf "%s-server-tls" (include "etcd-ts.name" .)) .Values.tls.client.secretName -}}
{{- end -}}

{{- define "etcd-ts.peerSecret" -}}
{{- default (printf "%s-peer-tls" (include "etcd-ts.name" .)) .Values.tls.peer.secretName -}}
{{- end -}}

{{- define "etcd-ts.peerCommonName" -}}
{{- default (ternary (printf "%s-peer" (include "etcd-ts.name" .)) "" .Values.tls.certManager.enabled) .Values.tls.peer.commonName -}}
{{- end -}}

{{- define "etcd-ts.joinSecret" -}}
{{- default (printf "%s-join" (include "etcd-ts.name" .)) .Values.joinToken.existingSecret -}}
{{- end -}}

{{- define "etcd-ts.rootSecret" -}}
{{- default (printf "%s-root" (include "etcd-ts.name" .)) .Values.auth.existingSecret -}}
{{- end -}}

{{- define "etcd-ts.ipFamilies" -}}
{{- with .Values.service.ipFamilyPolicy }}
  ipFamilyPolicy: {{ . }}
{{- end }}
{{- with .Values.service.ipFamilies }}
  ipFamilies: {{ toJson . }}
{{- end }}
{{- end -}}

{{/*
A Secret with a random value that upgrades keep. Takes the root, the name and the key. It outlives the release, as the
volumes do.
*/}}
{{- define "etcd-ts.generatedSecret" -}}
{{- $root := index . 0 -}}
{{- $existing := lookup "v1" "Secret" $root.Release.Namespace (index . 1) -}}
apiVersion: v1
kind: Secret
metadata:
  {{- include "etcd-ts.metadata" (list $root (index . 1)) | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  {{ index . 2 | quote }}: {{ dig "data" (index . 2) (randAlphaNum 32 | b64enc) $existing | quote }}
{{- end -}}
