/**
 * A whole cluster of production members in one process: machines that keep their disks, and the incarnations that run
 * on them. A member is assembled as `startMember` in the server's embed.ts does, over simulated ports, and served
 * in-process instead of through sockets.
 */

import { connectInProcess, type InProcessConnection } from "@etcd-ts/grpc";
import {
  type AssembledMember,
  BootstrapError,
  configFromFlags,
  type DiskError,
  type Env,
  enterCluster,
  HealthService,
  type Logger,
  type Member,
  type MemberConfig,
  type MemberLimits,
  type MemberMetrics,
  memberServices,
  publishAttributes,
  RecoveryService,
} from "@etcd-ts/server/internal";
import { Incarnation } from "./incarnation.js";
import { founderNames, hostOf, joinFlags, mountJoinFiles } from "./join-setup.js";
import type { SimOptions } from "./options.js";
import type { SimRandom } from "./random.js";
import { restoreRole } from "./restore.js";
import { DiskContent, type DiskFaults, quietDisk } from "./sim-disk.js";
import { createSimEnv, type Machine } from "./sim-env.js";
import { SimNetworkFabric } from "./sim-network.js";
import type { World } from "./world.js";

/** A supervisor starts a member again after this long. */
const restartDelayMs = 200;

/** What runs on a machine. */
export interface Running {
  readonly incarnation: Incarnation;
  member: Member | undefined;
  log: AssembledMember["log"] | undefined;
  /** What serves `etcdctl recover`. It is set with `member`, except in runs with `--everything`. */
  recovery?: RecoveryService;
  /** Set once clients are served. */
  connection: InProcessConnection | undefined;
}

export class Node {
  readonly name: string;
  readonly machine: Machine;
  readonly peerUrl: string;
  readonly clientUrl: string;
  /** Started with `--initial-cluster-state existing`. */
  readonly joins: boolean;
  initialCluster: string;
  running: Running | undefined;
  diskFaults: DiskFaults = quietDisk;
  /** Removed from the cluster: never to be started again. */
  removed = false;
  restarts = 0;
  isRestored = false;
  /** It has closed for a recovery, and its next start stands for opening again in the same process. A crash ends that. */
  isReopening = false;
  /** It runs with `--replica`, and never with `--join`. */
  isReplica = false;
  /** The id under which it last ran. With `--join` it may change. */
  memberId: bigint | undefined;
  /** It has served clients at some time. Only runs with `--everything` record this. */
  hasServed = false;
  /** In place of the usual ones, from its next start. */
  flags: Readonly<Record<string, string>> = {};
  /** What its `--cluster-size-file` holds. */
  clusterSize = 0;
  /** Its database was damaged or lost at some time. No other member may ever be quarantined. */
  wasDamaged = false;
  /** Brings back the files that were lost, as the operator does if the member refuses to start. */
  putBack: (() => void) | undefined;

  constructor(name: string, machine: Machine, joins: boolean, initialCluster: string) {
    this.name = name;
    this.machine = machine;
    this.peerUrl = `http://${machine.host}`;
    this.clientUrl = `http://${name}:2379`;
    this.joins = joins;
    this.initialCluster = initialCluster;
  }

  get member(): Member | undefined {
    return this.running?.member;
  }

  /** Whether clients are served. */
  get serving(): boolean {
    return this.running?.connection !== undefined;
  }
}

export interface ClusterEvents {
  /** The network of another cluster, which this one shares. */
  readonly fabric?: SimNetworkFabric;
  /** Where a member that is started counts. */
  metrics(): MemberMetrics;
  /** A member did what it never may. */
  violation(reason: string): void;
  /** After every event-loop iteration of a member. */
  iterationEnded(node: Node, running: Running): void;
  log(node: Node, level: string, message: string, fields: Readonly<Record<string, unknown>> | undefined): void;
  /** Starts the process in another way than `#open`, and judges its failures and its quarantine. */
  launch?(node: Node, running: Running, parts: LaunchParts): void;
}

export interface LaunchParts {
  readonly env: Env;
  readonly limits: MemberLimits;
  config(moreFlags: Readonly<Record<string, string>>): MemberConfig;
}

export function peerUrlOf(name: string): string {
  return `http://${name}:2380`;
}

export class Cluster {
  readonly world: World;
  readonly fabric: SimNetworkFabric;
  readonly nodes: Node[] = [];
  readonly #random: SimRandom;
  readonly #options: SimOptions;
  readonly #events: ClusterEvents;

  constructor(world: World, random: SimRandom, options: SimOptions, events: ClusterEvents) {
    this.world = world;
    this.#random = random;
    this.#options = options;
    this.#events = events;
    this.fabric = events.fabric ?? new SimNetworkFabric(world, random.split("network"));
    const names = founderNames(options);
    const initialCluster = names.map((name) => `${name}=${peerUrlOf(name)}`).join(",");
    for (const name of names) this.addNode(name, false, initialCluster).clusterSize = options.members;
  }

  start(): void {
    for (const node of this.nodes) {
      if (this.#options.join === undefined) this.boot(node);
      else this.world.schedule(this.#random.exponential(500), () => this.boot(node));
    }
  }

  /** A machine for a member that was added to the cluster. */
  join(name: string, initialCluster: string): Node {
    const node = this.addNode(name, true, initialCluster);
    this.boot(node);
    return node;
  }

  /** A machine for a learner that was added to the cluster. It is not started. */
  addReplica(name: string): Node {
    const node = this.#addMachine(name, new URL(peerUrlOf(name)).host, true, "");
    node.isReplica = true;
    return node;
  }

  get serving(): readonly Node[] {
    return this.nodes.filter((node) => node.serving);
  }

  get leader(): Node | undefined {
    let found: Node | undefined;
    for (const node of this.nodes) {
      if (node.member?.isLeader !== true) continue;
      if (found === undefined || node.member.appliedTerm > (found.member?.appliedTerm ?? 0)) found = node;
    }
    return found;
  }

  /**
   * `--initial-cluster` for a member that was added, from the leader or whoever else runs. Undefined when none of them
   * knows the new member: after a restart a member may not yet have applied the entry that added it.
   */
  describeMembers(newPeerUrl: string): string | undefined {
    const lists = [this.leader, ...this.nodes].map((node) => node?.member?.membership.members());
    const members = lists.find((list) => list?.some(({ peerUrls }) => peerUrls.includes(newPeerUrl)));
    return members?.flatMap(({ peerUrls }) => peerUrls.map((url) => `${new URL(url).hostname}=${url}`)).join(",");
  }

  /** Ends the process at once; what it wrote stays in the page cache, and goes too with the power. */
  crash(node: Node, options: { readonly losesPower: boolean; readonly downMs: number }): void {
    const { running } = node;
    node.isReopening = false;
    if (running === undefined) return;
    node.running = undefined;
    running.incarnation.kill();
    running.connection?.close();
    for (const content of node.machine.databases.values()) content.crash(this.#random);
    if (options.losesPower) node.machine.disk.losePower(this.#random, node.diskFaults.keepsUnsynced);
    if (node.removed) return;
    this.world.schedule(options.downMs, () => this.boot(node));
  }

  /** The member was removed: its machine is switched off before long, if it has not noticed by then. */
  retire(node: Node): void {
    node.removed = true;
    this.world.schedule(this.#random.exponential(3000), () => this.crash(node, { losesPower: false, downMs: 0 }));
  }

  boot(node: Node): void {
    if (node.running !== undefined || node.removed) return;
    node.restarts++;
    if (node.isReplica) node.initialCluster = this.describeMembers(node.peerUrl) ?? `${node.name}=${node.peerUrl}`;
    const incarnation = new Incarnation(this.world, {
      crashed: (error) => this.#events.violation(`${node.name} crashed: ${error.stack ?? error.message}`),
      iterationEnded: () => {
        if (node.running?.member === undefined) return;
        this.#events.iterationEnded(node, node.running);
        if (this.#events.launch !== undefined) return;
        const { finding } = node.running.member.quarantine;
        const isExplained = finding === undefined || (node.wasDamaged && !finding.includes("of the majority"));
        if (!isExplained) this.#events.violation(`${node.name} is quarantined: ${finding}`);
      },
    });
    const running: Running = { incarnation, member: undefined, log: undefined, connection: undefined };
    node.running = running;
    if (this.#events.launch !== undefined) {
      const config: LaunchParts["config"] = (moreFlags) => this.#configOf(node, moreFlags);
      return this.#events.launch(node, running, {
        env: this.#envOf(node, incarnation),
        limits: this.#limits(node),
        config,
      });
    }
    this.#open(node, running).catch((error: unknown) => {
      if (!incarnation.alive) return;
      const cause = error instanceof Error ? error : new Error(String(error));
      this.#events.log(node, "warn", "does not start", { error: cause.message });
      const mayRefuse = node.joins || node.putBack !== undefined;
      node.putBack?.();
      node.putBack = undefined;
      const isExpected = isDiskError(cause) || (mayRefuse && cause instanceof BootstrapError);
      // Others may have been added or removed since: the operator corrects the flag.
      if (node.joins) node.initialCluster = this.describeMembers(node.peerUrl) ?? node.initialCluster;
      if (!isExpected) this.#events.violation(`${node.name} does not start: ${cause.stack ?? cause.message}`);
      this.crash(node, { losesPower: false, downMs: restartDelayMs });
    });
  }

  /** A process beside the stopped member, with its settings and its disk. */
  toolOn(node: Node): { readonly env: Env; readonly config: MemberConfig; end(): void } {
    const incarnation = new Incarnation(this.world, {
      crashed: (error) => this.#events.violation(String(error.stack)),
    });
    return { env: this.#envOf(node, incarnation), config: this.#configOf(node), end: () => incarnation.kill() };
  }

  /** An empty machine, which is not started. */
  addNode(name: string, joins = false, initialCluster = ""): Node {
    return this.#addMachine(name, hostOf(this.#options, name), joins, initialCluster);
  }

  #addMachine(name: string, host: string, joins: boolean, initialCluster: string): Node {
    const machine: Machine = {
      host,
      disk: new DiskContent(),
      databases: new Map(),
      clockRate: 1,
      wallOffsetMs: 0,
      aim: undefined,
    };
    const node = new Node(name, machine, joins, initialCluster);
    this.nodes.push(node);
    return node;
  }

  /** See `startMember` in embed.ts: the same steps in the same order. */
  async #open(node: Node, running: Running): Promise<void> {
    const { incarnation } = running;
    const config = this.#configOf(node);
    const env = this.#envOf(node, incarnation);
    const failed = (error: Error): void => this.#memberFailed(node, running, error);
    if (this.#options.restored === true && !node.joins && !node.isRestored) {
      await restoreRole(env, config);
      node.isRestored = true;
    }
    const rejoins = config.join !== undefined;
    if (rejoins) mountJoinFiles(env.disk, () => node.clusterSize);
    const opened = await enterCluster(env, config, {
      listenUrls: [node.peerUrl],
      hasFreshPlan: node.isReopening,
      ...{ restore: async () => {}, backedUpRevision: async () => 0, onWaiting: () => {} },
      metrics: this.#events.metrics(),
      limits: this.#limits(node),
      failed,
      removed: (reason) => {
        if (reason !== undefined && !rejoins) this.#events.log(node, "warn", "server error", { reason });
        if (!rejoins) node.removed = true;
        failed(new RemovedError("removed"));
      },
    });
    if (!incarnation.alive) return;
    const { member, versions, corruption, repairer } = opened;
    running.log = opened.log;
    node.memberId = member.memberId;
    node.putBack = undefined;
    const health = new HealthService();
    const services = memberServices(member, health, {
      maxTxnOps: config.maxTxnOps,
      maxRequestBytes: config.maxRequestBytes,
      strictReconfigCheck: config.strictReconfigCheck,
      progressNotifyMs: config.watchProgressNotifyIntervalMs,
    });
    const inconsistency = await corruption.checkInitially();
    if (!incarnation.alive) return;
    if (inconsistency !== undefined) return this.#events.violation(`${node.name}: ${inconsistency}`);
    await opened.connect([node.peerUrl]);
    if (!incarnation.alive) return;
    running.member = member;
    running.recovery = new RecoveryService(env, config, member);
    member.start();
    corruption.start();
    repairer.start();
    opened.autoMembership?.start();
    await repairer.whenWhole();
    versions.start();
    await publishAttributes(member, { name: node.name, clientUrls: [node.clientUrl] }, () => false);
    if (!incarnation.alive) return;
    const { clientBufferBytes } = this.#options;
    running.connection = connectInProcess(services, env.clock, {
      unsentHighWaterBytes: clientBufferBytes,
      unsentLowWaterBytes: clientBufferBytes / 2,
    });
  }

  #envOf(node: Node, incarnation: Incarnation): Env {
    const logger: Logger = {
      log: (level, message, fields) => {
        if (incarnation.alive) this.#events.log(node, level, message, fields);
      },
    };
    const random = this.#random.split(`${node.name}.${node.restarts}`);
    return createSimEnv({
      incarnation,
      machine: node.machine,
      random,
      fabric: this.fabric,
      diskFaults: () => node.diskFaults,
      holdsUpLoop: this.#options.holdsUpLoop,
      rowStreams: this.#options.rowStreams,
      leafStreams: this.#options.leafStreams,
      coldDisk: this.#options.coldDisk,
      readsFromDisk: this.#options.faults.includes("damage") || node.isReplica || this.#events.launch !== undefined,
      logger,
      exited: () => {},
    });
  }

  #limits(node: Node): MemberLimits {
    const options = this.#options;
    return {
      segmentSizeBytes: options.segmentSizeBytes,
      walBytesMax: options.walBytesMax,
      walCatchUpBytesMax: options.walCatchUpBytesMax,
      messageBytesMax: options.messageBytesMax,
      inflightMessagesMax: options.inflightMessagesMax,
      applyUnitsPerTurn: options.applyUnitsPerTurn,
      // Every other member does, so that the two ways of hashing are compared.
      detachesAllHashes: options.detachedHashes && this.nodes.indexOf(node) % 2 === 0,
      commitBytes: options.commitBytes,
      writeRecordBytes: options.writeRecordBytes,
      pacing: { heldMsMax: options.heldMsMax, quietAfterMs: options.heldMsMax > 10 ? 0 : 1000 },
      // Small, so that runs write several bases and most restarts load one.
      checkpoint: {
        revisionsMin: 10,
        dataBytesMin: 1 << 20,
        appendMs: 500,
        appendBytes: 512,
        appendValueBytes: 1 << 20,
        changesBytesMin: 1024,
        compactionWaitMs: 0,
        pieceBytes: 128,
        retryMs: 1000,
      },
      // Small, so that records are also read from the database.
      recordRing: { ringSizeBytes: 64 * 1024, ringBufferBytes: 16 * 1024 },
      watch: {
        streamLimits: { eventsMax: options.watchEventsMax },
        syncRevisionsMax: options.watchSyncRevisions,
        syncWatchersMax: options.watchSyncWatchers,
      },
    };
  }

  #memberFailed(node: Node, running: Running, error: Error): void {
    if (!running.incarnation.alive) return;
    const isExpected = node.removed || error instanceof RemovedError || isDiskError(error);
    if (!isExpected) this.#events.violation(`${node.name} failed: ${error.stack ?? error.message}`);
    // After a failed sync the page cache is not to be trusted, so that the power goes too.
    const losesPower = this.#random.chance(0.5);
    this.world.schedule(0, () => {
      if (node.running === running) this.crash(node, { losesPower, downMs: restartDelayMs });
    });
  }

  #configOf(node: Node, moreFlags: Readonly<Record<string, string>> = {}): MemberConfig {
    const options = this.#options;
    const loaded = configFromFlags({
      name: node.name,
      "data-dir": `/${node.name}`,
      "listen-peer-urls": "http://127.0.0.1:2380",
      "listen-client-urls": "http://127.0.0.1:2379",
      "advertise-client-urls": node.clientUrl,
      "initial-advertise-peer-urls": node.peerUrl,
      ...(options.join === undefined || node.isReplica
        ? { "initial-cluster": node.initialCluster, "initial-cluster-state": node.joins ? "existing" : "new" }
        : joinFlags(options)),
      ...(node.isReplica ? { replica: "true" } : {}),
      "max-learners": String(options.replicas + 1),
      "heartbeat-interval": String(options.heartbeatMs),
      "election-timeout": String(options.electionMs),
      "snapshot-count": String(options.snapshotCount),
      "snapshot-catchup-entries": String(options.snapshotCatchupEntries),
      "max-wals": String(options.maxWals),
      "backend-batch-interval": `${options.backendBatchIntervalMs}ms`,
      "backend-batch-limit": String(options.backendBatchLimit),
      "compaction-batch-limit": String(options.compactionBatchLimit),
      "compaction-sleep-interval": "1ms",
      "compact-hash-check-time": "2s",
      "pre-vote": String(options.preVote),
      "initial-election-tick-advance": String(options.headStart),
      "watch-progress-notify-interval": `${options.progressNotifyMs}ms`,
      "strict-reconfig-check": "true",
      "leader-takeover": String(options.takeovers),
      "leader-priority": String(options.priorities[this.nodes.indexOf(node) % options.priorities.length] ?? 0),
      ...(options.retriers > 0 && options.users ? { "auth-token-ttl": String(options.tokenTtlSeconds) } : {}),
      ...node.flags,
      ...moreFlags,
    });
    if (loaded.kind !== "run") throw new Error(loaded.kind === "refused" ? loaded.error : loaded.text);
    return loaded.config;
  }
}

class RemovedError extends Error {}

export function isDiskError(error: unknown): error is DiskError {
  if (!(error instanceof Error)) return false;
  return error.name === "DiskError" || isDiskError(error.cause);
}
