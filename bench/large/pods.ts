/**
 * Kubernetes pods as kube-apiserver stores them: the `k8s\0` envelope around protobuf with the field numbers of
 * core/v1, and managed fields as JSON that names every field which the pod has. A pod is 10 to 20 kB.
 *
 * A pod is a function of its number and version. It belongs to one of 4,000 workloads, a few of them large and most
 * small, and consecutive pods belong to unrelated ones. Pods of a workload share images, variables and volumes, and
 * differ in name, ids, node, addresses and times.
 *
 * Published sizes are measured with these bytes, so they must not change: a test holds their hash.
 */

export interface Pod {
  readonly key: Buffer;
  readonly value: Buffer;
}

/** The prefix of every pod's key. */
export const podPrefix = "/registry/pods/";

/** Pod `number` after `version` updates. An update keeps the key and changes the status, as a restart of a container does. */
export function pod(number: number, version = 0): Pod {
  return podIn("published", number, version);
}

/** Such a pod that an API server accepts: its limits exceed its requests, and its probes need one success. */
export function validPod(number: number, version = 0): Pod {
  return podIn("valid", number, version);
}

/** The key of `pod(number)`, which costs far less than its value. */
export function podKey(number: number): Buffer {
  return keyOf(drawWorkload(new Dice(number, 1), "published"), number);
}

type Variant = "published" | "valid";

function podIn(variant: Variant, number: number, version: number): Pod {
  const dice = new Dice(number, 1);
  return podOf(drawWorkload(dice, variant), { number, version, dice });
}

function drawWorkload(dice: Dice, variant: Variant): Workload {
  return workloadOf(Math.floor(dice.fraction() ** 2 * workloadCount), variant);
}

function keyOf({ namespace, replicaSet }: Workload, number: number): Buffer {
  return Buffer.from(`${podPrefix}${namespace}/${replicaSet}-${suffixOf(number)}`, "latin1");
}

const workloadCount = 4000;
const namespaceCount = 300;
const nodeCount = 5000;
const epochSeconds = 1_760_000_000;

const words = (
  "account ads alert analytics api archive asset audit auth backend basket batch billing booking broker cache campaign " +
  "cart catalog chat checkout claim cluster config connector consumer content coupon crawler customer dashboard delivery " +
  "device discovery dispatch document edge email engine event export feature feed fleet forecast fraud frontend gateway " +
  "geo graph identity image import index ingest insight inventory invoice journal label ledger license listing loyalty " +
  "mail market media merchant message metric mobile model monitor notify offer order partner payment payout planner " +
  "policy portal pricing producer profile proxy query queue quota ranking rating refund registry render report review " +
  "reward risk router schedule score search session shipment signal stock storage stream support sync tax tenant ticket " +
  "token tracking train transfer upload user vault vendor video wallet warehouse webhook worker"
).split(" ");
const settings = (
  "URL HOST PORT ENDPOINT TIMEOUT_MS RETRIES ENABLED POOL_SIZE TOPIC BUCKET REGION CLIENT_ID API_KEY PASSWORD SECRET " +
  "DSN TTL_SECONDS BATCH_SIZE MODE PROJECT_ID"
).split(" ");
const sidecars = ["istio-proxy", "fluent-bit", "otel-collector", "vault-agent", "cloud-sql-proxy", "oauth2-proxy"];
const stages = ["prod", "staging", "dev", "canary"];
const conditions = ["PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady", "PodScheduled"];
/** The characters of the names that Kubernetes generates. */
const nameCharacters = "bcdfghjklmnpqrstvwxz2456789";
const base64Characters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/** The sfc32 generator. Its 128 bits of state keep the sequences of different pods apart. */
class Dice {
  #a: number;
  #b: number;
  #c: number;
  #d = 1;

  constructor(seed: number, purpose: number, version = 0) {
    this.#a = seed | 0;
    this.#b = Math.imul(purpose, 0x9e3779b9);
    this.#c = version | 0;
    for (let i = 0; i < 15; i++) this.fraction();
  }

  fraction(): number {
    const sum = (this.#a + this.#b + this.#d) | 0;
    this.#d = (this.#d + 1) | 0;
    this.#a = this.#b ^ (this.#b >>> 9);
    this.#b = (this.#c + (this.#c << 3)) | 0;
    this.#c = (((this.#c << 21) | (this.#c >>> 11)) + sum) | 0;
    return (sum >>> 0) / 2 ** 32;
  }

  below(limit: number): number {
    return Math.floor(this.fraction() * limit);
  }

  pick(choices: ArrayLike<string>): string {
    return choices[this.below(choices.length)] ?? "";
  }

  text(characters: string, length: number): string {
    let text = "";
    for (let i = 0; i < length; i++) text += this.pick(characters);
    return text;
  }

  hex(length: number): string {
    return this.text("0123456789abcdef", length);
  }

  uid(): string {
    return `${this.hex(8)}-${this.hex(4)}-4${this.hex(3)}-${this.pick("89ab")}${this.hex(3)}-${this.hex(12)}`;
  }
}

// Protobuf. Bytes are strings of Latin-1 characters until the pod is complete, because joining those copies nothing.

function varint(value: number): string {
  return value < 128
    ? String.fromCharCode(value)
    : String.fromCharCode((value % 128) + 128) + varint(Math.floor(value / 128));
}

function field(number: number, ...parts: string[]): string {
  let bytes = "";
  for (const part of parts) bytes += part;
  return varint(number * 8 + 2) + varint(bytes.length) + bytes;
}

function integer(number: number, value: number): string {
  return varint(number * 8) + varint(value);
}

function time(number: number, seconds: number): string {
  return field(number, integer(1, seconds), integer(2, 0));
}

function map(number: number, pairs: Readonly<Record<string, string>>): string {
  const entry = (key: string): string => field(number, field(1, key), field(2, pairs[key] ?? ""));
  return Object.keys(pairs).sort().map(entry).join("");
}

// Managed fields, in the format FieldsV1.

type Fields = { readonly [name: string]: Fields };

function leaves(...names: string[]): Fields {
  return Object.fromEntries([[".", {}], ...names.sort().map((name) => [`f:${name}`, {}])]);
}

function keyed(key: object): string {
  return `k:${JSON.stringify(key)}`;
}

function managedFields(manager: string, seconds: number, json: string, subresource: string): string {
  const head = field(1, manager) + field(2, "Update") + field(3, "v1") + time(4, seconds);
  return field(17, head, field(6, "FieldsV1"), field(7, field(1, json)), field(8, subresource));
}

const statusFields = JSON.stringify({
  "f:status": {
    "f:conditions": Object.fromEntries(
      conditions
        .slice(0, 4)
        .map((type) => [keyed({ type }), leaves("lastProbeTime", "lastTransitionTime", "status", "type")]),
    ),
    ...leaves("containerStatuses", "hostIP", "hostIPs", "phase", "podIP", "startTime"),
    "f:podIPs": { ".": {}, [keyed({ ip: "POD_IP" })]: leaves("ip") },
  },
});

interface Container {
  readonly name: string;
  readonly image: string;
  readonly imageId: string;
  /** Its encoded specification, without the mount of the pod's token. */
  spec: string;
  readonly variables: Record<string, Fields>;
  readonly fields: Fields;
}

interface Workload {
  readonly namespace: string;
  readonly replicaSet: string;
  readonly account: string;
  readonly labels: string;
  readonly annotations: Readonly<Record<string, string>>;
  readonly owner: string;
  readonly volumes: string;
  readonly containers: readonly Container[];
  readonly fields: string;
}

const workloads = { published: new Map<number, Workload>(), valid: new Map<number, Workload>() };

function workloadOf(number: number, variant: Variant): Workload {
  const workload = workloads[variant].get(number) ?? newWorkload(new Dice(number, 2), variant);
  workloads[variant].set(number, workload);
  return workload;
}

function newWorkload(dice: Dice, variant: Variant): Workload {
  const team = new Dice(dice.below(namespaceCount), 3);
  const stage = team.pick(stages);
  const namespace = `${team.pick(words)}-${team.pick(words)}-${stage}`;
  const app = `${dice.pick(words)}-${dice.pick(words)}`;
  const templateHash = dice.text(nameCharacters, 10);
  const replicaSet = `${app}-${templateHash}`;
  const ownerUid = dice.uid();
  const release = `${dice.below(9)}.${dice.below(60)}.${dice.below(30)}`;
  const labels = {
    "app.kubernetes.io/name": app,
    "app.kubernetes.io/instance": `${app}-${stage}`,
    "app.kubernetes.io/version": release,
    "app.kubernetes.io/managed-by": dice.pick(["Helm", "argocd", "kustomize"]),
    "pod-template-hash": templateHash,
    [`example.com/${dice.pick(words)}`]: dice.pick(words),
  };
  const annotations = {
    "checksum/config": dice.hex(64),
    "prometheus.io/port": String(8000 + dice.below(2000)),
    [`${dice.pick(words)}.example.com/commit`]: dice.hex(40),
  };
  const volumes = Array.from(
    { length: 1 + dice.below(4) },
    (_, i) => `${dice.pick(words)}-${["config", "tls", "data", "tmp"][i]}`,
  );
  const image = `registry.example.com/${namespace}/${app}:${release}-${dice.hex(7)}`;
  const containers = [
    newContainer(dice, { name: app, image, digest: dice.hex(64), volumes, variant }),
    ...newSidecars(dice, volumes, variant),
  ];
  const finish = (): Workload => ({
    namespace,
    replicaSet,
    account: app,
    labels: map(11, labels),
    annotations,
    owner: field(
      13,
      field(1, "ReplicaSet"),
      field(3, replicaSet),
      field(4, ownerUid),
      field(5, "apps/v1"),
      integer(6, 1),
      integer(7, 1),
    ),
    volumes: volumes
      .map((name) =>
        field(1, field(1, name), field(2, field(19, field(1, field(1, `${app}-${name}`)), integer(3, 420)))),
      )
      .join(""),
    containers,
    fields: controllerFields({ annotations, labels, ownerUid, containers, volumes }),
  });
  // Environment variables fill the pod up to its size.
  let missing = 10_300 + dice.below(8700) - podOf(finish(), { number: 0, version: 0, dice }).value.length;
  while (missing > 0) {
    const container = containers[dice.below(3) === 0 ? dice.below(containers.length) : 0];
    if (container !== undefined) missing -= addVariable(container, dice, namespace);
  }
  return finish();
}

function newSidecars(dice: Dice, volumes: readonly string[], variant: Variant): Container[] {
  const containers: Container[] = [];
  const firstSidecar = dice.below(sidecars.length);
  for (let i = dice.below(3); i > 0; i--) {
    const kind = (firstSidecar + i) % sidecars.length;
    const minor = dice.below(5);
    const name = sidecars[kind] ?? "";
    const digest = new Dice(kind, 4, minor).hex(64);
    const sidecarImage = `registry.example.com/platform/${name}:1.${20 + minor}.0`;
    containers.push(newContainer(dice, { name, image: sidecarImage, digest, volumes: volumes.slice(0, 1), variant }));
  }
  return containers;
}

function controllerFields(of: {
  annotations: object;
  labels: object;
  ownerUid: string;
  containers: readonly Container[];
  volumes: readonly string[];
}): string {
  const { annotations, labels, ownerUid, containers, volumes } = of;
  return JSON.stringify({
    "f:metadata": {
      "f:annotations": leaves(...Object.keys(annotations)),
      "f:generateName": {},
      "f:labels": leaves(...Object.keys(labels)),
      "f:ownerReferences": { ".": {}, [keyed({ uid: ownerUid })]: {} },
    },
    "f:spec": {
      "f:containers": Object.fromEntries(containers.map(({ name, fields }) => [keyed({ name }), fields])),
      ...leaves(
        "dnsPolicy",
        "enableServiceLinks",
        "restartPolicy",
        "schedulerName",
        "securityContext",
        "serviceAccountName",
      ),
      "f:volumes": Object.fromEntries(
        volumes.map((name) => [keyed({ name }), { ...leaves("name"), "f:configMap": leaves("defaultMode", "name") }]),
      ),
    },
  });
}

function newContainer(
  dice: Dice,
  of: { name: string; image: string; digest: string; volumes: readonly string[]; variant: Variant },
): Container {
  const { name, image, volumes } = of;
  const isValid = of.variant === "valid";
  const port = 3000 + dice.below(7000);
  const quantities = (): Record<string, string> => ({
    cpu: field(1, `${50 * (1 + dice.below(40))}m`),
    memory: field(1, `${64 * (1 + dice.below(64))}Mi`),
  });
  const probe = (number: number): string => {
    const get = field(
      2,
      field(1, dice.pick(["/healthz", "/ready", "/health/live", "/status"])),
      field(2, integer(2, port)),
      field(4, "HTTP"),
    );
    const successThreshold = 5;
    const value = (setting: number): number => (isValid && setting === successThreshold ? 1 : 1 + dice.below(30));
    return field(number, field(1, get), ...[2, 3, 4, 5, 6].map((setting) => integer(setting, value(setting))));
  };
  const probeFields = {
    ...leaves("failureThreshold", "initialDelaySeconds", "periodSeconds", "successThreshold", "timeoutSeconds"),
    "f:httpGet": leaves("path", "port", "scheme"),
  };
  const variables: Record<string, Fields> = { ".": {} };
  const spec = [
    field(1, name) + field(2, image),
    ...Array.from({ length: dice.below(7) }, () =>
      field(4, `--${dice.pick(words)}-${dice.pick(words)}=${dice.below(5000)}`),
    ),
    field(6, field(1, "http"), integer(2, 0), integer(3, port), field(4, "TCP"), field(5)),
    field(8, map(1, isValid ? { cpu: field(1, "4"), memory: field(1, "4Gi") } : quantities()), map(2, quantities())),
    ...volumes.map((volume) => mount(volume, `/etc/${volume}`)),
    probe(10) + probe(11) + field(13, "/dev/termination-log") + field(14, "IfNotPresent") + field(20, "File"),
  ].join("");
  const fields = {
    ...leaves("args", "image", "imagePullPolicy", "name", "terminationMessagePath", "terminationMessagePolicy"),
    "f:env": variables,
    "f:livenessProbe": probeFields,
    "f:ports": {
      ".": {},
      [keyed({ containerPort: port, protocol: "TCP" })]: leaves("containerPort", "name", "protocol"),
    },
    "f:readinessProbe": probeFields,
    "f:resources": { ".": {}, "f:limits": leaves("cpu", "memory"), "f:requests": leaves("cpu", "memory") },
    "f:volumeMounts": Object.fromEntries(
      volumes.map((volume) => [keyed({ mountPath: `/etc/${volume}` }), leaves("mountPath", "name")]),
    ),
  };
  return { name, image, imageId: `${image.split(":")[0]}@sha256:${of.digest}`, spec, variables, fields };
}

function mount(name: string, path: string): string {
  return field(9, field(1, name), integer(2, 1), field(3, path), field(4), field(6));
}

/** Returns the number of bytes by which the pod grows. */
function addVariable(container: Container, dice: Dice, namespace: string): number {
  const [service, part, setting] = [dice.pick(words), dice.pick(words), dice.pick(settings)];
  const name = `${service}_${dice.below(2) === 0 ? `${part}_` : ""}${setting}`.toUpperCase();
  const key = keyed({ name });
  if (key in container.variables) return 0;
  const isSecret = setting === "PASSWORD" || setting === "SECRET";
  const reference = field(
    4,
    field(1, field(1, `${service}-credentials`)),
    field(2, `${part}-${setting.toLowerCase()}`),
  );
  const value = isSecret
    ? field(2) + field(3, reference)
    : field(2, valueFor(setting, `${service}-${part}`, namespace, dice));
  const spec = field(7, field(1, name), value);
  const fields = isSecret ? { ...leaves("name"), "f:valueFrom": leaves("secretKeyRef") } : leaves("name", "value");
  container.spec += spec;
  container.variables[key] = fields;
  return spec.length + JSON.stringify({ [key]: fields }).length - 1;
}

function valueFor(setting: string, service: string, namespace: string, dice: Dice): string {
  switch (setting) {
    case "URL":
    case "ENDPOINT":
      return `https://${service}.${dice.pick(words)}.example.com/v${1 + dice.below(3)}/${dice.pick(words)}`;
    case "HOST":
      return `${service}.${namespace}.svc.cluster.local`;
    case "DSN":
      return `https://${dice.hex(32)}@errors.example.com/${dice.below(10_000_000)}`;
    case "API_KEY":
      return dice.text(base64Characters, 40);
    case "CLIENT_ID":
      return dice.uid();
    case "TOPIC":
    case "BUCKET":
    case "PROJECT_ID":
      return `${service}-${dice.hex(6)}`;
    case "REGION":
      return `${dice.pick(["us", "eu", "ap"])}-${dice.pick(["east", "west", "central"])}-${1 + dice.below(3)}`;
    case "ENABLED":
      return dice.pick(["true", "false"]);
    case "MODE":
      return dice.pick(words);
    default:
      return String(dice.below(30_000));
  }
}

function podOf(workload: Workload, { number, version, dice }: { number: number; version: number; dice: Dice }): Pod {
  const name = `${workload.replicaSet}-${suffixOf(number)}`;
  const created = epochSeconds + dice.below(30 * 86_400);
  const updated = created + 5 + version * 600 + dice.below(60);
  const node = new Dice(dice.below(nodeCount), 5);
  const hostIp = `10.${node.below(64)}.${node.below(256)}.${node.below(256)}`;
  const podIp = `100.${64 + dice.below(64)}.${dice.below(256)}.${dice.below(256)}`;
  const token = `kube-api-access-${dice.text(nameCharacters, 5)}`;
  const network = { "cni.projectcalico.org/containerID": dice.hex(64), "cni.projectcalico.org/podIP": `${podIp}/32` };
  const networkFields =
    '{"f:metadata":{"f:annotations":{"f:cni.projectcalico.org/containerID":{},"f:cni.projectcalico.org/podIP":{}}}}';
  const metadata = field(
    1,
    field(1, name) + field(2, `${workload.replicaSet}-`) + field(3, workload.namespace) + field(4),
    field(5, dice.uid()) + field(6) + integer(7, 1) + time(8, created),
    workload.labels + map(12, { ...workload.annotations, ...network }) + workload.owner,
    managedFields("kube-controller-manager", created, workload.fields, ""),
    managedFields("calico", created + 1 + dice.below(4), networkFields, "status"),
    managedFields("kubelet", updated, statusFields.replace("POD_IP", podIp), "status"),
  );
  const tokenMount = mount(token, "/var/run/secrets/kubernetes.io/serviceaccount");
  const spec = field(
    2,
    workload.volumes + field(1, field(1, token), tokenVolume),
    ...workload.containers.map((container) => field(2, container.spec, tokenMount)),
    field(3, "Always") +
      integer(4, 30) +
      field(6, "ClusterFirst") +
      field(8, workload.account) +
      field(9, workload.account),
    field(10, `ip-${hostIp.replaceAll(".", "-")}.compute.internal`),
    scheduling,
  );
  const run = new Dice(number, 6, version);
  const status = field(
    3,
    field(1, "Running"),
    ...conditions.map((type) =>
      field(2, field(1, type), field(2, "True"), field(3), time(4, updated - run.below(5)), field(5), field(6)),
    ),
    field(5, hostIp) + field(6, podIp) + time(7, created),
    ...workload.containers.map(({ name, image, imageId }) => {
      const state = field(2, field(2, time(1, updated - run.below(5))));
      const ids = field(6, image) + field(7, imageId) + field(8, `containerd://${run.hex(64)}`);
      return field(8, field(1, name), state, field(3), integer(4, 1), integer(5, version), ids, integer(9, 1));
    }),
    field(9, "Burstable") + field(12, field(1, podIp)) + field(16, field(1, hostIp)),
  );
  const value = `k8s\0${field(1, field(1, "v1"), field(2, "Pod"))}${field(2, metadata, spec, status)}${field(3)}${field(4)}`;
  return {
    key: keyOf(workload, number),
    value: Buffer.from(value, "latin1"),
  };
}

/** Five characters that look random and differ among the first 14 million pods. */
function suffixOf(number: number): string {
  const base = nameCharacters.length;
  let rest = (number * 7_654_337 + 1_234_567) % base ** 5;
  let suffix = "";
  for (let i = 0; i < 5; i++, rest = Math.floor(rest / base)) suffix += nameCharacters[rest % base];
  return suffix;
}

const tokenVolume = field(
  2,
  field(
    26,
    field(1, field(4, field(1), integer(2, 3607), field(3, "token"))),
    field(1, field(3, field(1, field(1, "kube-root-ca.crt")), field(2, field(1, "ca.crt"), field(2, "ca.crt")))),
    field(1, field(2, field(1, field(1, "namespace"), field(2, field(1, "v1"), field(2, "metadata.namespace"))))),
    integer(2, 420),
  ),
);

const scheduling = [
  field(19, "default-scheduler"),
  ...["not-ready", "unreachable"].map((taint) =>
    field(
      22,
      field(1, `node.kubernetes.io/${taint}`),
      field(2, "Exists"),
      field(3),
      field(4, "NoExecute"),
      integer(5, 300),
    ),
  ),
  integer(25, 0) + integer(30, 1) + field(31, "PreemptLowerPriority"),
].join("");
