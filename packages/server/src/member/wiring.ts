/** Builds those modules of a member that need only its parts and its consensus, and none of its changing state. */

import { InternalField } from "@etcd-ts/api";
import { Authentication } from "../auth/authentication.js";
import type { Consensus } from "../consensus/consensus.js";
import type { ProposalDone } from "../consensus/proposals.js";
import { type AutoCompactor, createAutoCompactor } from "../maintenance/auto-compactor.js";
import { LeaseLoop } from "../maintenance/lease-loop.js";
import { SlowRequests } from "../observability/telemetry/slow-requests.js";
import type { Quarantine } from "../quarantine/quarantine.js";
import type { Scheduler } from "../scheduler/scheduler.js";
import type { ExpiryClock } from "./expiry-clock.js";
import { Leases } from "./leases.js";
import type { MemberParts } from "./member-parts.js";
import type { OwnRequests } from "./own-requests.js";
import { PreferredLeader } from "./preferred-leader.js";

export interface Wiring {
  readonly parts: MemberParts;
  readonly scheduler: Scheduler;
  readonly consensus: Consensus;
  readonly ownRequests: OwnRequests;
  readonly expiryClock: ExpiryClock;
}

export function makeSlowRequests(parts: MemberParts, stagesOf: Consensus["stagesOf"]): SlowRequests {
  const { clock, logger, metrics, settings } = parts;
  return new SlowRequests({
    clock,
    logger,
    counts: metrics,
    applyMsMax: settings.warningApplyMs,
    unaryMsMax: settings.warningUnaryRequestMs,
    stagesOf,
  });
}

/** This is longer than a member normally lags behind the one that has issued a token. */
const tokenWaitMs = 250;

export function makeAuthentication(
  { parts, consensus }: Wiring,
  propose: (field: InternalField, request: Uint8Array, done: ProposalDone) => void,
): Authentication {
  return new Authentication({
    ...parts.login,
    logger: parts.logger,
    table: parts.auth,
    // A token from before a restore names an index that may not come for years. After a linearizable read, every token that
    // has been issued is known here.
    waitForIndex: (index, done) =>
      consensus.waitForIndex(index, tokenWaitMs, (reached) =>
        reached ? done(true) : consensus.linearizableRead((refusal) => done(refusal === undefined)),
      ),
    linearizableRead: () => new Promise((resolve) => consensus.linearizableRead(resolve)),
    propose: (request) => new Promise((resolve) => propose(InternalField.authenticate, request, resolve)),
  });
}

export function makeLeases({ parts, scheduler, consensus, ownRequests, expiryClock }: Wiring): Leases {
  const { leadership } = consensus;
  return new Leases({
    clock: parts.clock,
    scheduler,
    counts: parts.metrics,
    lessor: parts.lessor,
    isLeader: () => leadership.isLeader,
    confirmLeadership: (done) => leadership.confirm(done),
    isBeingRevoked: (id) => consensus.revocations.has(id),
    expiryClock,
    waitApplied: (timeoutMs, done) => consensus.waitApplied(timeoutMs, done),
    clearRemainingTtl: (id, done) => ownRequests.checkpoint([{ id, remainingTtl: 0 }], done),
    forward: parts.transport?.leases,
  });
}

/** `onExpired` gets the revision after the revocation. */
export function makeLeaseLoop(
  { parts, consensus, ownRequests, expiryClock }: Wiring,
  onExpired: (id: bigint, revision: number) => void,
): LeaseLoop {
  const { clock, lessor, metrics } = parts;
  const { leadership } = consensus;
  return new LeaseLoop({
    clock,
    lessor,
    judgedAtMs: () => expiryClock.now(),
    confirmLeadership: (done) => leadership.confirmByQuorum(done),
    isTransferring: () => leadership.isTransferring,
    revoke: (id, done) => {
      ownRequests.revoke(id, (outcome) => {
        if (outcome.kind === "leaseRevoke") {
          metrics.leasesExpired++;
          onExpired(id, outcome.revision);
        }
        done();
      });
    },
    checkpoint: (checkpoints) => ownRequests.checkpoint(checkpoints, () => {}),
  });
}

export function makePreferredLeader({ parts, consensus }: Wiring, quarantine: Quarantine): PreferredLeader {
  const { memberId, clock, logger, membership, raft, transport, defragmentation, metrics: counts, settings } = parts;
  const shared = { memberId, clock, logger, membership, raft, counts, electionTimeoutMs: consensus.electionTimeoutMs };
  const takesOver = settings.leaderTakeover && transport !== undefined;
  return new PreferredLeader({
    ...shared,
    priority: settings.leaderPriority,
    takeover: takesOver ? { ...shared, consensus, heartbeatMs: settings.heartbeatMs } : undefined,
    leadership: consensus.leadership,
    peers: transport?.preference,
    connectedSince: (id) => transport?.connectedSince(id),
    appliedIndex: () => consensus.applier.index,
    unfit: () => (quarantine.isActive ? "quarantined" : defragmentation.isRunning ? "defragmenting" : undefined),
  });
}

export function makeAutoCompactor({ parts, consensus, ownRequests }: Wiring): AutoCompactor | undefined {
  const ports = {
    clock: parts.clock,
    logger: parts.logger,
    isLeader: () => consensus.leadership.isLeader,
    currentRevision: () => parts.mvcc.currentRevision(),
    compact: (revision: number, done: (isCompacted: boolean) => void) => ownRequests.compact(revision, done),
  };
  return createAutoCompactor(ports, parts.settings.autoCompaction);
}
