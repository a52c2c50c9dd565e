/**
 * The installation of a run with everything on: machines, their processes and flags, the bucket, and the clusters that
 * they have formed so far. It judges how processes start and end, and knows what is wrong at any moment.
 */

import { BootstrapError, type EnteredMember, isDamage, type Member, MemberMetrics } from "@etcd-ts/server/internal";
import { AutoOperator } from "../auto-operator.js";
import { Cluster, isDiskError, type LaunchParts, type Node, type Running } from "../cluster.js";
import { isDamaged } from "../damage.js";
import { founderCount, founderNames } from "../join-setup.js";
import type { Feature, SimOptions } from "../options.js";
import { SimRandom } from "../random.js";
import { Replicas } from "../replicas.js";
import { RevisionAuditor } from "../revision-auditor.js";
import type { ClientNetwork } from "../sdk/transport.js";
import { World } from "../world.js";
import { BackupChecker } from "./backup-checker.js";
import { type Bucket, bucketUrl } from "./bucket.js";
import { Canary } from "./canary.js";
import type { Situation } from "./guarantees.js";
import type { Loader } from "./loader.js";
import { MemberProcess } from "./member-process.js";
import { ageKey } from "./node-host.js";
import { recoveryStart } from "./quorum-recovery.js";
import { type Moment, Timeline, type TimelineStart } from "./timeline.js";
import { Tool } from "./workstation.js";

export interface SitePorts {
  readonly loader: Loader;
  readonly log: ((line: string) => void) | undefined;
  iterationEnded(node: Node): void;
}

const restartDelayMs = 500;
const pollMs = 50;

export class Site {
  readonly options: SimOptions;
  readonly world: World;
  readonly cluster: Cluster;
  readonly loader: Loader;
  readonly backups: BackupChecker;
  readonly canary: Canary;
  readonly replicas: Replicas;
  /** Oldest first. */
  readonly timelines: Timeline[] = [];
  autoOperator: AutoOperator | undefined;
  /** Of all members. */
  readonly flags: Record<string, string>;

  /** Machines whose volume holds an identity that is not theirs any more. */
  readonly staleIds: Map<Node, bigint> = new Map();
  readonly earlierReleases: Set<Node> = new Set();
  /** How the next cluster begins; undefined while one exists. */
  expected: "founding" | "recovery" | "forced start" | undefined = "founding";
  /** The state of the snapshot from which the operator has made the founders' data directories. */
  restoredSnapshot: Moment | undefined;
  /** The member that the operator has stopped for a forced start. */
  forcedMember: EnteredMember | undefined;
  /** While set, an outsider may serve clients: it cannot know better. */
  toleratesOutsider = false;
  /** While set, members may refuse to start, or stop because of damage. */
  toleratesRefusal = false;
  /** Why each machine last refused to start. */
  readonly refusals: Map<Node, string> = new Map();
  /** Time that all wall clocks have skipped. */
  skippedMs = 0;
  cleanStops = 0;
  violation: string | undefined;
  readonly #ports: SitePorts;
  readonly #random: SimRandom;
  readonly #revisions = new RevisionAuditor((reason) => this.report(reason));
  readonly #processes = new Map<Node, MemberProcess>();
  /** The revision that each machine has logged as restored. */
  readonly #restored = new Map<Node, number>();

  constructor(options: SimOptions, ports: SitePorts) {
    this.options = options;
    this.loader = ports.loader;
    this.#ports = ports;
    this.#random = new SimRandom(options.seed, "site");
    const violation = (reason: string): void => this.report(reason);
    this.world = new World({ livelocked: violation });
    this.cluster = new Cluster(this.world, this.#random.split("cluster"), options, {
      metrics: () => new MemberMetrics({ extensive: false }),
      violation,
      launch: (node, running, parts) => this.#launch(node, running, parts),
      iterationEnded: (node, running) => {
        this.autoOperator?.observe(node);
        if (!this.#isBehindRecovery(running.member)) this.timeline?.raft.iterationEnded(node, running);
        this.canary.observe(node);
        for (const process of this.#processes.values()) if (process.isOutsider) this.#observeOutsider(process);
        ports.iterationEnded(node);
      },
      log: (node, level, message, fields) => {
        this.checkText(node.name, fields?.["error"]);
        if (message.startsWith("restored the") && typeof fields?.["revision"] === "number")
          this.#restored.set(node, fields["revision"]);
        this.say(() => `${node.name} ${level} ${message} ${fields === undefined ? "" : JSON.stringify(fields)}`);
      },
    });
    this.backups = new BackupChecker(this);
    this.canary = new Canary(this);
    this.replicas = new Replicas(this.cluster, new SimRandom(options.seed, "replicas"), options, {
      note: (event) => this.note(event),
      violation,
    });
    this.autoOperator = this.#newAutoOperator();
    this.flags = {
      ...(options.join === undefined ? {} : { "join-stable-time": "1500ms" }),
      ...(this.has("maintenance") ? { "auto-maintenance": "true", "quota-backend-bytes": "60000" } : {}),
      ...(this.has("backup") ? { "backup-url": bucketUrl, "backup-retention": "720h" } : {}),
      ...(this.has("backup") && this.has("encryption") ? { "backup-recipient": ageKey.recipient } : {}),
    };
  }

  get bucket(): Bucket {
    return this.backups.bucket;
  }

  get timeline(): Timeline | undefined {
    return this.timelines.at(-1);
  }

  /** The machines that are switched on, except for the replicas. */
  get present(): readonly Node[] {
    return this.cluster.nodes.filter(({ removed, isReplica }) => !removed && !isReplica);
  }

  /** The machines that clients use. */
  get endpoints(): readonly Node[] {
    return [...this.members, ...this.replicas.nodes];
  }

  /** The machines of the cluster's members, except for the replicas. */
  get members(): readonly Node[] {
    const table = this.autoOperator?.table;
    return this.present.filter(({ peerUrl }) => table?.some(({ peerUrls }) => peerUrls.includes(peerUrl)) ?? true);
  }

  get processes(): readonly MemberProcess[] {
    return [...this.#processes.values()];
  }

  get situation(): Situation {
    const { autoOperator, members } = this;
    const isRunning = this.expected === undefined && members.every(({ serving }) => serving);
    return {
      joins: autoOperator !== undefined,
      isComplete:
        isRunning &&
        autoOperator?.unsettled() === undefined &&
        members.every(({ clusterSize }) => clusterSize === members.length),
      voters: members.length,
      damaged: this.canary.isFlipped ? members.length : this.present.filter(isDamaged).length,
      backsUp: this.has("backup"),
      hasBackup: this.expected === undefined && (this.timeline?.shippedRevision ?? 0) > 0,
      losses: Math.max(0, this.timelines.length - 1),
    };
  }

  has(feature: Feature): boolean {
    return this.options.features?.includes(feature) === true;
  }

  processOf(node: Node): MemberProcess | undefined {
    return this.#processes.get(node);
  }

  /** Stops a member as SIGTERM does. Only an injected fault of its disk or of the backup store may make that fail. */
  async stop(node: Node): Promise<void> {
    const etcd = this.processOf(node)?.etcd;
    if (etcd === undefined) return;
    try {
      await etcd.close();
      this.cleanStops++;
    } catch (thrown) {
      const error = thrown instanceof Error ? thrown : new Error(String(thrown));
      if (!isInjectedFault(error)) this.report(`${node.name} failed to stop: ${error.stack}`);
    }
  }

  tool(on?: Node): Tool {
    return new Tool(this, this.#random.split("tool"), on?.machine);
  }

  /** Whatever listens at these client URLs, a member or not. */
  network(endpoints: readonly string[]): ClientNetwork {
    const nodes = () =>
      this.processes
        .filter(({ node }) => endpoints.includes(node.clientUrl))
        .map((process) => ({ name: process.node.name, clientUrl: process.node.clientUrl, running: process }));
    return { nodes, isCut: () => false };
  }

  /** What an operator would want to be told about now, as sentences. */
  troubles(): readonly string[] {
    if (this.expected !== undefined) return [`the cluster waits for its ${this.expected}`];
    const troubles = this.members.flatMap(({ name, member, serving }) => {
      if (member?.quarantine.isActive === true) return [`${name} is quarantined`];
      if (member === undefined) return [`${name} does not run as a member`];
      return member.leader === 0n ? [`${name} has no leader`] : serving ? [] : [`${name} does not serve yet`];
    });
    for (const { isOutsider, isServing, node } of this.processes)
      if (isOutsider && isServing) troubles.push(`${node.name} serves another cluster`);
    if (this.timeline?.model.alarms.length !== 0) troubles.push("an alarm is raised");
    return troubles;
  }

  /** Why the cluster is not whole; undefined when it is. Damage that a scrub does not find has hit nothing that is in use. */
  unsettled(): string | undefined {
    return this.troubles()[0] ?? this.autoOperator?.unsettled() ?? this.replicas.unsettled() ?? this.canary.trouble;
  }

  /** All volumes are lost. Empty machines take the founders' places. */
  loseCluster(random: SimRandom): void {
    for (const node of this.replaceMachines())
      this.world.schedule(100 + random.exponential(500), () => this.cluster.boot(node));
  }

  /** Switches all machines off. Returns empty ones with the founders' names, which have not been started. */
  replaceMachines(): readonly Node[] {
    this.switchAllOff();
    const [{ initialCluster = "" } = {}] = this.cluster.nodes;
    const nodes = founderNames(this.options).map((name) => this.cluster.addNode(name, false, initialCluster));
    for (const node of nodes) node.clusterSize = this.options.members;
    this.restoredSnapshot = undefined;
    this.expected = "founding";
    this.autoOperator = this.#newAutoOperator();
    this.canary.reset();
    return nodes;
  }

  /** Cuts all links to and from a machine, until the network is healed. */
  isolate({ machine: { host } }: Node): void {
    for (const { machine } of this.cluster.nodes.filter((other) => other.machine.host !== host)) {
      this.cluster.fabric.cut(host, machine.host);
      this.cluster.fabric.cut(machine.host, host);
    }
  }

  switchOff(node: Node): void {
    node.removed = true;
    this.cluster.crash(node, { losesPower: false, downMs: 0 });
  }

  /** The replicas stay off, because they belong to the cluster that ends here. */
  switchAllOff(): void {
    for (const node of [...this.present, ...this.replicas.nodes]) this.switchOff(node);
  }

  switchOn(node: Node): void {
    node.removed = false;
    this.cluster.boot(node);
  }

  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.world.schedule(delayMs, resolve));
  }

  /** False if the condition has not come true within `limitMs`. */
  async until(limitMs: number, holds: () => boolean): Promise<boolean> {
    const deadline = this.world.now + limitMs;
    while (!holds()) {
      if (this.world.now >= deadline) return false;
      await this.sleep(pollMs);
    }
    return true;
  }

  /** Ends the run with its first violation. */
  report(reason: string | undefined): void {
    if (reason === undefined || this.violation !== undefined) return;
    this.violation = `at ${this.world.now.toFixed(1)} ms: ${reason}`;
    this.world.stop();
  }

  /** A program that catches its own mistake, or meets a gap in node-host.ts, must not pass for a careful one. */
  checkText(source: string, text: unknown): void {
    if (/is not a function|is not a constructor|is not defined|Cannot read properties/.test(String(text)))
      this.report(`${source}: ${text}`);
  }

  note(event: string): void {
    this.say(() => `-- ${event}`);
  }

  say(line: () => string): void {
    this.#ports.log?.(`${this.world.now.toFixed(1).padStart(9)} ${line()}`);
  }

  #newAutoOperator(): AutoOperator | undefined {
    return (
      this.options.join && new AutoOperator(this.cluster, this.options, { violation: (reason) => this.report(reason) })
    );
  }

  #launch(node: Node, running: Running, parts: LaunchParts): void {
    // A new machine has the time of day too.
    if (node.restarts === 1) node.machine.wallOffsetMs = this.skippedMs;
    const process = new MemberProcess(node, running);
    this.#processes.set(node, process);
    running.incarnation.onDeath(() => this.#processes.delete(node));
    const shared = Object.entries(this.flags).filter(([flag]) => !node.isReplica || !/^(join|restore)-/.test(flag));
    process.start({
      ...{ ...parts, loader: this.loader, bucket: this.bucket },
      flags: { ...Object.fromEntries(shared), ...node.flags },
      isEarlierRelease: () => this.earlierReleases.has(node),
      isBehindRecovery: () => this.#isBehindRecovery(process.member),
      opened: (entered) => this.#opened(process, entered),
      ended: (error, isRemoved) => this.#ended(node, running, error, isRemoved),
    });
  }

  #opened(process: MemberProcess, entered: EnteredMember): void {
    const { node } = process;
    const { clusterId, memberId } = entered.member;
    this.refusals.delete(node);
    const start = this.#timelineStart(process, entered);
    if (start !== undefined) {
      this.#revisions.used(this.timeline?.model.revision ?? 0);
      if (start.jump !== undefined) this.#revisions.goesOn(`its ${this.expected}`, entered.member);
      this.expected = undefined;
      this.timelines.push(new Timeline({ ...start, clusterId }, this.world, (reason) => this.report(reason)));
      for (const other of this.processes) if (this.#isBehindRecovery(other.member)) other.dismissClients();
    }
    const isOfOtherCluster = clusterId !== this.timeline?.clusterId;
    process.isOutsider = isOfOtherCluster || this.staleIds.get(node) === memberId;
    // A pod that was scaled down before a restore comes back with its volume.
    const isOfLostCluster = this.timelines.some((timeline) => timeline.clusterId === clusterId);
    if (isOfOtherCluster && !isOfLostCluster && !this.toleratesOutsider)
      this.report(`${node.name} has founded a second cluster`);
  }

  /** Undefined unless the expected cluster begins with this member. */
  #timelineStart(process: MemberProcess, entered: EnteredMember): Omit<TimelineStart, "clusterId"> | undefined {
    const { node } = process;
    if (this.expected === "founding") return this.#founding(node, entered);
    const isForced = this.expected === "forced start" && "force-new-cluster" in node.flags;
    // Only the source of a recovery opens its data twice in one process.
    const closed = isForced ? this.forcedMember : this.expected === "recovery" ? process.entered : undefined;
    if (closed === undefined) return undefined;
    const start = recoveryStart(this, node, { closed, opened: entered });
    // A replica that is the source stays a voter, and the operator's checks of each step do not count replicas.
    this.autoOperator?.forced(node.isReplica ? Number.POSITIVE_INFINITY : start.firstEntries);
    return start;
  }

  #isBehindRecovery(member: Member | undefined): boolean {
    return member !== undefined && member.appliedIndex < (this.timeline?.recoveryIndex ?? 0);
  }

  #founding(node: Node, { member, log }: EnteredMember): Omit<TimelineStart, "clusterId"> {
    const revision = this.#restored.get(node);
    const from = revision === undefined ? this.restoredSnapshot : this.backups.checkRestored(member, revision);
    if (from === undefined) return { firstEntries: founderCount(this.options) };
    const jump = { revision: member.mvcc.currentRevision(), removed: [], applied: [] };
    return { firstEntries: log.lastIndex(), from, jump };
  }

  #observeOutsider(process: MemberProcess): void {
    const { node, member } = process;
    const leader =
      member === undefined ? undefined : this.cluster.nodes.find((other) => other.member?.memberId === member.leader);
    if (member !== undefined && leader !== undefined && member.leader !== member.memberId) {
      const twin = this.processes.find((other) => !other.isOutsider && other.member?.memberId === member.memberId);
      if (twin !== undefined) return this.report(`${node.name} and ${twin.node.name} both take part under one id`);
      // An old copy may catch up under its id. The auditors then judge its log.
      this.staleIds.delete(node);
      process.isOutsider = false;
    } else if (process.isServing && !this.toleratesOutsider && member?.quarantine.isActive !== true) {
      // In quarantine the client port is open, but serves no data.
      this.report(`${node.name} serves clients under an identity that is not a member's`);
    }
  }

  #ended(node: Node, running: Running, error: Error, isRemoved: boolean): void {
    this.say(() => `${node.name} exits: ${error.message}`);
    const isRefusal =
      error instanceof BootstrapError ||
      isDamage(error) ||
      error.name === "LogLostError" ||
      /cannot be repaired/.test(error.message);

    if (isRefusal) this.refusals.set(node, error.message);
    if (
      !isInjectedFault(error) &&
      // A replica joins at every start until its log has a first record.
      !(node.isReplica && !node.hasServed && isFailedJoin(error)) &&
      !(isRemoved && this.autoOperator !== undefined) &&
      !(isRefusal && (this.toleratesRefusal || this.staleIds.has(node)))
    )
      this.report(`${node.name} failed: ${error.stack}`);
    // After a failed sync the page cache is not to be trusted, so the power may go too.
    const losesPower = this.#random.chance(0.5);
    this.world.schedule(0, () => {
      if (node.running === running) this.cluster.crash(node, { losesPower, downMs: restartDelayMs });
    });
  }
}

function isInjectedFault(error: Error): boolean {
  return isDiskError(error) || /ENOSPC|EIO|service unavailable/.test(error.message);
}

/** A join fails if no member responds, or if the members have changed since the operator wrote --initial-cluster. */
function isFailedJoin({ message }: Error): boolean {
  // A cluster counts as incompatible if no member responds to the request for its version.
  return /^(cannot fetch cluster info|incompatible with current running cluster|error validating peerURLs)/.test(
    message,
  );
}
