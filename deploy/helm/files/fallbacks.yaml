# What the templates read where a value is null or absent. Everything that is not listed is then off or empty.
# Values that cannot be empty repeat their defaults from values.yaml, which templates cannot read.
replicas: 3
updateStrategy: { rollingUpdate: {} }
rollbackCheck: { enabled: true }
image: { repository: etcd-ts, tag: "", pullPolicy: IfNotPresent }
clusterDomain: cluster.local
joinToken: { key: token }
autoMaintenance: false
tls:
  client: { enabled: false }
  peer: { enabled: false }
  certManager: { enabled: false, issuerRef: {}, duration: 2160h, dnsNames: [] }
auth: { key: password }
backup: { retention: 168h }
restore: {}
persistence: { size: 10Gi }
service: { type: ClusterIP }
networkPolicy: {}
serviceAccount: { create: false }
# The checks of the quorum rely on readiness, and without a startup probe the liveness probe would end a long start.
probes:
  startup: { periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 360 }
  readiness: { periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 3 }
podDisruptionBudget: {}
topologySpread: {}
metrics:
  serviceMonitor: { interval: 30s, labels: {} }
  prometheusRule: { labels: {} }
  dashboard: { labels: {} }
config: {}
podLabels: {}
affinity: {}
