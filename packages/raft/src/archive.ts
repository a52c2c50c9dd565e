/**
 * Catching a follower up from entries that the storage has compacted, but that the application can still load, e.g.
 * from its disk. The follower sees ordinary appends. Not in etcd-io/raft.
 */

import { appMessage } from "./messages.js";
import type { Progress } from "./progress.js";
import type { Raft } from "./raft.js";
import { countWithinSize, payloadsSize } from "./size.js";
import type { Entry } from "./types.js";

/** Appends from the archive that are in flight to one follower: their entries are in memory for no other reason. */
const inflightMax = 16;

/**
 * Sends a follower that needs compacted entries what the archive has for it, and returns whether anything was sent.
 * Undefined when the follower needs a snapshot.
 */
export function maybeSendArchived(raft: Raft, to: Progress): boolean | undefined {
  const { archive } = raft.config.storage;
  if (archive === undefined || !to.recentActive) return undefined;
  const prevIndex = to.next - 1;
  const prevTerm = archive.term(to.id, prevIndex);
  if (prevTerm === "unavailable") return undefined;
  if (prevTerm === "pending") return false;
  const send = (entries: readonly Entry[], commit: number): void => {
    raft.messages.push(appMessage({ from: raft.id, term: raft.term }, to.id, prevIndex, prevTerm, entries, commit));
  };
  if (to.state === "probe" || to.inflights.count >= inflightMax || to.inflights.full) {
    // An empty append finds out where the follower's log ends. Without a commit index it always gets a response.
    send([], 0);
    to.flowPaused = true;
    return true;
  }
  const loaded = archive.entries(to.id, to.next);
  if (loaded === "pending") return false;
  const entries = loaded.slice(0, countWithinSize(loaded, raft.config.maxSizePerMessage));
  send(entries, raft.log.committed);
  to.sentEntries(entries.length, payloadsSize(entries));
  to.sentCommit(raft.log.committed);
  to.flowPaused ||= to.inflights.count >= inflightMax;
  return true;
}
