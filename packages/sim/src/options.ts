/** What a run does, all drawn from its seed. */

import { type IncidentKind, incidentKinds, possibleIncidents } from "./everything/guarantees.js";
import { type LastingFault, memberFaults, slowConditions } from "./lasting/kinds.js";
import { SimRandom } from "./random.js";

/** Kinds of faults; a run has a random subset of them. */
export const faultKinds = [
  "delay",
  "hold",
  "break",
  "isolate",
  "split",
  "one-way",
  "ring",
  "disk-slow",
  "disk-stall",
  "sync-error",
  "kill",
  "power-loss",
  "power-loss-all",
  "pause",
  "clock-rate",
  "wall-jump",
  "mute",
  "silence",
  "reject",
  "damage",
] as const;
/** Only `overrides` choose these, which also strike a member that has no peer to be repaired from. */
const chosenFaultKinds = ["lose-database", "lose-current"] as const;
/** A member falls behind in applying, and is then made leader. That needs a run in which an iteration applies little. */
const laggingLeader = "lagging-leader";
export type FaultKind = (typeof faultKinds)[number] | (typeof chosenFaultKinds)[number] | typeof laggingLeader;

/** Those under which a leader that still takes itself for one has not been replaced. */
const sureFaults: ReadonlySet<FaultKind> = new Set([
  "sync-error",
  "kill",
  "power-loss",
  "power-loss-all",
  "pause",
  "clock-rate",
  "wall-jump",
]);

/** What operators do meanwhile. */
export const operationKinds = ["compact", "move-leader", "member-change", "lease-burst"] as const;
export type OperationKind = (typeof operationKinds)[number];

/** Those that leave the leader who it is. */
const sureOperations: ReadonlySet<OperationKind> = new Set(["compact", "lease-burst"]);

/** What a run with everything on may have, beside `join` and `users`. */
const featureKinds = ["backup", "encryption", "maintenance", "sdk"] as const;
export type Feature = (typeof featureKinds)[number];

const modes = ["one-faulty", "all-slow"] as const;

export interface SimOptions {
  readonly seed: number;
  /** Whether it is a run of everything/run.ts. Only `overrides` choose it, and only then are the next two drawn. */
  readonly everything?: boolean;
  readonly features?: readonly Feature[];
  readonly incidents?: readonly IncidentKind[];
  /**
   * Adds a phase with a fault that lasts, of one member or of all alike; see lasting/phase.ts. Only `overrides` choose it, and
   * only then are the next three drawn.
   */
  readonly mode?: (typeof modes)[number];
  readonly lasting?: LastingFault;
  /** Whom the fault of one member strikes. */
  readonly victim?: "leader" | "follower";
  /** Which members have clients while the fault lasts. */
  readonly clientsAt?: "all" | "one follower";
  /** Virtual seconds of the safety phase, or with a `mode` those of the lasting fault. */
  readonly seconds: number;
  /** Only `overrides` choose two. */
  readonly members: 1 | 2 | 3 | 5;
  /** Whether the first members are restored from a snapshot. Only `overrides` choose it. */
  readonly restored?: boolean;
  /** Members run with `--join` of that form, under an operator of its own. With `one-url` the first member is the only founder. */
  readonly join?: "domain" | "urls" | "one-url" | undefined;
  /** Learners with `--replica`, which are added once the cluster runs. Clients use them like the voters. */
  readonly replicas: number;
  readonly clients: number;
  /** Further clients, which use the SDK and retry their writes. Runs with everything on have their own. */
  readonly retriers: number;
  /** Memory for the results that are kept for repeats: with little, they are soon forgotten. */
  readonly writeRecordBytes: number;
  /** How long an unused token lasts in a run with `retriers`. A short one expires between two attempts. */
  readonly tokenTtlSeconds: number;
  /** Requests per client and virtual second, on average. */
  readonly requestsPerSecond: number;
  readonly keys: number;
  readonly faults: readonly FaultKind[];
  /** Whether members have to wait for a processor again and again, as beside many busy processes. */
  readonly starved: boolean;
  /** Virtual milliseconds between faults, on average. */
  readonly faultIntervalMs: number;
  readonly operations: readonly OperationKind[];
  readonly snapshotCount: number;
  /**
   * More than can be proposed at once: the auditor looks at the log after an iteration, and must find what it
   * committed.
   */
  readonly snapshotCatchupEntries: number;
  readonly segmentSizeBytes: number;
  readonly heartbeatMs: number;
  readonly electionMs: number;
  readonly backendBatchIntervalMs: number;
  readonly backendBatchLimit: number;
  readonly compactionBatchLimit: number;
  readonly maxWals: number;
  readonly walBytesMax: number;
  /** Whether snapshots travel as streams, and not as the bbolt images that Go members take. */
  readonly rowStreams: boolean;
  /** Whether those streams may hold whole leaves, and not only rows. */
  readonly leafStreams: boolean;
  /** Whether compactions are hashed from held roots, as those of a large database are. */
  readonly detachedHashes: boolean;
  /** A follower that has missed more gets a snapshot. */
  readonly walCatchUpBytesMax: number;
  readonly preVote: boolean;
  /** Whether members that start skip most of the first election timeout, once they reach a quorum. */
  readonly headStart: boolean;
  /** The `--leader-priority` of the machines, in the order in which they are added. Further ones start the list again. */
  readonly priorities: readonly number[];
  /** The members' `--leader-takeover`. */
  readonly takeovers: boolean;
  readonly progressNotifyMs: number;
  /** Whether clients use leases. Without, what they saw is also searched for an order, key by key. */
  readonly leases: boolean;
  /**
   * Whether clients revoke more often, and then ask any member to keep the lease alive all the same. Only where a
   * leader is replaced when it is gone or paused: one that is cut off or slow renews it, as etcd's does, until it
   * knows.
   */
  readonly renewsRevoked: boolean;
  /** Whether authentication is on, and clients are users whose permissions change. */
  readonly users: boolean;
  /** Ranges that a transaction on two keys reads beside: with some, it is not applied at once. */
  readonly txnReads: number;
  /** Bytes that values are filled up to; 0 = short ones. */
  readonly valueBytes: number;
  /** How often a fault of a member is one of the leader. */
  readonly leaderChance: number;
  /** Limits of raft: bytes of entries in one message, and messages on the way to one follower. */
  readonly messageBytesMax: number;
  readonly inflightMessagesMax: number;
  /** How much is applied in one event-loop iteration: with little, entries go on over several. */
  readonly applyUnitsPerTurn: number;
  /** Buffered bytes that start a commit: with few, such entries are staged in parts. */
  readonly commitBytes: number;
  /** Whether a WAL write on the event loop, which only a member without peers makes, takes virtual time. */
  readonly holdsUpLoop: boolean;
  /** Whether the database is often not in memory, so that readers wait for fetches. */
  readonly coldDisk: boolean;
  /** Milliseconds for which a leader may hold back appends; 0 = never, above 10 also while clients wait at followers. */
  readonly heldMsMax: number;
  /** Events that a watch stream holds before its watchers fall behind. */
  readonly watchEventsMax: number;
  /** Revisions in one step of catching up, and watchers in one round of it. */
  readonly watchSyncRevisions: number;
  readonly watchSyncWatchers: number;
  /** Bytes that a client's connection holds before the server waits. */
  readonly clientBufferBytes: number;
  /** Virtual milliseconds between operations, on average. */
  readonly operationIntervalMs: number;
  /**
   * Faults and operations that happen, by their names; undefined = all. For shrinking: the others stay as they were.
   */
  readonly only: readonly string[] | undefined;
}

/** Options that are not drawn from the seed. */
export type Overrides = Partial<Omit<SimOptions, "seed">>;

export const defaultSeconds = 20;

/** The options of a seed; `overrides` shrink or fix some of them, without shifting the others. */
export function drawOptions(seed: number, overrides: Overrides = {}): SimOptions {
  const { draw, pick, choose } = drawsOf(seed);
  const heartbeatMs = pick("heartbeat", [20, 100, 100, 200]);
  const onlySure = draw("onlySure").chance(0.15);
  // Few kinds, so that each comes often: many at once hide what one alone would show.
  const possibleFaults = onlySure ? faultKinds.filter((kind) => sureFaults.has(kind)) : faultKinds;
  const faults: FaultKind[] = [...choose(possibleFaults, pick("faultCount", [0, 1, 1, 2, 2, 4, 8]))];
  const applyUnitsPerTurn = pick("applyUnits", [4, 3000, 3000]);
  if (applyUnitsPerTurn === 4 && !onlySure && draw(laggingLeader).chance(0.4)) faults.push(laggingLeader);
  const operations = operationKinds.filter((kind) => draw(kind).chance(0.5) && (!onlySure || sureOperations.has(kind)));
  const leases = onlySure || draw("leases").chance(0.7);
  const isSure = faults.every((kind) => sureFaults.has(kind)) && operations.every((kind) => sureOperations.has(kind));
  const renewsRevoked = leases && isSure && draw("renewsRevoked").chance(0.9);
  const drawn: SimOptions = {
    ...{ seed, seconds: defaultSeconds },
    members: pick("members", [1, 3, 3, 3, 5] as const),
    replicas: overrides.replicas ?? pick("replicas", [0, 0, 0, 0, 1, 1, 2, 3]),
    clients: draw("clients").between(4, 16),
    retriers: pick("retriers", [0, 0, 2, 4]),
    writeRecordBytes: pick("writeRecordBytes", [3000, 1 << 25, 1 << 25]),
    tokenTtlSeconds: pick("tokenTtl", [1, 300]),
    requestsPerSecond: pick("requestsPerSecond", [2, 5, 10, 20]),
    keys: pick("keys", [3, 10, 40]),
    faults,
    starved: draw("starved").chance(0.15),
    faultIntervalMs: pick("faultInterval", [300, 1000, 3000]),
    operations,
    snapshotCount: pick("snapshotCount", [10, 50, 100, 1000, 10_000]),
    snapshotCatchupEntries: pick("snapshotCatchupEntries", [50, 100, 5000]),
    segmentSizeBytes: pick("segmentSize", [4096, 16_384, 65_536, 262_144]),
    heartbeatMs,
    electionMs: heartbeatMs * pick("electionTicks", [5, 10, 20]),
    backendBatchIntervalMs: pick("backendBatchInterval", [5, 100, 100, 1000]),
    backendBatchLimit: pick("backendBatchLimit", [1, 20, 10_000]),
    compactionBatchLimit: pick("compactionBatchLimit", [1, 10, 1000]),
    maxWals: pick("maxWals", [0, 1, 5]),
    walBytesMax: pick("walBytes", [100_000, 1e9, 1e9]),
    walCatchUpBytesMax: pick("walCatchUpBytes", [0, 20_000, 1e9, 1e9]),
    rowStreams: draw("rowStreams").chance(0.7),
    leafStreams: draw("leafStreams").chance(0.65),
    detachedHashes: draw("detachedHashes").chance(0.5),
    preVote: draw("preVote").chance(0.8),
    headStart: draw("headStart").chance(0.5),
    // A handover replaces a leader that is alive, which `renewsRevoked` rules out.
    priorities: renewsRevoked ? [] : pick("priorities", [[], [], [], [1, 0, 0], [0, 1, 1], [0, 2, 1, 0, 3]]),
    takeovers: !renewsRevoked && draw("takeovers").chance(0.9),
    progressNotifyMs: pick("progressNotify", [100, 600, 10_000]),
    leases,
    renewsRevoked,
    users: draw("users").chance(0.2),
    txnReads: pick("txnReads", [0, 0, 0, 3]),
    valueBytes: pick("valueBytes", [0, 0, 0, 1000, 20_000]),
    leaderChance: pick("leaderChance", [0, 0.3, 0.8]),
    messageBytesMax: pick("messageBytes", [0, 2000, 1 << 20, 1 << 20]),
    inflightMessagesMax: pick("inflightMessages", [2, 512, 512]),
    applyUnitsPerTurn,
    commitBytes: pick("applyUnits", [pick("commitBytes", [50, 1 << 23]), 1 << 23, 1 << 23]),
    holdsUpLoop: draw("holdsUpLoop").chance(0.4),
    coldDisk: draw("coldDisk").chance(0.3),
    heldMsMax: pick("noticeHeld", [10, 10, 50, 200]),
    watchEventsMax: pick("watchEvents", [1, 8, 16_384, 16_384]),
    watchSyncRevisions: pick("watchSyncRevisions", [1, 10, 1000]),
    watchSyncWatchers: pick("watchSyncWatchers", [1, 512]),
    clientBufferBytes: pick("clientBuffer", [200, 2000, 64 * 1024]),
    operationIntervalMs: pick("operationInterval", [200, 700, 2000]),
    only: undefined,
  };
  return { ...drawn, ...drawVariant(drawn, overrides), ...overrides };
}

function drawVariant(drawn: SimOptions, overrides: Overrides): Overrides {
  if (overrides.mode !== undefined) return drawLasting(drawn, overrides);
  return overrides.everything === true ? drawEverything(drawn) : drawSparing(drawn);
}

/** What differs in a run with a lasting fault. The promises are made for the default timeouts and limits. */
function drawLasting(drawn: SimOptions, { mode, lasting: chosen }: Overrides): Overrides {
  const { pick } = drawsOf(drawn.seed);
  const lasting = chosen ?? pick<LastingFault>("lasting", mode === "all-slow" ? slowConditions : memberFaults);
  // The others leave something behind when they are healed.
  const passing = drawn.faults.filter((kind) => !["damage", "clock-rate", laggingLeader].includes(kind));
  return {
    lasting,
    takeovers: true,
    victim: pick("victim", ["leader", "leader", "follower"] as const),
    clientsAt: pick("clients at", ["all", "one follower"] as const),
    members: pick("lasting members", [3, 3, 5] as const),
    faults: mode === "all-slow" ? [] : pick("lasting faults", [[], passing]),
    ...{ operations: [], replicas: 0, retriers: 0, clients: 2, requestsPerSecond: 2, valueBytes: 0, priorities: [] },
    ...{ heartbeatMs: 100, electionMs: 1000, preVote: true, heldMsMax: 10, applyUnitsPerTurn: 3000 },
    ...{ messageBytesMax: 1 << 20, inflightMessagesMax: 512, segmentSizeBytes: 1 << 22, walBytesMax: 1e9 },
    ...{ snapshotCount: 10_000, snapshotCatchupEntries: 5000, watchEventsMax: 16_384, clientBufferBytes: 64 * 1024 },
    // A database that hangs holds up apply once this many operations wait.
    ...{ backendBatchLimit: 20, backendBatchIntervalMs: 100, commitBytes: 1 << 23 },
    ...{ users: false, starved: false, renewsRevoked: false },
  };
}

/** Some runs with replicas leave the voters alone. A run with everything on has an incident for that. */
function drawSparing({ seed, replicas, operations }: SimOptions): Overrides {
  if (replicas === 0 || !drawsOf(seed).draw("sparesVoters").chance(0.3)) return {};
  return { faults: [], starved: false, operations: operations.filter((kind) => sureOperations.has(kind)) };
}

/** Whether only the replicas of an ordinary run have faults, so that the voters must stay available. */
export function sparesVoters({ replicas, faults, operations, starved, join }: SimOptions): boolean {
  const isCalm = faults.length === 0 && !starved && operations.every((kind) => sureOperations.has(kind));
  return replicas > 0 && isCalm && join === undefined;
}

/** Throws at an option that does not exist, and at values with which a run would check nothing. */
export function checkOverrides(overrides: Overrides): void {
  const known = { ...drawOptions(1, { everything: true, restored: false }), ...drawOptions(1, { mode: "all-slow" }) };
  const unknown = Object.keys(overrides).find((name) => !Object.hasOwn(known, name));
  if (unknown !== undefined) throw new Error(`no option is named ${unknown}`);
  for (const name of ["seconds", "clients"] as const) {
    if (!((overrides[name] ?? 1) > 0)) throw new Error(`${name} must be a number above 0`);
  }
  const { mode, lasting, everything } = overrides;
  if (mode !== undefined && !modes.includes(mode)) throw new Error(`mode must be ${modes.join(" or ")}`);
  if (mode !== undefined && everything === true) throw new Error("a run with everything on has no mode");
  const possible: readonly string[] = mode === undefined ? [] : mode === "all-slow" ? slowConditions : memberFaults;
  if (lasting !== undefined && !possible.includes(lasting)) {
    throw new Error(`lasting has no kind ${lasting} in this mode; there are ${possible.join(", ") || "none"}`);
  }
  const lists = {
    faults: [...faultKinds, ...chosenFaultKinds, laggingLeader],
    operations: operationKinds,
    features: featureKinds,
    incidents: incidentKinds,
  };
  for (const name of Object.keys(lists) as (keyof typeof lists)[]) {
    const kinds: readonly string[] = lists[name];
    const wrong = [...(overrides[name] ?? [])].find((kind) => !kinds.includes(kind));
    if (wrong !== undefined) throw new Error(`${name} has no kind ${wrong}; there are ${kinds.join(", ")}`);
  }
}

/** What differs in a run with everything on. */
function drawEverything(drawn: SimOptions): Overrides {
  const { draw, pick, choose } = drawsOf(drawn.seed);
  const join = draw("static").chance(0.2) ? undefined : pick("join", ["domain", "domain", "urls", "one-url"] as const);
  const features = featureKinds.filter((kind) => draw(`feature ${kind}`).chance(0.6));
  const members = draw("everything five").chance(0.1) ? 5 : pick("everything members", [1, 3, 3, 3, 3] as const);
  return {
    seconds: 2 * defaultSeconds,
    ...{ join, features, members },
    // A run has time for about ten incidents. With few kinds, one follows another of its kind.
    incidents: choose(
      possibleIncidents({ ...drawn, join, features, members }),
      pick("incidentCount", [2, 3, 5, 8, 14]),
    ),
    users: draw("everything users").chance(0.4),
    // Damage is an incident here. Fewer faults and requests leave time for the incidents.
    faults: drawn.faults.filter((kind) => kind !== "damage" && kind !== laggingLeader),
    faultIntervalMs: pick("everything faultInterval", [1000, 3000, 6000]),
    clients: draw("everything clients").between(2, 4),
    requestsPerSecond: pick("everything requestsPerSecond", [1, 2, 5]),
    valueBytes: pick("everything valueBytes", [0, 300]),
    heartbeatMs: pick("everything heartbeat", [100, 200, 200]),
    electionMs: 1000,
    preVote: true,
    starved: false,
    tokenTtlSeconds: 300,
    renewsRevoked: false,
  };
}

/** Each option has a stream of its own, so that one that is added leaves the others of a seed as they were. */
function drawsOf(seed: number) {
  const draw = (name: string): SimRandom => new SimRandom(seed, `option ${name}`);
  /** That many of them, each as likely as the others. */
  const choose = <T extends string>(values: readonly T[], count: number): readonly T[] => {
    const ranked = values.map((value) => ({ value, rank: draw(value).fraction() })).sort((a, b) => a.rank - b.rank);
    const chosen = new Set(ranked.slice(0, count).map(({ value }) => value));
    return values.filter((value) => chosen.has(value));
  };
  return { draw, choose, pick: <T>(name: string, values: readonly T[]): T => draw(name).pick(values) };
}

/** Whether the options have these values. Their lists may have more items. */
export function hasDrawn(options: SimOptions, wanted: Overrides): boolean {
  return Object.entries(wanted).every(([name, value]) => {
    const drawn = options[name as keyof Overrides];
    return Array.isArray(value) && Array.isArray(drawn) ? value.every((item) => drawn.includes(item)) : drawn === value;
  });
}

export function describeOptions(options: SimOptions): string {
  return Object.entries(options)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `${name}=${Array.isArray(value) ? value.join(",") || "none" : String(value)}`)
    .join(" ");
}
