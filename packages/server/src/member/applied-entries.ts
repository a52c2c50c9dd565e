/** What a member does after it has applied an entry: it starts the work that the entry causes, and settles the proposal. */

import { AlarmType } from "@etcd-ts/api/etcdserverpb";
import type { Outcome } from "@etcd-ts/store";
import type { Consensus } from "../consensus/consensus.js";
import type { BackgroundWork } from "../maintenance/background-work.js";
import type { Quarantine } from "../quarantine/quarantine.js";
import type { WriteQueue } from "../scheduler/write-queue.js";
import { CatchUpExcess } from "./catch-up-excess.js";
import type { MemberDatabase } from "./member-database.js";
import type { MemberParts } from "./member-parts.js";
import type { OwnRequests } from "./own-requests.js";

export interface AppliedEntriesPorts {
  readonly consensus: Pick<Consensus, "applier" | "ids" | "settle">;
  readonly database: Pick<MemberDatabase, "backend" | "updateCheckpoint">;
  readonly quarantine: Pick<Quarantine, "hasFailedChecksum" | "update">;
  readonly background: Pick<BackgroundWork, "compact">;
  readonly writes: Pick<WriteQueue, "sawOtherMember">;
  readonly ownRequests: Pick<OwnRequests, "isRaisingNoSpace" | "raiseNoSpace">;
}

export class AppliedEntries {
  readonly #parts: MemberParts;
  readonly #ports: AppliedEntriesPorts;
  readonly #excess: CatchUpExcess;

  constructor(parts: MemberParts, ports: AppliedEntriesPorts) {
    this.#parts = parts;
    this.#ports = ports;
    this.#excess = new CatchUpExcess({ clock: parts.clock, durableIndex: () => ports.database.backend.durableIndex });
  }

  applied(id: bigint, outcome: Outcome, entryBytes: number): void {
    const proposer = this.#ports.consensus.ids.otherMemberOf(id);
    if (proposer !== undefined) {
      this.#ports.writes.sawOtherMember(this.#ports.consensus.applier.appliedAtMs, proposer, entryBytes);
    }
    if (outcome.kind === "alarm") this.#ports.quarantine.update();
    if (outcome.kind === "compaction") this.#ports.database.updateCheckpoint();
    if (this.#parts.mvcc.compactionPending) {
      this.#excess.compacting(this.#parts.machine.applied.index);
      const isAwaited = outcome.kind === "compaction" ? outcome.physical : hasCompletion(outcome);
      this.#ports.background.compact(isAwaited);
    }
    const isOverQuota = this.#parts.machine.hasExceededQuota && outcome.kind !== "refused";
    if (isOverQuota && this.#needsAlarm(id)) this.#raiseAlarm();
    this.#ports.consensus.settle(id, outcome);
  }

  #needsAlarm(id: bigint): boolean {
    // A damaged database is not compacted any more; that it fills up must not stop the writes of the others.
    if (this.#ports.quarantine.hasFailedChecksum || this.#parts.alarms.has(AlarmType.NOSPACE)) return false;
    return (
      this.#ports.consensus.ids.suffixOf(id) !== undefined || this.#parts.quota.isOutOfMemory || !this.#excess.mayPass()
    );
  }

  #raiseAlarm(): void {
    if (this.#ports.ownRequests.isRaisingNoSpace) return;
    this.#parts.logger.log("warn", "message exceeded backend quota; raising alarm");
    this.#ports.ownRequests.raiseNoSpace(() => {});
  }
}

/** A physical compaction that is refused still waits for those before it. */
function hasCompletion(outcome: Outcome): boolean {
  return outcome.kind === "refused" && outcome.completion !== undefined;
}
