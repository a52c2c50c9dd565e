/** Values that together take every branch of the chart, and values that it must refuse. */

export const variants: Readonly<Record<string, object>> = {
  plain: {},
  managed: {
    replicas: 5,
    tls: {
      client: { enabled: true },
      peer: { enabled: true },
      certManager: { enabled: true, dnsNames: ["etcd.example"] },
    },
    auth: { enabled: true },
    backup: {
      url: "s3://bucket/prefix?region=a&path-style=true",
      credentialsSecret: "s3",
      recipients: ["age1a", "age1b"],
      retention: "1d12h",
    },
    restore: { enabled: true, history: "35b8f4e8", identitySecret: "identity" },
    metrics: {
      serviceMonitor: { enabled: true, labels: { release: "a" } },
      prometheusRule: { enabled: true },
      dashboard: { enabled: true },
    },
    service: { ipFamilyPolicy: "PreferDualStack", annotations: { note: "a: b" } },
    topologySpread: { nodes: "DoNotSchedule", zones: "" },
    networkPolicy: { enabled: true, clientsFrom: [{ podSelector: {} }], metricsFrom: [{ namespaceSelector: {} }] },
    updateStrategy: { type: "OnDelete" },
    config: { "quota-backend-bytes": 4294967296, "enable-console": false, "log-level": "warn" },
  },
  own: {
    fullnameOverride: "store",
    image: { repository: "registry.example/etcd-ts", tag: "1", pullSecrets: ["registry"] },
    tls: {
      client: { enabled: true, secretName: "server", requireCertificate: false },
      peer: { enabled: true, secretName: "peer" },
    },
    auth: { enabled: true, existingSecret: "root", key: "etcd-root-password" },
    persistence: { size: "1Gi", storageClassName: "fast" },
    config: { "quota-backend-bytes": "536870912" },
    service: { ipFamilies: ["IPv4"] },
    serviceAccount: { name: "backups", annotations: { role: "a" } },
    podDisruptionBudget: { enabled: false },
    topologySpread: { nodes: "", zones: "" },
    extraEnv: [{ name: "TZ", value: "UTC" }],
    extraVolumes: [{ name: "more", emptyDir: {} }],
    extraVolumeMounts: [{ name: "more", mountPath: "/more" }],
    ...{ podLabels: { team: "a" }, podAnnotations: { note: "b" }, nodeSelector: { disk: "ssd" } },
    tolerations: [{ key: "dedicated", operator: "Exists" }],
  },
  // What `helm upgrade --reuse-values` renders for a release of an earlier chart: it lacks the values added since.
  reused: { networkPolicy: null, updateStrategy: null, allowQuorumLoss: null, rollbackCheck: null },
  unencrypted: { auth: { enabled: true }, tls: { peer: { enabled: false } } },
  issued: {
    tls: {
      peer: { enabled: true },
      certManager: { enabled: true, issuerRef: { name: "company", kind: "ClusterIssuer" } },
    },
  },
};

export const refusedValues: readonly (readonly [values: object, error: RegExp])[] = [
  [{ replica: 3 }, /replica/],
  [{ replicas: 10 }, /replicas/],
  [{ replicas: 0 }, /set clusterSize/],
  [{ clusterSize: 5 }, /greater than replicas/],
  [{ auth: { enabled: true } }, /set tls.peer.enabled/],
  [{ tls: { client: { enabled: true, secretName: "server" } } }, /set tls.peer.enabled/],
  [{ tls: { client: { enabled: true }, peer: { enabled: false } } }, /needs tls.client.secretName/],
  [{ tls: { peer: { secretName: "peer" } } }, /without tls.peer.enabled/],
  [{ auth: { existingSecret: "root" } }, /without auth.enabled/],
  [{ backup: { recipients: ["age1a"] } }, /without backup.url/],
  [{ backup: { credentialsSecret: "s3" } }, /without backup.url or restore.url/],
  [{ networkPolicy: { clientsFrom: [{ podSelector: {} }] } }, /without networkPolicy.enabled/],
  [{ networkPolicy: { enabled: true, clientsFrom: [{ podSelector: {} }] } }, /needs clientsFrom and metricsFrom/],
  [{ networkPolicy: { enabled: true, clientsFrom: "nobody", metricsFrom: "everybody" } }, /clientsFrom/],
  [{ updateStrategy: { rollingUpdate: { maxUnavailable: 2 } } }, /maxUnavailable/],
  [{ headlessServiceName: "etcd" }, /must differ/],
  [{ restore: { enabled: true } }, /needs restore.url or backup.url/],
  [{ backup: { url: "bucket" } }, /backup\/url/],
  [{ persistence: { size: "4G" } }, /less than twice the quota \(2147483648 bytes\)/],
  [{ config: { "quota-backend-bytes": 8589934592 } }, /\(10Gi\) is less than twice the quota \(8589934592 bytes\)/],
  [{ config: { "data-dir": "/tmp" } }, /the chart manages it/],
];
