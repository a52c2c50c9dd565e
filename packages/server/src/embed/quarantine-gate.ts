/**
 * A quarantined member refuses gRPC connections while its clients can be served by another member. Go's client keeps
 * using every connection that is open, and neither repeats a write after an error nor resumes a watch after DATA_LOSS.
 * It does move on from a member that is gone.
 *
 * gRPC stays open when there is nowhere to go, and while a CORRUPT alarm is raised, which etcd's tools must be able to
 * list and disarm.
 */

import { AlarmType } from "@etcd-ts/api/etcdserverpb";
import type { AlarmStore } from "@etcd-ts/store";
import type { Clock, Logger, Timer } from "../env.js";
import type { Quarantine } from "../quarantine/quarantine.js";

export interface GatedMember {
  readonly clock: Pick<Clock, "setTimer">;
  readonly logger: Logger;
  readonly alarms: Pick<AlarmStore, "has">;
  readonly quarantine: Pick<Quarantine, "isActive" | "isOnlyVoter" | "repairState" | "onChange">;
}

/** Alarms and the state of the repair change without notice. */
const checkEveryMs = 100;

/** Clients that have not authenticated read this, so it leaves the finding out. */
export const quarantineReason = "this member is quarantined because its data is corrupt";

export class QuarantineGate {
  readonly #member: GatedMember;
  #isClosed = false;
  #timer: Timer | undefined;
  #stopListening: (() => void) | undefined;

  constructor(member: GatedMember) {
    this.#member = member;
  }

  /** Why gRPC is refused; undefined while it is served. This holds from within the read that finds the damage. */
  get refusal(): string | undefined {
    const { quarantine, alarms } = this.#member;
    if (!quarantine.isActive || quarantine.isOnlyVoter || quarantine.repairState === "no-healthy-peer")
      return undefined;
    return alarms.has(AlarmType.CORRUPT) ? undefined : quarantineReason;
  }

  /** `dismiss` is called again and again while gRPC is refused, never from within a read. */
  start(dismiss: () => void): void {
    this.#stopListening = this.#member.quarantine.onChange(() => this.#check(dismiss));
    this.#check(dismiss);
  }

  stop(): void {
    this.#stopListening?.();
    this.#timer?.cancel();
  }

  #check(dismiss: () => void): void {
    const { clock, logger, quarantine } = this.#member;
    this.#timer?.cancel();
    if (quarantine.isActive) this.#timer = clock.setTimer(checkEveryMs, () => this.#check(dismiss));
    const wasClosed = this.#isClosed;
    this.#isClosed = this.refusal !== undefined;
    if (this.#isClosed) dismiss();
    if (this.#isClosed === wasClosed) return;
    if (wasClosed) logger.log("info", "accepting gRPC connections again");
    else logger.log("warn", "refusing gRPC connections during the quarantine, so that clients use other members");
  }
}
