/** Where a member's log ends, and for how long it has had no leader. A recovery is planned by those. */

import type { LogView } from "@etcd-ts/api";
import type { MemoryStorage } from "@etcd-ts/raft";
import type { Member } from "../member/member.js";

const views = new WeakMap<Member, () => LogView>();

/** Call this when the member has been opened. `log` is the durable part of its log. */
export function trackLog(member: Member, log: Pick<MemoryStorage, "lastIndex" | "term">): void {
  const { clock } = member;
  let leaderChangedMs = clock.now();
  member.onLeaderChange(() => {
    leaderChangedMs = clock.now();
  });
  views.set(member, () => {
    const sinceMs = Math.max(leaderChangedMs, member.metrics.strangers.startedMs);
    const leaderlessMs = member.leader === 0n ? clock.now() - sinceMs : 0;
    return { ...lastEntryOf(log), leaderlessTimeouts: Math.floor(leaderlessMs / member.electionTimeoutMs) };
  });
}

export function logViewOf(member: Member): LogView | undefined {
  return views.get(member)?.();
}

export function lastEntryOf(log: Pick<MemoryStorage, "lastIndex" | "term">): Pick<LogView, "lastIndex" | "lastTerm"> {
  const lastIndex = log.lastIndex();
  const term = log.term(lastIndex);
  return { lastIndex, lastTerm: typeof term === "number" ? term : 0 };
}
