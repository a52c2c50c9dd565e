/** Where a Raft log ends. */

import type { LogView } from "@etcd-ts/api";
import type { MemoryStorage } from "@etcd-ts/raft";

export function lastEntryOf(log: Pick<MemoryStorage, "lastIndex" | "term">): Pick<LogView, "lastIndex" | "lastTerm"> {
  const lastIndex = log.lastIndex();
  const term = log.term(lastIndex);
  return { lastIndex, lastTerm: typeof term === "number" ? term : 0 };
}
