/** The leader's check of proposals, just before Raft appends them. See `Deduplicator.check`. */

import { InternalRequestSpan, scanInternalRequest } from "@etcd-ts/api";
import type { Entry } from "@etcd-ts/raft";
import type { Deduplicator } from "./deduplicator.js";
import type { Repeat } from "./peer-messages.js";
import { hasWriteId, writeIdOf } from "./write-id.js";

const span = new InternalRequestSpan();

/**
 * The proposals that are to be appended, all of them together and before the next call. `onRepeat` is called for those that get
 * a response at once. The rest wait for an entry that has the same id; `onWait` is called for those.
 */
export function screenProposals<Proposal extends Pick<Entry, "data">>(
  deduplicator: Pick<Deduplicator, "check">,
  proposals: readonly Proposal[],
  onRepeat: (requestId: bigint, repeat: Repeat) => void,
  onWait?: (requestId: bigint, name: string) => void,
): readonly Proposal[] {
  if (!proposals.some(hasWriteId)) return proposals;
  const admitted = new Set<string>();
  return proposals.filter((proposal) => {
    const id = writeIdOf(proposal);
    if (id === undefined) return true;
    const verdict = admitted.has(id.name) ? "unapplied" : deduplicator.check(id);
    if (verdict === "new") admitted.add(id.name);
    else if (verdict !== "unapplied") onRepeat(requestIdOf(proposal.data as Uint8Array), verdict);
    else onWait?.(requestIdOf(proposal.data as Uint8Array), id.name);
    return verdict === "new";
  });
}

function requestIdOf(data: Uint8Array): bigint {
  scanInternalRequest(data, 0, data.length, span);
  return span.id;
}
