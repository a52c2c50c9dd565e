/**
 * The resources whose end stops a member or its clients. A member measures its own rows, and its metrics, `etcdctl doctor`
 * and the console all show those. Nothing here changes how a member serves.
 */

/** The rows of one group have the same remedy. `check` is the name under which doctor reports them. */
export const resourceGroups = {
  disk: { check: "disk", unit: "bytes" },
  inodes: { check: "disk", unit: "count" },
  storage: { check: "quota", unit: "bytes" },
  memory: { check: "quota", unit: "bytes" },
  clients: { check: "connections", unit: "count" },
  address: { check: "connections", unit: "count" },
  peers: { check: "connections", unit: "count" },
  files: { check: "connections", unit: "count" },
  certificate: { check: "certificates", unit: "time" },
  authority: { check: "certificates", unit: "time" },
} as const;

/** The group of each resource. The keys are the values of the metrics' label `resource`. */
export const resourceTable = {
  "data-disk-bytes": "disk",
  "data-disk-inodes": "inodes",
  "wal-disk-bytes": "disk",
  "wal-disk-inodes": "inodes",
  "storage-quota": "storage",
  "memory-quota": "memory",
  "client-connections": "clients",
  "address-connections": "address",
  "peer-connections": "peers",
  "file-descriptors": "files",
  "server-certificate": "certificate",
  "client-ca": "authority",
  "peer-certificate": "certificate",
  "peer-client-certificate": "certificate",
  "peer-ca": "authority",
} as const;

export type Resource = keyof typeof resourceTable;
export type ResourceGroup = keyof typeof resourceGroups;

/** The index of a state is its value in the metrics. */
export const resourceStates = ["ok", "low", "exhausted"] as const;

/** For a certificate, `used` is the member's time and `limit` the end of the validity, both in Unix seconds. */
export interface ResourceUse {
  readonly resource: Resource;
  readonly used: number;
  /** It is 0 for a certificate that is not valid yet. */
  readonly limit: number;
  /** The resource is low when no more than this is left. */
  readonly needed: number;
  readonly state: (typeof resourceStates)[number];
}

/** Unix time in milliseconds. */
export interface ValidityPeriod {
  readonly fromMs: number;
  readonly toMs: number;
}

const certificateWarningSeconds = 30 * 86_400;

/** A member of a later release may report further resources. */
export function isResource(name: string): name is Resource {
  return Object.hasOwn(resourceTable, name);
}

export function groupOf(resource: Resource): (typeof resourceGroups)[ResourceGroup] {
  return resourceGroups[resourceTable[resource]];
}

export interface Amounts extends Pick<ResourceUse, "used" | "limit"> {
  /** The default is a fifth of the limit. */
  readonly needed?: number;
  /** The resource is exhausted when no more than this is left. The default is 0. */
  readonly minimum?: number;
}

export function resourceUse(resource: Resource, amounts: Amounts): ResourceUse {
  const { used, limit, needed = Math.floor(limit / 5), minimum = 0 } = amounts;
  const left = limit - used;
  return { resource, used, limit, needed, state: left <= minimum ? "exhausted" : left <= needed ? "low" : "ok" };
}

/** Short-lived certificates are usually renewed when a third of their time is left, so the warning comes after that. */
export function certificateUse(resource: Resource, { fromMs, toMs }: ValidityPeriod, nowMs: number): ResourceUse {
  return resourceUse(resource, {
    used: Math.floor(nowMs / 1000),
    limit: fromMs > nowMs ? 0 : Math.floor(toMs / 1000),
    needed: Math.min(certificateWarningSeconds, Math.floor((toMs - fromMs) / 5000)),
  });
}
