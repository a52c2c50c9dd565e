{{- include "etcd-ts.completeValues" . -}}
{{- /* A rollback renders no template, but runs the hooks that its target was rendered with. */ -}}
{{- if and .Values.rollbackCheck.enabled (gt (int .Values.replicas) 0) -}}
{{- $name := include "etcd-ts.name" . -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "etcd-ts.metadata" (list . (printf "%s-rollback" $name)) | nindent 2 }}
  annotations:
    helm.sh/hook: pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 240
  ttlSecondsAfterFinished: 600
  template:
    metadata:
      # The members' label would put this pod behind their Services. A sidecar would keep the Job from ending.
      labels:
        {{- merge (dict "app" (printf "%s-rollback" $name) "sidecar.istio.io/inject" "false") .Values.podLabels | toYaml | nindent 8 }}
      annotations: { linkerd.io/inject: disabled }
    spec:
      restartPolicy: Never
      {{- include "etcd-ts.podSettings" . | nindent 6 }}
      {{- with .Values.affinity.nodeAffinity }}
      affinity: { nodeAffinity: {{ toJson . }} }
      {{- end }}
      containers:
        - name: check
          image: {{ include "etcd-ts.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command:
            - sh
            - -c
            - |
              {{- .Files.Get "files/rollback-check.sh" | trim | nindent 14 }}
          env:
            - { name: NAME, value: {{ quote $name }} }
            - { name: DOMAIN, value: {{ include "etcd-ts.headless" . | quote }} }
            - { name: SIZE, valueFrom: { configMapKeyRef: { name: {{ quote $name }}, key: cluster-size, optional: true } } }
            - { name: TEMPLATE, valueFrom: { configMapKeyRef: { name: {{ quote $name }}, key: pod-template, optional: true } } }
            - { name: TARGET_REPLICAS, value: {{ int .Values.replicas | quote }} }
            - { name: TARGET_TEMPLATE, value: {{ include "etcd-ts.podTemplate" . | sha256sum | quote }} }
            - { name: TARGET_PARTITION, value: {{ include "etcd-ts.partition" . | quote }} }
          resources:
            requests: { cpu: 50m, memory: 32Mi }
            limits: { cpu: 200m, memory: 64Mi }
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
{{- end }}
