/**
 * `--join`: takes a process from whatever its data directory holds to a member, and then keeps the cluster at its
 * configured size. The design is in docs/internals/automatic-membership.md.
 */

import { memberToJson, stringifyExact } from "@etcd-ts/store";
import type { Admission } from "../bootstrap/open-log.js";
import { BootstrapError, LostRecordsError } from "../config/bootstrap-error.js";
import type { JoinConfig, MemberConfig } from "../config/member-config.js";
import type { Env } from "../env.js";
import type { Member } from "../member/member.js";
import type { MemberMetrics } from "../observability/metrics/member-metrics.js";
import { hexId } from "../peers/identity.js";
import { WalError } from "../storage/wal/errors.js";
import { ClusterSize } from "./cluster-size.js";
import { readToken, StatusExchange } from "./exchange.js";
import { withoutNeedlessForce } from "./forced-start.js";
import { type AdmittedRecord, type FoundedRecord, readRecord, removeRecord, writeRecord } from "./join-record.js";
import { memberFiles, setAside } from "./member-files.js";
import { type Founding, idOf, type Status, type StatusRequest } from "./messages.js";
import { Newcomer, type NewcomerOptions, tableOf } from "./newcomer.js";
import type { JoinParts, RunningMember } from "./parts.js";
import { Reconciler } from "./reconciler.js";
import { isRemovalConfirmed, removedRecord } from "./removal.js";
import { SharedPeerPort } from "./shared-peer-port.js";
import { StepLog } from "./step-log.js";

export interface OpenPorts<Opened> {
  /** Where the peer port is served. */
  readonly listenUrls: readonly string[];
  /** Gives a founder its data from a backup, unless it has some. */
  restore(config: MemberConfig): Promise<void>;
  /** Opens the member, which must not send anything before `open` has resolved. */
  assemble(env: Env, config: MemberConfig, admission: Admission | undefined): Promise<Opened>;
  /** Closes a member that was assembled, but cannot be started. */
  abandon(opened: Opened): Promise<void>;
  /** The member has been removed, and must stop. */
  removed(): void;
}

type Decision = FoundedRecord | AdmittedRecord;

/** Enough for a name lookup and a TLS handshake on a busy machine. */
const timeoutMsMin = 5000;
const intervalMsMax = 1000;
const intervalMsMin = 50;

export class AutoMembership {
  readonly #parts: JoinParts;
  readonly #port: SharedPeerPort;
  #newcomer: Newcomer | undefined;
  #founding: Founding | undefined;
  #running: { readonly member: Member; readonly reconciler: Reconciler } | undefined;
  #removalNoted: Promise<void> | undefined;

  private constructor(parts: JoinParts) {
    this.#parts = parts;
    this.#port = new SharedPeerPort(
      parts.env.network,
      (request) => parts.exchange.serve(request, (parsed) => this.#status(parsed)),
      () => this.#newcomer?.description ?? "not a member yet",
    );
  }

  /** Reads the token and the size. Rejects with `BootstrapError` or `DiskError`. */
  static async create(
    env: Env,
    config: MemberConfig,
    join: JoinConfig,
    metrics: MemberMetrics,
  ): Promise<AutoMembership> {
    const token = await readToken(env.disk, join.tokenFile);
    const size = await ClusterSize.open(env, join.size);
    metrics.autoMembership.clusterSize = size.value;
    const parts: JoinParts = {
      ...{ env, config, join, size },
      exchange: new StatusExchange(env, token, Math.max(timeoutMsMin, 2 * config.electionMs)),
      steps: new StepLog(env, metrics.autoMembership.steps),
      intervalMs: Math.min(intervalMsMax, Math.max(intervalMsMin, join.stableMs / 4)),
    };
    return new AutoMembership({ ...parts, config: await withoutNeedlessForce(parts) });
  }

  /** Waits as long as the process has no place in a cluster. Rejects as `assemble` does. */
  async open<Opened extends RunningMember>(ports: OpenPorts<Opened>): Promise<Opened> {
    const { env, config, size, steps } = this.#parts;
    await env.disk.makeDirectory(config.dataDir);
    const lock = await env.disk.lock(`${config.dataDir}/JOIN.lock`);
    if (lock === undefined) throw new BootstrapError(`data directory ${config.dataDir} is in use by another process`);
    try {
      const opened = await this.#openUnderLock(ports);
      const { member } = opened;
      const reconciler = new Reconciler(this.#parts, opened, ports.removed);
      this.#running = { member, reconciler };
      member.autoMembership = () => ({
        clusterSize: size.value,
        waitingFor: reconciler.waitingFor,
        steps: steps.recent,
      });
      return opened;
    } catch (error) {
      await this.#port.close();
      throw error;
    } finally {
      await lock.release();
    }
  }

  /** After the member has been started. */
  start(): void {
    this.#running?.reconciler.start();
  }

  stop(): void {
    this.#running?.reconciler.stop();
  }

  /** For a start that fails after `open`: the member closes the peer port only once it has served it. */
  close(): Promise<void> {
    this.stop();
    return this.#port.close();
  }

  /** The member has been told that it was removed. Its next start applies for a new id. Never rejects. */
  noteRemoval(): Promise<void> {
    const { env, config } = this.#parts;
    const member = this.#running?.member;
    if (member === undefined) return Promise.resolve();
    const record = removedRecord({ member });
    this.#removalNoted ??= writeRecord(env.disk, config.dataDir, record).catch((error: unknown) =>
      env.logger.log("warn", "automatic membership: failed to record the removal", { error: String(error) }),
    );
    return this.#removalNoted;
  }

  async #openUnderLock<Opened extends RunningMember>(ports: OpenPorts<Opened>): Promise<Opened> {
    const { env, config } = this.#parts;
    const record = await readRecord(env.disk, config.dataDir);
    const files = await memberFiles(env.disk, config);
    const decision = record?.kind === "founded" || record?.kind === "admitted" ? record : undefined;
    // The operator's choice of these files goes before anything that was recorded.
    const isForced = files === "log" && (config.forceNewCluster || config.unsafeRejoin);
    if (decision?.hasStarted === false && !isForced) return this.#openFirstTime(ports, decision);
    if (files === "none")
      return this.#enter(ports, { isEmpty: true, agreed: record?.kind === "agreed" ? record : undefined });
    if (files === "leftovers") return this.#enterAgain(ports, "its write-ahead log is missing");
    // Unconfirmed, the member runs again under its id: the others may not have applied the removal, and need its vote.
    if (record?.kind === "removed" && !isForced && (await isRemovalConfirmed(this.#parts, record))) {
      return this.#enterAgain(ports, "it has been removed from the cluster", record.contacts);
    }
    if (record !== undefined && (isForced || decision === undefined)) await removeRecord(env.disk, config.dataDir);
    try {
      return await this.#assemble(ports, isForced ? undefined : decision);
    } catch (error) {
      if (isForced || !hasLostRecords(error)) throw error;
      return this.#enterAgain(ports, error.message);
    }
  }

  #enterAgain<Opened extends RunningMember>(
    ports: OpenPorts<Opened>,
    reason: string,
    contacts: readonly string[] = [],
  ): Promise<Opened> {
    const message = "automatic membership: this member needs a new id; its files stay until the cluster admits it";
    this.#parts.env.logger.log("warn", message, { reason });
    return this.#enter(ports, { isEmpty: false, contacts });
  }

  async #enter<Opened extends RunningMember>(ports: OpenPorts<Opened>, options: NewcomerOptions): Promise<Opened> {
    this.#founding = undefined;
    this.#newcomer = new Newcomer(this.#parts, options);
    for (const url of ports.listenUrls) await this.#port.listen(url);
    return this.#openFirstTime(ports, await this.#newcomer.decide());
  }

  async #openFirstTime<Opened extends RunningMember>(ports: OpenPorts<Opened>, recorded: Decision): Promise<Opened> {
    const { env, config, steps } = this.#parts;
    this.#newcomer = undefined;
    this.#founding = recorded.kind === "founded" ? recorded.founding : undefined;
    for (const url of ports.listenUrls) await this.#port.listen(url);
    const decision = recorded.kind === "admitted" && recorded.mustSetAside ? await this.#setAside(recorded) : recorded;
    if (decision.kind === "founded") await ports.restore(founderConfig(config, decision.founding));
    const opened = await this.#assemble(ports, decision);
    try {
      await writeRecord(env.disk, config.dataDir, { ...decision, hasStarted: true });
    } catch (error) {
      await ports.abandon(opened);
      throw error;
    }
    const { memberId, clusterId } = opened.member;
    const step = decision.kind === "founded" ? "found" : "join";
    steps.record(step, { id: memberId, name: config.name }, { "cluster-id": hexId(clusterId) });
    return opened;
  }

  async #setAside(record: AdmittedRecord): Promise<AdmittedRecord> {
    const { env, config, steps } = this.#parts;
    const path = await setAside(env.disk, config);
    const done = { ...record, mustSetAside: false };
    await writeRecord(env.disk, config.dataDir, done);
    steps.record("set-aside", { id: idOf(record.id), name: config.name }, { path });
    return done;
  }

  /** The decision matters only while the log is missing or has no hard state. */
  #assemble<Opened>(ports: OpenPorts<Opened>, decision: Decision | undefined): Promise<Opened> {
    const { config } = this.#parts;
    const env = { ...this.#parts.env, network: this.#port.network };
    if (decision === undefined) return ports.assemble(env, config, undefined);
    if (decision.kind === "admitted") {
      const ids = { memberId: idOf(decision.id), clusterId: idOf(decision.clusterId) };
      return ports.assemble(env, config, { ...ids, members: tableOf(decision) });
    }
    this.#founding = decision.founding;
    return ports.assemble(env, founderConfig(config, decision.founding), undefined);
  }

  #status({ applicant, subjectId, leaderUrl }: StatusRequest): Status {
    if (leaderUrl !== undefined) this.#newcomer?.noteLeader(leaderUrl);
    if (this.#newcomer !== undefined) return this.#newcomer.status;
    if (this.#running === undefined) return { kind: "starting", founding: this.#founding };
    const { member, reconciler } = this.#running;
    if (applicant !== undefined) reconciler.noteApplicant(applicant);
    return {
      kind: "member",
      id: hexId(member.memberId),
      clusterId: hexId(member.clusterId),
      name: this.#parts.config.name,
      clusterSize: this.#parts.size.value,
      isQuarantined: member.quarantine.isActive,
      members: stringifyExact(member.membership.members().map(memberToJson)),
      isSubjectRemoved: subjectId !== undefined && member.membership.isRemoved(idOf(subjectId)),
      founding: this.#founding,
    };
  }
}

function founderConfig(config: MemberConfig, { initialCluster, ids }: Founding): MemberConfig {
  return { ...config, initialCluster, initialClusterState: "new", initialClusterToken: ids.join("-") };
}

/** Whether the start was refused because the member has forgotten what it told the others. */
function hasLostRecords(error: unknown): error is Error {
  if (error instanceof WalError) return error.code === "corrupt" || error.code === "incomplete";
  return error instanceof LostRecordsError;
}
