{{/* The flags that the chart sets, by name. $(NAME) is a variable that the kubelet expands. */}}
{{- define "etcd-ts.flags" -}}
{{- $tls := .Values.tls -}}
{{- $client := ternary "https" "http" $tls.client.enabled -}}
{{- $peer := ternary "https" "http" $tls.peer.enabled -}}
data-dir: /var/lib/etcd/data
listen-client-urls: {{ $client }}://0.0.0.0:2379
listen-peer-urls: {{ $peer }}://0.0.0.0:2380
listen-metrics-urls: http://0.0.0.0:2381
advertise-client-urls: {{ include "etcd-ts.clientUrl" . }}
initial-advertise-peer-urls: {{ $peer }}://$(ETCD_NAME).{{ include "etcd-ts.peerDomain" . }}:2380
join: {{ include "etcd-ts.peerDomain" . | quote }}
{{- if not (has "initial-cluster-token" (include "etcd-ts.ownFlags" . | fromJsonArray)) }}
{{- /* This names the cluster. The value of join would not do, because it can be the same in two namespaces. */}}
initial-cluster-token: {{ include "etcd-ts.name" . }}.$(POD_NAMESPACE)
{{- end }}
cluster-size-file: /etc/etcd/size/cluster-size
auto-maintenance: {{ .Values.autoMaintenance }}
{{- if $tls.client.enabled }}
cert-file: /etc/etcd/server/tls.crt
key-file: /etc/etcd/server/tls.key
{{- if $tls.client.requireCertificate }}
trusted-ca-file: /etc/etcd/server/ca.crt
client-cert-auth: true
{{- end }}
{{- end }}
{{- if $tls.peer.enabled }}
peer-cert-file: /etc/etcd/peer/tls.crt
peer-key-file: /etc/etcd/peer/tls.key
peer-trusted-ca-file: /etc/etcd/peer/ca.crt
peer-client-cert-auth: true
{{- with include "etcd-ts.peerCommonName" . }}
peer-cert-allowed-cn: {{ quote . }}
peer-skip-client-san-verification: true
{{- else }}
{{- include "etcd-ts.peersByName" . }}
{{- end }}
{{- else }}
join-token-file: /etc/etcd/join/{{ .Values.joinToken.key }}
{{- end }}
{{- if .Values.auth.enabled }}
initial-root-password-file: /etc/etcd/root/{{ .Values.auth.key }}
{{- end }}
{{- with .Values.backup }}
{{- if .url }}
backup-url: {{ quote .url }}
backup-retention: {{ quote .retention }}
{{- with .abandonHistories }}
abandon-history: {{ join "," . | quote }}
{{- end }}
{{- with .recipients }}
backup-recipient: {{ join "," . | quote }}
{{- end }}
{{- end }}
{{- end }}
{{- if .Values.restore.enabled }}
restore-from: {{ default .Values.backup.url .Values.restore.url | required "restore.enabled needs restore.url or backup.url" | quote }}
{{- with .Values.restore.history }}
restore-history: {{ quote . }}
{{- end }}
{{- if .Values.restore.identitySecret }}
restore-identity-file: /etc/etcd/identity/identity
{{- end }}
{{- end }}
{{- end -}}

{{/*
Recognises peers without a common name. A member would compare a peer's certificate with the reverse lookup of its address,
which gives a longer name than the peer URL has. All pods share one certificate, so it must be valid for this pod's name
instead. Flags in config or extraEnv that decide this otherwise take precedence.
*/}}
{{- define "etcd-ts.peersByName" -}}
{{- $own := include "etcd-ts.ownFlags" . | fromJsonArray -}}
{{- if not (or (has "peer-skip-client-san-verification" $own) (has "peer-client-cert-file" $own)) }}
peer-skip-client-san-verification: true
{{- if not (or (has "peer-cert-allowed-cn" $own) (has "peer-cert-allowed-hostname" $own)) }}
peer-cert-allowed-hostname: $(ETCD_NAME).{{ include "etcd-ts.peerDomain" . }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The names of the flags that config and extraEnv set, as a JSON array. */}}
{{- define "etcd-ts.ownFlags" -}}
{{- $own := keys .Values.config -}}
{{- range .Values.extraEnv }}{{ $own = append $own (.name | trimPrefix "ETCD_" | lower | replace "_" "-") }}{{ end -}}
{{- toJson $own -}}
{{- end -}}

{{- define "etcd-ts.clientUrl" -}}
{{ ternary "https" "http" .Values.tls.client.enabled }}://$(ETCD_NAME).{{ include "etcd-ts.headless" . }}.$(POD_NAMESPACE).svc:2379
{{- end -}}

{{/* The Secrets that are mounted, by their directory in /etc/etcd. */}}
{{- define "etcd-ts.secrets" -}}
{{- if .Values.tls.client.enabled }}
server: {{ include "etcd-ts.serverSecret" . | quote }}
{{- end }}
{{- if .Values.tls.peer.enabled }}
peer: {{ include "etcd-ts.peerSecret" . | quote }}
{{- else }}
join: {{ include "etcd-ts.joinSecret" . | quote }}
{{- end }}
{{- if .Values.auth.enabled }}
root: {{ include "etcd-ts.rootSecret" . | quote }}
{{- end }}
{{- if and .Values.restore.enabled .Values.restore.identitySecret }}
identity: {{ .Values.restore.identitySecret | quote }}
{{- end }}
{{- end -}}

{{/* Refuses values that cannot work, and upgrades that would cost the quorum. */}}
{{- define "etcd-ts.validate" -}}
{{- $replicas := int .Values.replicas -}}
{{- if and (gt $replicas 0) (gt (int (include "etcd-ts.size" .)) $replicas) -}}
{{- fail "clusterSize must not be greater than replicas: set clusterSize=0 to make it follow replicas" -}}
{{- end -}}
{{- if and (eq $replicas 0) (not .Values.clusterSize) -}}
{{- fail "to stop the cluster with replicas=0, set clusterSize to its present size" -}}
{{- end -}}
{{- range $kind := list "client" "peer" -}}
{{- $tls := index $.Values.tls $kind -}}
{{- if and $tls.enabled (not $tls.secretName) (not $.Values.tls.certManager.enabled) -}}
{{- fail (printf "tls.%s.enabled needs tls.%s.secretName or tls.certManager.enabled" $kind $kind) -}}
{{- end -}}
{{- if and $tls.secretName (not $tls.enabled) -}}
{{- fail (printf "tls.%s.secretName has no effect without tls.%s.enabled: set that, or clear the name" $kind $kind) -}}
{{- end -}}
{{- end -}}
{{- if and .Values.auth.existingSecret (not .Values.auth.enabled) -}}
{{- fail "auth.existingSecret has no effect without auth.enabled: set that, or clear the name" -}}
{{- end -}}
{{- if and .Values.backup.recipients (not .Values.backup.url) -}}
{{- fail "backup.recipients has no effect without backup.url: set that, or clear the list" -}}
{{- end -}}
{{- if and .Values.backup.abandonHistories (not .Values.backup.url) -}}
{{- fail "backup.abandonHistories has no effect without backup.url: set that, or clear the list" -}}
{{- end -}}
{{- if and .Values.backup.credentialsSecret (not .Values.backup.url) (not .Values.restore.url) -}}
{{- fail "backup.credentialsSecret has no effect without backup.url or restore.url: set one, or clear the name" -}}
{{- end -}}
{{- range $service := list (include "etcd-ts.name" .) (include "etcd-ts.headless" .) -}}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,61}[a-z0-9])?$" $service) -}}
{{- fail (printf "%q is no valid name for a Service, which must begin with a letter: set fullnameOverride or headlessServiceName" $service) -}}
{{- end -}}
{{- end -}}
{{- if eq (include "etcd-ts.name" .) (include "etcd-ts.headless" .) -}}
{{- fail "headlessServiceName must differ from the name of the clients' Service" -}}
{{- end -}}
{{- if and .Values.tls.certManager.enabled (not .Values.tls.client.enabled) (not .Values.tls.peer.enabled) -}}
{{- fail "tls.certManager.enabled needs tls.client.enabled or tls.peer.enabled" -}}
{{- end -}}
{{- if and .Values.metrics.prometheusRule.enabled (not .Values.metrics.serviceMonitor.enabled) -}}
{{- fail "metrics.prometheusRule.enabled needs metrics.serviceMonitor.enabled" -}}
{{- end -}}
{{- with .Values.networkPolicy -}}
{{- if and (or .clientsFrom .metricsFrom) (not .enabled) -}}
{{- fail "networkPolicy.clientsFrom and metricsFrom have no effect without networkPolicy.enabled: set that, or clear the lists" -}}
{{- end -}}
{{- if and .enabled (not (and .clientsFrom .metricsFrom)) -}}
{{- fail "networkPolicy.enabled needs clientsFrom and metricsFrom, because policies add up and this one would open those ports: set each to a list of sources, or to everybody" -}}
{{- end -}}
{{- end -}}
{{- $flags := include "etcd-ts.flags" . | fromYaml -}}
{{- range $flag, $_ := .Values.config -}}
{{- if or (hasKey $flags $flag) (has $flag (list "name" "config-file" "cluster-size" "initial-cluster" "initial-cluster-state" "force-new-cluster")) -}}
{{- fail (printf "config.%s cannot be set: the chart manages it" $flag) -}}
{{- end -}}
{{- end -}}
{{- /* An upgrade only warns, in NOTES.txt: it cannot change persistence.size, and the claims may have been expanded. */ -}}
{{- if .Release.IsInstall -}}
{{- with include "etcd-ts.volumeShortage" . -}}
{{- fail (printf "%s: raise persistence.size, or lower config.quota-backend-bytes" .) -}}
{{- end -}}
{{- end -}}
{{- $before := lookup "v1" "ConfigMap" .Release.Namespace (include "etcd-ts.name" .) | dig "data" dict -}}
{{- $url := get $flags "initial-advertise-peer-urls" -}}
{{- if ne (dig "peer-url" $url $before) $url -}}
{{- fail (printf "the members' peer URLs cannot change from %s to %s: back up, and restore into a new release" (get $before "peer-url") $url) -}}
{{- end -}}
{{- if not .Values.allowQuorumLoss -}}
{{- include "etcd-ts.keepQuorum" . -}}
{{- end -}}
{{- end -}}

{{/* Says why the volumes are too small for the quota, or is empty. Defragmentation and snapshots build a second database. */}}
{{- define "etcd-ts.volumeShortage" -}}
{{- $size := .Values.persistence.size -}}
{{- $units := dict "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 "Pi" 1125899906842624 -}}
{{- $bytes := mulf (regexFind "^[0-9.]+" $size) (get $units (regexFind "[A-Za-z]+$" $size) | default 1) -}}
{{- $quota := get .Values.config "quota-backend-bytes" | int64 | default 2147483648 -}}
{{- if lt $bytes (mulf $quota 2) -}}
persistence.size ({{ $size }}) is less than twice the quota ({{ $quota }} bytes), so a volume can fill up before the quota is reached
{{- end -}}
{{- end -}}
