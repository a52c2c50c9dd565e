/**
 * `--join`: takes a process from whatever its data directory holds to a member, and then keeps the cluster at its
 * configured size. The design is in docs/internals/automatic-membership.md.
 */

import { heldAtStart } from "@etcd-ts/api/internal";
import { OtherLogError } from "../bootstrap/matching-snapshot-record.js";
import type { Admission } from "../bootstrap/open-log.js";
import { BootstrapError, LostRecordsError } from "../config/bootstrap-error.js";
import type { JoinConfig, MemberConfig } from "../config/member-config.js";
import type { Env } from "../env.js";
import type { MemberMetrics } from "../metrics/member-metrics.js";
import { hexId } from "../peers/identity.js";
import { rejoinOrUnmount } from "../storage/recovery-advice.js";
import { WalError } from "../storage/wal/errors.js";
import { makeLogDirectory } from "../storage/wal/first-segment.js";
import { Callers } from "./callers.js";
import { clusterNameOf } from "./cluster-name.js";
import { ClusterSize } from "./cluster-size.js";
import { hex, readToken, StatusExchange } from "./exchange.js";
import { ForceHistory } from "./force-history.js";
import { clearForceSpent, isForceNeeded, markForceSpent } from "./forced-start.js";
import { judgeIdentity } from "./identity.js";
import {
  type AdmittedRecord,
  type FoundedRecord,
  type JoinRecord,
  readRecord,
  removedRecord,
  removeRecord,
  writeRecord,
} from "./join-record.js";
import { type Checked, MemberDuties } from "./member-duties.js";
import { loggedClusterId, memberFiles, setAside } from "./member-files.js";
import { hasLeftLocalUrl } from "./member-move.js";
import { type Founding, idOf, type Status, type StatusRequest, tableOf } from "./messages.js";
import { Newcomer, type NewcomerOptions } from "./newcomer.js";
import { claimOf, ownIdentity } from "./own-identity.js";
import { type JoinParts, longListenMs, type RunningMember } from "./parts.js";
import { SharedPeerPort } from "./shared-peer-port.js";
import { checkAtStart, type StartOutcome } from "./start-check.js";
import { StepLog } from "./step-log.js";

export interface OpenPorts<Opened> {
  /** The peer port listens at these URLs. */
  readonly listenUrls: readonly string[];
  /** Gives a founder its data from a backup, unless it has some. */
  restore(config: MemberConfig): Promise<void>;
  /** Opens the member, which must not send anything before `open` has resolved. */
  assemble(env: Env, config: MemberConfig, admission: Admission | undefined): Promise<Opened>;
  /** Closes a member that was assembled, but cannot be started. */
  abandon(opened: Opened): Promise<void>;
  /** The member must stop: it has been removed, or for the given reason. */
  removed(reason?: string): void;
}

type Decision = FoundedRecord | AdmittedRecord;

/** This is enough for a name lookup and a TLS handshake on a busy machine. */
const timeoutMsMin = 5000;
const intervalMsMax = 1000;
const intervalMsMin = 50;

export class AutoMembership {
  readonly #parts: JoinParts;
  readonly #port: SharedPeerPort;
  #newcomer: Newcomer | undefined;
  #founding: Founding | undefined;
  /** Whether `--force-new-cluster` is set and has not been dropped. */
  #isForcing = false;
  /** A member that has been opened, while its identity is checked. */
  #checking: { readonly opened: RunningMember; heldFor: string | undefined } | undefined;
  #duties: MemberDuties | undefined;

  private constructor(parts: JoinParts) {
    this.#parts = parts;
    this.#port = new SharedPeerPort(parts.env.network, {
      serveJoin: (request) => parts.exchange.serve(request, (parsed) => this.#status(parsed)),
      observe: ({ headers }) => parts.callers.noteSender(headers),
      refuse: ({ headers }) => {
        parts.callers.noteDial(headers);
        const heldFor = this.#checking?.heldFor;
        return (
          this.#newcomer?.description ?? (heldFor === undefined ? "it is starting" : `${heldAtStart} (${heldFor})`)
        );
      },
    });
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
    const clusterName = clusterNameOf(env.digest, config.initialClusterToken, join.target);
    const exchange = new StatusExchange(env, { token, clusterName }, Math.max(timeoutMsMin, 2 * config.electionMs));
    const intervalMs = Math.min(intervalMsMax, Math.max(intervalMsMin, join.stableMs / 4));
    return new AutoMembership({
      ...{ env, config, join, size, exchange, intervalMs, clusterName },
      history: new ForceHistory(env.disk, config.dataDir),
      steps: new StepLog(env, metrics.autoMembership.steps),
      callers: new Callers(env.clock, longListenMs({ exchange, intervalMs }), clusterName),
      instance: hex(env.random.bytes(16)),
    });
  }

  /** Waits as long as the process has no place in a cluster, or its identity is in doubt. Rejects as `assemble` does. */
  async open<Opened extends RunningMember>(ports: OpenPorts<Opened>): Promise<Opened> {
    const { env, config } = this.#parts;
    await env.disk.makeDirectory(config.dataDir);
    const lock = await env.disk.lock(`${config.dataDir}/JOIN.lock`);
    if (lock === undefined) throw new BootstrapError(`data directory ${config.dataDir} is in use by another process`);
    try {
      const checked = await this.#openUnderLock(ports);
      const duties = new MemberDuties(this.#parts, checked, ports.removed);
      this.#duties = duties;
      checked.opened.member.autoMembership = () => duties.view;
      return checked.opened;
    } catch (error) {
      await this.#port.close();
      throw error;
    } finally {
      await lock.release();
    }
  }

  /** Is called after the member has been started. */
  start(): void {
    this.#duties?.start();
  }

  stop(): void {
    this.#duties?.stop();
  }

  /** Call this when a start fails after `open`, because the member closes the peer port only once it has served it. */
  close(): Promise<void> {
    this.stop();
    return this.#port.close();
  }

  /** Raft reports that the member was removed. It stops, and its next start verifies that. */
  noteRemoval(): void {
    this.#duties?.noteRemoval();
  }

  async #openUnderLock<Opened extends RunningMember>(ports: OpenPorts<Opened>): Promise<Checked<Opened>> {
    const { env, config, history } = this.#parts;
    await history.load();
    const record = await readRecord(env.disk, config.dataDir);
    const files = await memberFiles(env.disk, config);
    const decision = record?.kind === "founded" || record?.kind === "admitted" ? record : undefined;
    if (!config.forceNewCluster) await clearForceSpent(this.#parts);
    else if (files === "log") await this.#considerForce(ports);
    // The operator's choice of these files goes before anything that was recorded.
    const isForced = this.#isForcing || (files === "log" && config.unsafeRejoin);
    if (decision?.hasStarted === false && !isForced) return this.#openFirstTime(ports, decision, { isResumed: true });
    if (files === "none")
      return this.#enter(ports, { isEmpty: true, agreed: record?.kind === "agreed" ? record : undefined });
    if (files === "leftovers") {
      // The old id is given up only if a new log can be made. Behind a dangling link, the old log may well be intact.
      if (config.walDir !== undefined) await makeLogDirectory(env.disk, config.walDir);
      return this.#enterAgain(ports, "its write-ahead log is missing");
    }
    if (record?.kind === "removed" && record.finding !== undefined && !isForced) {
      return this.#enterAgain(ports, record.finding, record);
    }
    if (record !== undefined && isForced) await removeRecord(env.disk, config.dataDir);
    if (this.#isForcing) await history.begin(hex(env.random.bytes(8)));
    let opened: Opened;
    try {
      opened = await this.#assemble(ports, isForced ? undefined : decision);
    } catch (error) {
      if (error instanceof OtherLogError && config.walDir !== undefined)
        throw new OtherLogError(error.finding, rejoinOrUnmount(config.walDir));
      if (isForced || !hasLostRecords(error)) throw error;
      return this.#enterAgain(ports, error.message);
    }
    if (this.#isForcing) return this.#forced(ports, opened);
    return this.#check(ports, opened, isForced ? undefined : record, async () => {
      // A removal that no member confirms does not count: the others may not have applied it, and need this member's
      // vote.
      if (record !== undefined && decision === undefined) await removeRecord(env.disk, config.dataDir);
    });
  }

  async #considerForce(ports: Pick<OpenPorts<unknown>, "listenUrls">): Promise<void> {
    this.#isForcing = true;
    await this.#listen(ports);
    this.#isForcing = await isForceNeeded(this.#parts);
  }

  async #forced<Opened extends RunningMember>(ports: OpenPorts<Opened>, opened: Opened): Promise<Checked<Opened>> {
    await orAbandon(ports, opened, markForceSpent(this.#parts));
    const own = ownIdentity(this.#parts, opened, []);
    const hasMoved = judgeIdentity(own, []).kind === "elsewhere" || hasLeftLocalUrl(own);
    return { opened, admitted: [], hasMoved };
  }

  /** Gives the member itself once it may start and `beforeStart` has run, or the one that it has become under a new id. */
  async #check<Opened extends RunningMember>(
    ports: OpenPorts<Opened>,
    opened: Opened,
    record: JoinRecord | undefined,
    beforeStart: () => Promise<void>,
  ): Promise<Checked<Opened>> {
    const { env, config } = this.#parts;
    const admitted = record?.kind === "admitted" ? tableOf(record) : [];
    const checking = { opened, heldFor: undefined as string | undefined };
    let hasRecordedFinding = false;
    const check = async (): Promise<StartOutcome> => {
      await this.#listen(ports);
      const outcome = await checkAtStart(this.#parts, {
        own: () => ownIdentity(this.#parts, opened, admitted),
        contacts: record?.kind === "removed" ? record.contacts : [],
        displacement: record?.kind === "duplicate" || record?.kind === "superseded" ? record : undefined,
        noteDisplacement: (found) => {
          hasRecordedFinding = true;
          return writeRecord(env.disk, config.dataDir, found);
        },
        held: (reason) => {
          checking.heldFor = reason;
          env.logger.log("warn", "automatic membership: this member waits, and sends no Raft message", { reason });
        },
      });
      // The finding has ended, so the record that it has replaced holds again.
      if (outcome.kind === "start" && hasRecordedFinding)
        await (record ? writeRecord(env.disk, config.dataDir, record) : removeRecord(env.disk, config.dataDir));
      if (outcome.kind === "start") await beforeStart();
      else await writeRecord(env.disk, config.dataDir, removedRecord(opened.member, outcome.urls, outcome));
      return outcome;
    };
    this.#checking = checking;
    const outcome = await orAbandon(ports, opened, check());
    this.#checking = undefined;
    if (outcome.kind === "start") {
      opened.peers.requireOfCandidates(outcome.committed);
      return { opened, admitted, hasMoved: outcome.hasMoved };
    }
    await ports.abandon(opened);
    return this.#enterAgain(ports, outcome.reason, { contacts: outcome.urls, forceId: outcome.forceId });
  }

  async #enterAgain<Opened extends RunningMember>(
    ports: OpenPorts<Opened>,
    reason: string,
    { contacts = [], forceId }: Pick<NewcomerOptions, "contacts" | "forceId"> = {},
  ): Promise<Checked<Opened>> {
    const message = "automatic membership: this member needs a new id; its files stay until the cluster admits it";
    const { env, config } = this.#parts;
    env.logger.log("warn", message, { reason });
    const formerClusterId = await loggedClusterId(env, config);
    return this.#enter(ports, { isEmpty: false, contacts, forceId, formerClusterId });
  }

  async #enter<Opened extends RunningMember>(
    ports: OpenPorts<Opened>,
    options: NewcomerOptions,
  ): Promise<Checked<Opened>> {
    this.#founding = undefined;
    this.#newcomer = new Newcomer(this.#parts, options);
    await this.#listen(ports);
    return this.#openFirstTime(ports, await this.#newcomer.decide(), { isResumed: false });
  }

  /** `isResumed` means that the decision was read from the volume, which may be a copy. */
  async #openFirstTime<Opened extends RunningMember>(
    ports: OpenPorts<Opened>,
    recorded: Decision,
    { isResumed }: { readonly isResumed: boolean },
  ): Promise<Checked<Opened>> {
    const { env, config, steps } = this.#parts;
    this.#newcomer = undefined;
    this.#founding = recorded.kind === "founded" ? recorded.founding : undefined;
    await this.#listen(ports);
    const decision = recorded.kind === "admitted" && recorded.mustSetAside ? await this.#setAside(recorded) : recorded;
    await this.#parts.history.begin(decision.kind === "admitted" ? (decision.forceId ?? "") : "");
    if (decision.kind === "founded") await ports.restore(founderConfig(this.#config, decision.founding));
    const opened = await this.#assemble(ports, decision);
    const begin = async (): Promise<void> => {
      if (config.forceNewCluster) await markForceSpent(this.#parts);
      await writeRecord(env.disk, config.dataDir, { ...decision, hasStarted: true });
      const { memberId, clusterId } = opened.member;
      const step = decision.kind === "founded" ? "found" : "join";
      steps.record(step, { id: memberId, name: config.name }, { "cluster-id": hexId(clusterId) });
    };
    if (isResumed) return this.#check(ports, opened, decision, begin);
    await orAbandon(ports, opened, begin());
    return { opened, admitted: decision.kind === "admitted" ? tableOf(decision) : [], hasMoved: false };
  }

  async #listen({ listenUrls }: Pick<OpenPorts<unknown>, "listenUrls">): Promise<void> {
    for (const url of listenUrls) await this.#port.listen(url);
  }

  get #config(): MemberConfig {
    return { ...this.#parts.config, forceNewCluster: this.#isForcing };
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
    const config = this.#config;
    const env = { ...this.#parts.env, network: this.#port.network };
    if (decision === undefined) return ports.assemble(env, config, undefined);
    if (decision.kind === "admitted") {
      const ids = { memberId: idOf(decision.id), clusterId: idOf(decision.clusterId) };
      return ports.assemble(env, config, { ...ids, members: tableOf(decision) });
    }
    this.#founding = decision.founding;
    return ports.assemble(env, founderConfig(config, decision.founding), undefined);
  }

  #status(request: StatusRequest): Status {
    const { callers, instance } = this.#parts;
    const founding = this.#founding;
    callers.noteRequest(request);
    if (this.#newcomer !== undefined) return this.#newcomer.status;
    if (this.#duties !== undefined) return { ...this.#duties.respondTo(request), founding };
    const { opened, heldFor } = this.#checking ?? {};
    const claim = opened && { ...claimOf(this.#parts, opened, request.subjectId), isHeld: heldFor !== undefined };
    return { kind: "starting", founding, claim, forcing: this.#isForcing ? instance : undefined };
  }
}

async function orAbandon<Opened, Result>(
  ports: OpenPorts<Opened>,
  opened: Opened,
  work: Promise<Result>,
): Promise<Result> {
  try {
    return await work;
  } catch (error) {
    await ports.abandon(opened);
    throw error;
  }
}

function founderConfig(config: MemberConfig, { initialCluster, ids }: Founding): MemberConfig {
  return { ...config, initialCluster, initialClusterState: "new", initialClusterToken: ids.join("-") };
}

/** Whether the start was refused because the member has forgotten what it told the others. An I/O error may pass. */
function hasLostRecords(error: unknown): error is Error {
  if (error instanceof WalError) return error.code === "corrupt" || error.code === "incomplete";
  return error instanceof LostRecordsError;
}
