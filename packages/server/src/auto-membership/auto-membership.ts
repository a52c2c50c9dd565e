/**
 * `--join`: takes a process from whatever its data directory holds to a member, and then keeps the cluster at its
 * configured size. The design is in docs/internals/automatic-membership.md.
 */

import { assert, heldAtStart, waitingOnOldLog } from "@etcd-ts/api";
import type { BackupGuard } from "../bootstrap/backup-guard.js";
import { noteForceFlag } from "../bootstrap/force-rules.js";
import { OtherLogError } from "../bootstrap/matching-snapshot-record.js";
import { refuseMisplacedLog } from "../bootstrap/misplaced-log.js";
import type { Admission } from "../bootstrap/open-log.js";
import { findOrphanedLog, restoreObstacle } from "../bootstrap/orphaned-log.js";
import { stillStarting } from "../cluster-report/survey.js";
import { BootstrapError, LostRecordsError } from "../config/bootstrap-error.js";
import type { JoinConfig, MemberConfig } from "../config/member-config.js";
import type { Env } from "../env.js";
import type { MemberMetrics } from "../metrics/member-metrics.js";
import { hexId } from "../peers/identity.js";
import { rejoinOrUnmount } from "../storage/recovery-advice.js";
import { WalError } from "../storage/wal/errors.js";
import { makeLogDirectory } from "../storage/wal/first-segment.js";
import { founderUrls } from "./addresses.js";
import { Callers } from "./callers.js";
import { clusterNameOf } from "./cluster-name.js";
import { ClusterSize } from "./cluster-size.js";
import { hex, joinPath, readToken, StatusExchange } from "./exchange.js";
import { ForceHistory } from "./force-history.js";
import { confirmForce } from "./forced-start.js";
import { judgeIdentity } from "./identity.js";
import { gatherFacts } from "./identity-facts.js";
import { type Decision, type JoinRecord, readRecord, removeRecord, writeRecord } from "./join-record.js";
import { type Checked, MemberDuties } from "./member-duties.js";
import { loggedClusterId, memberFiles, setAside } from "./member-files.js";
import { hasMoved } from "./member-move.js";
import { type Founding, idOf, type Status, type StatusRequest, tableOf } from "./messages.js";
import { FilesAppeared, Newcomer, type NewcomerOptions } from "./newcomer.js";
import { claimOf, ownIdentity } from "./own-identity.js";
import { type JoinParts, longListenMs, type RunningMember, sleep } from "./parts.js";
import { SharedPeerPort } from "./shared-peer-port.js";
import { checkAtStart } from "./start-check.js";
import { StepLog } from "./step-log.js";

export interface OpenPorts<Opened> {
  /** The peer port listens at these URLs. */
  readonly listenUrls: readonly string[];
  /** Gives a founder its data from a backup, unless it has some. */
  restore(config: MemberConfig): Promise<void>;
  /** It is undefined if the process may found an empty cluster without looking into a backup store. */
  readonly guard?: BackupGuard | undefined;
  /** Opens the member, which must not send anything before `open` has resolved. */
  assemble(env: Env, config: MemberConfig, admission: Admission | undefined): Promise<Opened>;
  /** Closes a member that was assembled, but cannot be started. */
  abandon(opened: Opened): Promise<void>;
  /** The member must stop: it has been removed, or for the given reason. */
  removed(reason?: string): void;
}

/** This is enough for a name lookup and a TLS handshake on a busy machine. */
const timeoutMsMin = 5000;
const intervalMsMax = 1000;
const intervalMsMin = 50;
const reminderMs = 30_000;

export class AutoMembership {
  readonly #parts: JoinParts;
  readonly #port: SharedPeerPort;
  #newcomer: Newcomer | undefined;
  #founding: Founding | undefined;
  /** Whether `--force-new-cluster` is set and has not been dropped. */
  #isForcing = false;
  /** A member that has been opened, while its identity is checked. */
  #checking: { readonly opened: RunningMember; heldFor: string | undefined } | undefined;
  /** Why the process can neither restore nor use the log in its `--wal-dir`. */
  #restoreObstacle: string | undefined;
  #duties: MemberDuties | undefined;

  private constructor(parts: JoinParts) {
    this.#parts = parts;
    this.#port = new SharedPeerPort(parts.env.network, {
      ownRoute: { path: joinPath, serve: (request) => parts.exchange.serve(request, (parsed) => this.#status(parsed)) },
      observe: ({ headers }) => parts.callers.noteSender(headers),
      refuse: ({ headers }) => {
        parts.callers.noteDial(headers);
        if (this.#restoreObstacle !== undefined) return { code: "old-log", text: waitingOnOldLog };
        if (this.#newcomer !== undefined) return this.#newcomer.absence;
        const heldFor = this.#checking?.heldFor;
        if (heldFor === undefined) return { text: stillStarting };
        return { code: "identity-in-doubt", text: `${heldAtStart} (${heldFor})` };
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
      if (!(error instanceof FilesAppeared)) {
        await this.#port.close();
        throw error;
      }
    } finally {
      await lock.release();
    }
    // A volume that is mounted late covers the lock and the records too.
    env.logger.log("info", "the member's data have appeared");
    this.#newcomer = undefined;
    return this.open(ports);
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

  /** Raft reports that the member was removed. */
  noteRemoval(): void {
    void this.#duties?.watch.handleRemovalReport();
  }

  async #openUnderLock<Opened extends RunningMember>(ports: OpenPorts<Opened>): Promise<Checked<Opened>> {
    const { env, config, history } = this.#parts;
    await this.#waitOnOrphanedLog(ports);
    await history.load();
    const record = await readRecord(env.disk, config.dataDir);
    const files = await memberFiles(env.disk, config);
    const decision = record?.kind === "founded" || record?.kind === "admitted" ? record : undefined;
    if (config.forceNewCluster && files === "log") {
      // While it asks the others, its responses tell them that it has the flag.
      this.#isForcing = true;
      await this.#listen(ports);
      this.#isForcing = await confirmForce(this.#parts);
    }
    if (!this.#isForcing) await noteForceFlag(env.disk, config, { isSet: config.forceNewCluster });
    // With either flag the operator has chosen these files, which overrides whatever was recorded.
    const keepsFiles = this.#isForcing || (files === "log" && config.unsafeRejoin);
    if (decision?.hasStarted === false && !keepsFiles) return this.#openFirstTime(ports, decision, { isResumed: true });
    if (files === "none")
      return this.#enter(ports, { isEmpty: true, agreed: record?.kind === "agreed" ? record : undefined });
    if (files === "leftovers") {
      // The old id is given up only if a new log can be made. Behind a dangling link, the old log may well be intact.
      if (config.walDir !== undefined) await makeLogDirectory(env.disk, config.walDir);
      await refuseMisplacedLog(env, config);
      const directory = config.walDir ?? `${config.dataDir}/member/wal`;
      return this.#enterAgain(
        ports,
        `its write-ahead log is missing from ${directory}; if it is elsewhere, correct --wal-dir`,
      );
    }
    if (record?.kind === "removed" && record.finding !== undefined && !keepsFiles) {
      return this.#enterAgain(ports, record.finding, record);
    }
    if (record !== undefined && keepsFiles) await removeRecord(env.disk, config.dataDir);
    if (this.#isForcing) await history.begin(hex(env.random.bytes(8)));
    let opened: Opened;
    try {
      opened = await this.#assemble(ports, keepsFiles ? undefined : decision);
    } catch (error) {
      if (error instanceof OtherLogError && config.walDir !== undefined)
        throw new OtherLogError(error.finding, rejoinOrUnmount(config.walDir));
      if (keepsFiles || !hasLostRecords(error)) throw error;
      return this.#enterAgain(ports, error.message);
    }
    if (this.#isForcing) {
      await orAbandon(ports, opened, noteForceFlag(env.disk, config, { isSet: true }));
      const own = ownIdentity(this.#parts, opened, []);
      return { opened, admitted: [], hasMoved: hasMoved(own, judgeIdentity(gatherFacts(own, [], {}))) };
    }
    return this.#check(ports, opened, keepsFiles ? undefined : record, async () => {
      // Whatever was recorded against the member has not held up. If nobody confirms a removal, the others may need this vote.
      if (record !== undefined && decision === undefined) await removeRecord(env.disk, config.dataDir);
    });
  }

  /** With `--restore-from`, a log without a data directory is used only once its cluster runs, however long that takes. */
  async #waitOnOrphanedLog(ports: Pick<OpenPorts<unknown>, "listenUrls">): Promise<void> {
    const { env, config, join, size, callers, intervalMs } = this.#parts;
    const log = await findOrphanedLog(env, config);
    if (log === undefined || !config.restoreFrom) return;
    await this.#listen(ports);
    for (let remindAt = 0; ; await sleep(env.clock, intervalMs)) {
      const reason = await restoreObstacle(env, config, log, [
        ...founderUrls(join.target, size.value),
        ...callers.urls,
      ]);
      this.#restoreObstacle = reason;
      if (reason === undefined) return;
      if (env.clock.now() < remindAt) continue;
      remindAt = env.clock.now() + reminderMs;
      env.logger.log("error", "automatic membership: this member waits, and sends no Raft message", { reason });
    }
  }

  /** Checks the member's identity. If it may run, this calls `beforeStart`. If it is obsolete, it joins under a new id. */
  async #check<Opened extends RunningMember>(
    ports: OpenPorts<Opened>,
    opened: Opened,
    record: JoinRecord | undefined,
    beforeStart: () => Promise<void>,
  ): Promise<Checked<Opened>> {
    const checking = { opened, heldFor: undefined as string | undefined };
    const check = async () => {
      await this.#listen(ports);
      const outcome = await checkAtStart(this.#parts, opened, record, (reason) => {
        checking.heldFor = reason;
      });
      if ("opened" in outcome) await beforeStart();
      return outcome;
    };
    this.#checking = checking;
    const outcome = await orAbandon(ports, opened, check());
    this.#checking = undefined;
    if ("opened" in outcome) return outcome;
    await ports.abandon(opened);
    return this.#enterAgain(ports, outcome.reason, outcome);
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
    this.#newcomer = new Newcomer(this.#parts, { ...options, guard: ports.guard });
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
    const decision = await this.#setAsideIfDue(recorded);
    await this.#parts.history.begin(decision.kind === "admitted" ? (decision.forceId ?? "") : "");
    if (decision.kind === "founded") await ports.restore(founderConfig(this.#config, decision.founding));
    const opened = await this.#assemble(ports, decision);
    const begin = async (): Promise<void> => {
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

  /** A former member's files move only after a cluster has admitted the new id. */
  async #setAsideIfDue(record: Decision): Promise<Decision> {
    if (record.kind !== "admitted" || !record.mustSetAside) return record;
    const { env, config, steps } = this.#parts;
    assert(!record.hasStarted, "files are set aside only before the new id has a log");
    assert(this.#checking === undefined, "no member is open on files that are set aside");
    assert(!this.#isForcing, "the files of a forced start are not set aside");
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
