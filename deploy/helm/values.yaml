# docs/operations/kubernetes.md explains these values, and values.schema.json checks them.
# A value that is null is off or empty, except for those in files/fallbacks.yaml.

# For a parent chart's "condition: etcd-ts.enabled". This chart does not read it.
# enabled: true

# The number of pods.
replicas: 3
# The number of members, if it differs from replicas. Before pods are removed that the old size needs for its quorum
# (3 to 1, 2 to 1, 4 to 2), lower this first. 0 means the same as replicas.
clusterSize: 0

# The StatefulSet's, such as { type: OnDelete } or { rollingUpdate: { partition: 2 } }.
updateStrategy: {}
# Lets an upgrade remove or restart pods that the quorum needs. Set it for one upgrade only.
allowQuorumLoss: false
# A Job that stops a "helm rollback" to this revision if that would cost the quorum.
rollbackCheck:
  enabled: true

# The release's image is etcd-ts.invalid/etcd-ts on nodes that have imported it. deploy/Dockerfile builds one named etcd-ts.
# An empty tag means the chart's appVersion. A repository with a tag or a digest is used as it is.
image:
  repository: etcd-ts
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The name of the StatefulSet and of the clients' Service. Empty: the release's name, with "-etcd" unless it has "etcd".
fullnameOverride: ""
# The headless Service. Empty: NAME-members.
headlessServiceName: ""
# What follows a pod's name in its peer URL. Empty: the name of the headless Service. It cannot change later.
peerDomain: ""
clusterDomain: cluster.local

# The secret that a member needs to join, unless peer TLS is on. Empty: the chart generates one.
joinToken:
  existingSecret: ""
  key: token

# Compaction and defragmentation.
autoMaintenance: true

tls:
  # Each Secret has tls.crt, tls.key and ca.crt. With cert-manager the names may be empty.
  client:
    enabled: false
    secretName: ""
    # Clients need a certificate of the authority in ca.crt.
    requireCertificate: true
  peer:
    # It must be set, to true or false, with auth.enabled or tls.client.enabled. A running cluster cannot change it.
    enabled: null
    secretName: ""
    # The common name that peers' certificates must have. With cert-manager it is NAME-peer. Without one, every
    # certificate of the authority that is valid for the names in the peer URLs counts as a peer.
    commonName: ""
  certManager:
    enabled: false
    # It must put ca.crt into the Secrets. Without a name the chart creates an authority of its own.
    issuerRef:
      name: ""
      kind: Issuer
      group: cert-manager.io
    duration: 2160h
    # Further names in the server certificate.
    dnsNames: []

# Creates the user root and turns authentication on, whenever it is off. Empty existingSecret: the chart generates one.
auth:
  enabled: false
  existingSecret: ""
  key: password

backup:
  # s3://bucket/prefix, with the options endpoint, region and path-style. Empty: no backups.
  url: ""
  # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, which a restore uses too. Empty: the service account's role.
  credentialsSecret: ""
  # Public age keys that the backups are encrypted to.
  recipients: []
  retention: 168h
  # Pods whose volumes are all empty wait if the bucket has backups. To begin anew instead, list the ids that they log, as strings.
  abandonHistories: []

# When all volumes are empty, the cluster starts from the latest backup, or not at all.
restore:
  enabled: false
  # Empty: backup.url.
  url: ""
  history: ""
  # A Secret whose key "identity" has the private age key.
  identitySecret: ""

# Kubernetes does not let these change later. The size must be at least twice the quota, which is 2 GiB by default.
# The advised size is 3 times the quota, and 1 GB more.
persistence:
  size: 10Gi
  storageClassName: ""

service:
  type: ClusterIP
  annotations: {}
  # For both Services, for example PreferDualStack and [IPv6, IPv4]. Members listen on both families.
  ipFamilyPolicy: ""
  ipFamilies: []

# Only members reach the peer port, and no port is open but 2379 to 2381. The network plugin must enforce policies.
networkPolicy:
  enabled: false
  # Who else reaches the client port and the metrics port. Both are needed: a NetworkPolicy's "from", or everybody.
  clientsFrom: []
  metricsFrom: []

serviceAccount:
  create: true
  # Empty: NAME if it is created, or else the namespace's default.
  name: ""
  annotations: {}

probes:
  # A start may take half an hour, for a restore or for importing Go etcd's data.
  startup: { periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 360 }
  liveness: { periodSeconds: 10, timeoutSeconds: 15, failureThreshold: 8 }
  readiness: { periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 3 }

podDisruptionBudget:
  enabled: true

# Spreads the pods over nodes and zones: ScheduleAnyway, DoNotSchedule, or "" for no constraint. DoNotSchedule needs three
# nodes or zones for three or more pods.
topologySpread:
  nodes: ScheduleAnyway
  zones: ScheduleAnyway

# Both need the Prometheus operator. The rules select the series that the ServiceMonitor produces.
metrics:
  serviceMonitor:
    enabled: false
    interval: 30s
    labels: {}
  prometheusRule:
    enabled: false
    labels: {}
  # A ConfigMap with the label grafana_dashboard, which Grafana's sidecar loads. One dashboard shows all releases.
  dashboard:
    enabled: false
    labels: {}

# A member that waits for a processor delays the cluster. A memory limit also sets the quota on keys and leases.
resources:
  requests: { cpu: 500m, memory: 512Mi }

# Further flags by name, such as quota-backend-bytes: 4294967296.
config: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# Without runAsUser, the release's image runs as root.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }

podAnnotations: {}
podLabels: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
affinity: {}
