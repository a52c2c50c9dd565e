/**
 * Tells a follower that its leader is leaving the cluster. Raft names a removed leader until the next election, although
 * no message reaches it any more.
 *
 * A leader drops proposals from the moment at which it applies its removal, which is before its followers do. Those
 * sent to Go etcd cannot be repeated, so the leader counts as leaving as soon as it has sent the entry.
 */

import { emptyBytes } from "@etcd-ts/api";
import { decodeConfChange } from "@etcd-ts/api/raftpb";
import { ConfChangeType, EntryType, type Message, MessageType, type RawNode } from "@etcd-ts/raft";

export interface LeaderRemovalPorts {
  readonly raft: Pick<RawNode, "id" | "lead" | "term">;
  isRemoved(id: bigint): boolean;
  appliedIndex(): number;
}

export class LeaderRemoval {
  readonly #ports: LeaderRemovalPorts;
  /** The last entry that would remove the leader which sent it, and that leader's term. Apply may still refuse it. */
  #proposed = { term: 0, index: 0 };

  constructor(ports: LeaderRemovalPorts) {
    this.#ports = ports;
  }

  /** Whether Raft follows a member whose removal has been applied. */
  get isRemoved(): boolean {
    const { id, lead } = this.#ports.raft;
    return lead !== id && this.#ports.isRemoved(lead);
  }

  /** Whether the leader is removed, or its removal is waiting to be applied. */
  get isLeaving(): boolean {
    const { term, index } = this.#proposed;
    return this.isRemoved || (term === this.#ports.raft.term && index > this.#ports.appliedIndex());
  }

  /** Inspects a message of another member. The transport has checked that its entries can be decoded. */
  received({ type, from, term, entries }: Message): void {
    if (type !== MessageType.app || term < this.#ports.raft.term) return;
    for (const entry of entries) {
      if (entry.type !== EntryType.confChange) continue;
      const change = decodeConfChange(entry.data ?? emptyBytes);
      if (change.type === ConfChangeType.removeNode && change.nodeId === from)
        this.#proposed = { term, index: entry.index };
    }
  }
}
