{{/* A member's pod. It does not depend on the size, so that scaling restarts no pod. */}}
{{- define "etcd-ts.podTemplate" -}}
{{- $secrets := include "etcd-ts.secrets" . | fromYaml -}}
metadata:
  labels:
    {{- merge (include "etcd-ts.labels" . | fromYaml) .Values.podLabels | toYaml | nindent 4 }}
  {{- with .Values.podAnnotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- include "etcd-ts.podSettings" . | nindent 2 }}
  {{- $affinity := deepCopy .Values.affinity }}
  {{- /* The scheduler ignores all preferred spreading on nodes that lack the label of a zone. */}}
  {{- if and (eq (list .Values.topologySpread.nodes .Values.topologySpread.zones | join " ") "ScheduleAnyway ScheduleAnyway") (not $affinity.podAntiAffinity) }}
  {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "etcd-ts.selector" . | fromYaml)) }}
  {{- $_ := set $affinity "podAntiAffinity" (dict "preferredDuringSchedulingIgnoredDuringExecution" (list (dict "weight" 100 "podAffinityTerm" $term))) }}
  {{- end }}
  {{- with $affinity }}
  affinity:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- if or .Values.topologySpread.nodes .Values.topologySpread.zones }}
  topologySpreadConstraints:
    {{- range $key, $when := dict "kubernetes.io/hostname" .Values.topologySpread.nodes "topology.kubernetes.io/zone" .Values.topologySpread.zones }}
    {{- if $when }}
    - topologyKey: {{ $key }}
      maxSkew: 1
      whenUnsatisfiable: {{ $when }}
      {{- if eq $when "DoNotSchedule" }}
      # In fewer domains an even spread would put a quorum into one.
      minDomains: 3
      {{- end }}
      labelSelector:
        matchLabels:
          {{- include "etcd-ts.selector" $ | nindent 10 }}
    {{- end }}
    {{- end }}
  {{- end }}
  containers:
    - name: etcd
      image: {{ include "etcd-ts.image" . | quote }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      command: [etcd]
      env:
        - { name: ETCD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
        - { name: POD_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
        # Empty, unless an operator annotates this pod to recover from a lost quorum.
        - { name: ETCD_FORCE_NEW_CLUSTER, valueFrom: { fieldRef: { fieldPath: "metadata.annotations['etcd-ts/force-new-cluster']" } } }
        {{- range $flags := list (include "etcd-ts.flags" . | fromYaml) .Values.config }}
        {{- range $flag, $value := $flags }}
        {{- /* Helm holds numbers as floats, which would be printed with an exponent. */}}
        - { name: ETCD_{{ $flag | upper | replace "-" "_" }}, value: {{ ternary (int64 $value) $value (kindIs "float64" $value) | toString | quote }} }
        {{- end }}
        {{- end }}
        {{- if .Values.tls.client.enabled }}
        - { name: ETCDCTL_ENDPOINTS, value: {{ include "etcd-ts.clientUrl" . | quote }} }
        - { name: ETCDCTL_CACERT, value: /etc/etcd/server/ca.crt }
        {{- if .Values.tls.client.requireCertificate }}
        - { name: ETCDCTL_CERT, value: /etc/etcd/server/tls.crt }
        - { name: ETCDCTL_KEY, value: /etc/etcd/server/tls.key }
        {{- end }}
        {{- end }}
        {{- with .Values.extraEnv }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .Values.backup.credentialsSecret }}
      envFrom:
        - secretRef: { name: {{ quote . }} }
      {{- end }}
      ports:
        - { name: client, containerPort: 2379 }
        - { name: peer, containerPort: 2380 }
        - { name: metrics, containerPort: 2381 }
      {{- range $probe, $path := dict "startup" "/livez" "liveness" "/livez" "readiness" "/readyz" }}
      {{- with index $.Values.probes $probe }}
      {{ $probe }}Probe:
        httpGet: { path: {{ $path }}, port: metrics }
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- end }}
      resources:
        {{- toYaml .Values.resources | nindent 8 }}
      securityContext:
        {{- toYaml .Values.securityContext | nindent 8 }}
      volumeMounts:
        - { name: data, mountPath: /var/lib/etcd }
        - { name: tmp, mountPath: /tmp }
        - { name: size, mountPath: /etc/etcd/size, readOnly: true }
        {{- range $name, $_ := $secrets }}
        - { name: {{ $name }}, mountPath: /etc/etcd/{{ $name }}, readOnly: true }
        {{- end }}
        {{- with .Values.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumes:
    - { name: tmp, emptyDir: {} }
    - { name: size, configMap: { name: {{ include "etcd-ts.name" . | quote }} } }
    {{- range $name, $secret := $secrets }}
    - { name: {{ $name }}, secret: { secretName: {{ quote $secret }} } }
    {{- end }}
    {{- with .Values.extraVolumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end -}}

{{/* What the members' pods have in common with that of the rollback check. */}}
{{- define "etcd-ts.podSettings" -}}
{{- with default (ternary (include "etcd-ts.name" .) "" .Values.serviceAccount.create) .Values.serviceAccount.name -}}
serviceAccountName: {{ quote . }}
{{ end -}}
automountServiceAccountToken: false
# The variables that Kubernetes derives from a Service named etcd would look like flags.
enableServiceLinks: false
securityContext:
  {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- range $field := list "priorityClassName" "nodeSelector" "tolerations" }}
{{- with index $.Values $field }}
{{ $field }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- end -}}

{{- define "etcd-ts.image" -}}
{{- $tag := default .Chart.AppVersion .Values.image.tag | trimPrefix "@" -}}
{{- .Values.image.repository -}}
{{- if not (include "etcd-ts.repositoryVersion" .) }}{{ ternary "@" ":" (regexMatch "^[a-z0-9]+:" $tag) }}{{ $tag }}{{ end -}}
{{- end -}}

{{/* Empty unless image.repository ends with a tag or a digest. A registry's port is followed by a slash. */}}
{{- define "etcd-ts.repositoryVersion" -}}
{{- regexFind ":[^/]+$" .Values.image.repository -}}
{{- end -}}
