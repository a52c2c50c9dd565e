{{- $secrets := include "etcd.secrets" . | fromYaml -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "etcd.metadata" (list . (include "etcd.name" .)) | nindent 2 }}
spec:
  serviceName: {{ include "etcd.headless" . | quote }}
  replicas: {{ int .Values.replicas }}
  # No pod is ready before a quorum of them runs.
  podManagementPolicy: Parallel
  minReadySeconds: 5
  selector:
    matchLabels:
      {{- include "etcd.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (include "etcd.labels" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- with default (ternary (include "etcd.name" .) "" .Values.serviceAccount.create) .Values.serviceAccount.name }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      automountServiceAccountToken: false
      # The variables that Kubernetes derives from a Service named etcd would look like flags.
      enableServiceLinks: false
      securityContext:
        {{- toYaml .Values.podSecurityContext | nindent 8 }}
      {{- range $field := list "priorityClassName" "nodeSelector" "tolerations" "affinity" }}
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
      {{- if or .Values.topologySpread.nodes .Values.topologySpread.zones }}
      topologySpreadConstraints:
        {{- range $key, $when := dict "kubernetes.io/hostname" .Values.topologySpread.nodes "topology.kubernetes.io/zone" .Values.topologySpread.zones }}
        {{- if $when }}
        - topologyKey: {{ $key }}
          maxSkew: 1
          whenUnsatisfiable: {{ $when }}
          labelSelector:
            matchLabels:
              {{- include "etcd.selector" $ | nindent 14 }}
        {{- end }}
        {{- end }}
      {{- end }}
      containers:
        - name: etcd
          image: {{ printf "%s:%s" .Values.image.repository (default .Chart.AppVersion .Values.image.tag) | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [etcd]
          env:
            - { name: ETCD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POD_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            # Empty, unless an operator annotates this pod to recover from a lost quorum.
            - { name: ETCD_FORCE_NEW_CLUSTER, valueFrom: { fieldRef: { fieldPath: "metadata.annotations['etcd-ts/force-new-cluster']" } } }
            {{- range $flags := list (include "etcd.flags" . | fromYaml) .Values.config }}
            {{- range $flag, $value := $flags }}
            {{- /* Helm holds numbers as floats, which would be printed with an exponent. */}}
            - { name: ETCD_{{ $flag | upper | replace "-" "_" }}, value: {{ ternary (int64 $value) $value (kindIs "float64" $value) | toString | quote }} }
            {{- end }}
            {{- end }}
            {{- if .Values.tls.client.enabled }}
            - { name: ETCDCTL_ENDPOINTS, value: {{ include "etcd.clientUrl" . | quote }} }
            - { name: ETCDCTL_CACERT, value: /etc/etcd/server/ca.crt }
            {{- if .Values.tls.client.requireCertificate }}
            - { name: ETCDCTL_CERT, value: /etc/etcd/server/tls.crt }
            - { name: ETCDCTL_KEY, value: /etc/etcd/server/tls.key }
            {{- end }}
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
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
          {{ $probe }}Probe:
            httpGet: { path: {{ $path }}, port: metrics }
            {{- index $.Values.probes $probe | toYaml | nindent 12 }}
          {{- end }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/etcd }
            - { name: tmp, mountPath: /tmp }
            - { name: size, mountPath: /etc/etcd/size, readOnly: true }
            {{- range $name, $_ := $secrets }}
            - { name: {{ $name }}, mountPath: /etc/etcd/{{ $name }}, readOnly: true }
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - { name: tmp, emptyDir: {} }
        - { name: size, configMap: { name: {{ include "etcd.name" . | quote }} } }
        {{- range $name, $secret := $secrets }}
        - { name: {{ $name }}, secret: { secretName: {{ quote $secret }} } }
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClassName }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: { requests: { storage: {{ .Values.persistence.size | quote }} } }
