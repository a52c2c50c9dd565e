/** What `--join` does for a running member: it keeps the cluster at its size, and stops the member if it may no longer run. */

import type { AutoMembershipView } from "@etcd-ts/api";
import type { Member as ClusterMember } from "@etcd-ts/store";
import { IdentityWatch } from "./identity-watch.js";
import { MemberMove } from "./member-move.js";
import type { MemberStatus, StatusRequest } from "./messages.js";
import { claimOf, type OwnIdentity, ownIdentity } from "./own-identity.js";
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
  readonly watch: IdentityWatch;

  /** `stopMember` is called once, when the member must stop. */
  constructor(parts: JoinParts, checked: Checked<RunningMember>, stopMember: (reason: string) => void) {
    const { opened, admitted } = checked;
    this.#parts = parts;
    this.#opened = opened;
    this.#reconciler = new Reconciler(parts, opened);
    this.#move = new MemberMove(parts, opened, checked);
    const own = (): OwnIdentity => ownIdentity(parts, opened, admitted);
    this.watch = new IdentityWatch(parts, opened, { own, move: this.#move, stopMember });
    opened.peers.ignore(
      (message) => this.watch.mustIgnore(message),
      (message) => this.watch.handleIgnored(message),
    );
  }

  get view(): AutoMembershipView {
    const { size, steps } = this.#parts;
    return {
      clusterSize: size.value,
      ...this.#reconciler.waiting,
      steps: steps.recent,
      ...this.watch.reports,
      isMoving: this.#move.isPending || undefined,
    };
  }

  start(): void {
    this.#parts.exchange.redials.keepPeersOf(this.#opened.member.clusterId);
    this.#reconciler.start();
    this.watch.start();
  }

  stop(): void {
    this.#reconciler.stop();
    this.watch.stop();
  }

  respondTo({ applicant, subjectId }: StatusRequest): MemberStatus {
    const { config, size } = this.#parts;
    // A new member would dial the old URL.
    if (applicant !== undefined && !this.#move.isPending) this.#reconciler.noteApplicant(applicant);
    const claim = claimOf(this.#parts, this.#opened, subjectId);
    return { ...claim, kind: "member", name: config.name, clusterSize: size.value };
  }
}
