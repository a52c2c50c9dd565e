/** What `--join` does for a member that runs: it keeps the cluster at its size, and stops the member when its identity is refuted. */

import type { AutoMembershipView } from "@etcd-ts/api/internal";
import type { Member as ClusterMember } from "@etcd-ts/store";
import { founderUrls } from "./addresses.js";
import { IdentityWatch, type StoppingVerdict } from "./identity-watch.js";
import { type JoinRecord, removedRecord, writeRecord } from "./join-record.js";
import { MemberMove } from "./member-move.js";
import type { MemberStatus, StatusRequest } from "./messages.js";
import { claimOf, ownIdentity } from "./own-identity.js";
import type { JoinParts, RunningMember } from "./parts.js";
import { Reconciler } from "./reconciler.js";

/** A member that may be started. */
export interface Checked<Opened> {
  readonly opened: Opened;
  /** The member table has to get the advertised URLs. */
  readonly hasMoved: boolean;
  /** The member table with which it joined. */
  readonly admitted: readonly ClusterMember[];
}

export class MemberDuties {
  readonly #parts: JoinParts;
  readonly #opened: RunningMember;
  readonly #reconciler: Reconciler;
  readonly #move: MemberMove;
  readonly #watch: IdentityWatch;
  readonly #removed: (reason?: string) => void;
  #removalCheck: Promise<void> | undefined;
  #isEnding = false;

  /** `removed` is called once, when the member must stop. */
  constructor(
    parts: JoinParts,
    { opened, admitted, hasMoved }: Checked<RunningMember>,
    removed: (reason?: string) => void,
  ) {
    this.#parts = parts;
    this.#opened = opened;
    this.#removed = removed;
    this.#reconciler = new Reconciler(parts, opened);
    this.#move = new MemberMove(parts, opened, { hasMoved });
    this.#watch = new IdentityWatch(parts, opened, {
      move: this.#move,
      own: () => ownIdentity(parts, opened, admitted),
      refuted: (verdict) => this.#end(this.#recordOf(verdict), verdict.reason),
      contradicted: (reason) => this.#end(removedRecord(opened.member, parts.callers.urls), reason),
    });
    opened.peers.ignore((message) => this.#watch.rejects(message));
  }

  get view(): AutoMembershipView {
    const { join, size, steps } = this.#parts;
    return {
      clusterSize: size.value,
      founderCount: founderUrls(join.target, size.value).length,
      waitingFor: this.#reconciler.waitingFor,
      steps: steps.recent,
      rivals: this.#watch.rivals,
      mismatches: this.#watch.mismatches,
      isMoving: this.#move.isPending || undefined,
    };
  }

  start(): void {
    this.#parts.exchange.redials.keepPeersOf(this.#opened.member.clusterId);
    this.#reconciler.start();
    this.#watch.start();
  }

  stop(): void {
    this.#reconciler.stop();
    this.#watch.stop();
  }

  respondTo({ applicant, subjectId }: StatusRequest): MemberStatus {
    const { config, size } = this.#parts;
    // A new member would dial the old URL.
    if (applicant !== undefined && !this.#move.isPending) this.#reconciler.noteApplicant(applicant);
    const claim = claimOf(this.#parts, this.#opened, subjectId);
    return { ...claim, kind: "member", name: config.name, clusterSize: size.value };
  }

  /** Raft reports that the member was removed. It stops, and its next start verifies that. */
  noteRemoval(): void {
    const { member } = this.#opened;
    const end = (): void => this.#end(removedRecord(member, []));
    if (member.membership.isRemoved(member.memberId)) return end();
    this.#removalCheck ??= this.#watch.isRemovalDisputed().then((isDisputed) => {
      if (!isDisputed) return end();
      member.clock.setTimer(this.#parts.intervalMs, () => {
        this.#removalCheck = undefined;
      });
    });
  }

  /** Returns what the next start has to know. */
  #recordOf(verdict: StoppingVerdict): JoinRecord | undefined {
    if (verdict.kind === "doubtful") return undefined;
    if (verdict.kind !== "obsolete") return verdict;
    return removedRecord(this.#opened.member, this.#parts.callers.urls, verdict);
  }

  #end(record: JoinRecord | undefined, reason?: string): void {
    if (this.#isEnding) return;
    this.#isEnding = true;
    if (record === undefined) return this.#removed(reason);
    const { env, config } = this.#parts;
    void writeRecord(env.disk, config.dataDir, record)
      .catch((error: unknown) =>
        env.logger.log("warn", "automatic membership: failed to record the removal", { error: String(error) }),
      )
      .then(() => this.#removed(reason));
  }
}
