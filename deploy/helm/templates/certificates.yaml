{{- include "etcd-ts.completeValues" . -}}
{{- if .Values.tls.certManager.enabled }}
{{- $name := include "etcd-ts.name" . }}
{{- $manager := .Values.tls.certManager }}
{{- $issuer := $manager.issuerRef }}
{{- if not $issuer.name }}
{{- $issuer = dict "name" (printf "%s-ca" $name) "kind" "Issuer" "group" "cert-manager.io" }}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "etcd-ts.metadata" (list . (printf "%s-self-signed" $name)) | nindent 2 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "etcd-ts.metadata" (list . $issuer.name) | nindent 2 }}
spec:
  isCA: true
  commonName: {{ $issuer.name }}
  secretName: {{ $issuer.name }}
  duration: 87600h
  # With the same key, certificates from before and after a renewal trust each other.
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Never }
  issuerRef: { name: {{ $name }}-self-signed, kind: Issuer, group: cert-manager.io }
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "etcd-ts.metadata" (list . $issuer.name) | nindent 2 }}
spec:
  ca: { secretName: {{ $issuer.name }} }
{{- end }}
{{- $names := list }}
{{- range $host := list $name (printf "*.%s" (include "etcd-ts.headless" .)) }}
{{- $svc := printf "%s.%s.svc" $host $.Release.Namespace }}
{{- $names = concat $names (list $host (printf "%s.%s" $host $.Release.Namespace) $svc (printf "%s.%s" $svc $.Values.clusterDomain)) }}
{{- end }}
{{- $certificates := list }}
{{- if .Values.tls.client.enabled }}
{{- $all := concat $names (list "localhost") $manager.dnsNames }}
{{- $certificates = append $certificates (dict "name" (printf "%s-server" $name) "commonName" (printf "%s-server" $name) "secret" (include "etcd-ts.serverSecret" .) "dnsNames" $all) }}
{{- end }}
{{- if .Values.tls.peer.enabled }}
{{- $all := list (printf "*.%s" (include "etcd-ts.peerDomain" .)) }}
{{- $certificates = append $certificates (dict "name" (printf "%s-peer" $name) "commonName" (include "etcd-ts.peerCommonName" .) "secret" (include "etcd-ts.peerSecret" .) "dnsNames" $all) }}
{{- end }}
{{- range $certificates }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "etcd-ts.metadata" (list $ .name) | nindent 2 }}
spec:
  secretName: {{ quote .secret }}
  commonName: {{ quote .commonName }}
  dnsNames: {{ uniq .dnsNames | toJson }}
  usages: [digital signature, server auth, client auth]
  duration: {{ $manager.duration }}
  privateKey: { algorithm: ECDSA, size: 256 }
  issuerRef: {{ toJson $issuer }}
{{- end }}
{{- end }}
