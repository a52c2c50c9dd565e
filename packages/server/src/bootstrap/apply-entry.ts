/** Applies an entry of the log while no member runs. */

import { emptyBytes } from "@etcd-ts/api";
import { decodeConfChange } from "@etcd-ts/api/raftpb";
import { type ConfChange, type Entry, EntryType } from "@etcd-ts/raft";
import { type Backend, confStateOf, storeConfState } from "@etcd-ts/store";
import type { MemberState } from "../member/member-parts.js";
import { storeKey } from "../retries/stored-keys.js";
import { writeIdOf } from "../retries/write-id.js";

export function applyEntry(entry: Entry, backend: Backend, { machine, membership }: MemberState): void {
  if (entry.type === EntryType.normal) {
    const options = { shouldApply: true, wantsResult: () => false, nowMs: 0 };
    storeKey(backend, writeIdOf(entry));
    machine.apply(entry, options, Number.POSITIVE_INFINITY);
    return;
  }
  const { type, nodeId, context = emptyBytes } = decodeConfChange(entry.data ?? emptyBytes);
  const change = { type, nodeId, context } as ConfChange & { readonly context: Uint8Array };
  if (membership.refusal(change) === undefined) {
    membership.apply(change);
    storeConfState(backend, confStateOf(membership.members()));
  }
  machine.sealEntry(entry.index, entry.term);
}
