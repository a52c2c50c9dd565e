/**
 * The idempotency keys that programs have chosen, as rows of the database. They are committed with their writes, and so
 * outlast restarts, snapshots, recoveries and restores. Apply never reads them. See docs/internals/retries.md.
 *
 * The rows are a queue in the bucket `cluster`, which Go etcd and earlier releases keep and do not read:
 *
 *     idempotency           JSON: the numbers of the first and the next row, and the bytes of all rows
 *     idempotency/NUMBER    an encoded `WriteId`; the number has 16 decimal digits
 */

import {
  bytesFromLatin1,
  decodeWriteId,
  encodeWriteId,
  latin1FromBytes,
  messageBytes,
  sizeWriteId,
  type WriteId,
} from "@etcd-ts/api";
import type { Backend } from "@etcd-ts/store";
import { storedKeysName } from "../storage/stored-keys-name.js";
import { recordSecondsMax } from "./write-records.js";

interface Queue {
  first: number;
  next: number;
  bytes: number;
}

/** About 100,000 UUIDs. Beyond it, the oldest rows are deleted. */
export const storedBytesMax: number = 8 << 20;
/** Also limits what a member with a wrong clock can delete. */
const expiredPerWriteMax = 2;
const ageMsMax = recordSecondsMax * 1000;
const queueKey = bytesFromLatin1(storedKeysName);

/** Call this just before the entry with this id is applied. The rows depend only on the log. */
export function storeKey(backend: Backend, id: WriteId | undefined): void {
  if (id === undefined || id.timeMs === 0) return;
  const queue = queueIn(backend);
  const row = messageBytes({ size: sizeWriteId, encode: encodeWriteId }, id);
  for (let count = 0; queue.first < queue.next; count++) {
    const key = rowKey(queue.first);
    // A salvage may have lost the row.
    const oldest = backend.get("cluster", key);
    const isExpired = oldest === undefined || Math.abs(id.timeMs - idIn(oldest).timeMs) >= ageMsMax;
    if (queue.bytes + row.length <= storedBytesMax && !(isExpired && count < expiredPerWriteMax)) break;
    queue.bytes -= oldest?.length ?? 0;
    queue.first++;
    backend.delete("cluster", key);
  }
  const bytes = (queue.first === queue.next ? 0 : queue.bytes) + row.length;
  backend.put("cluster", rowKey(queue.next), row);
  backend.put(
    "cluster",
    queueKey,
    bytesFromLatin1(JSON.stringify({ first: queue.first, next: queue.next + 1, bytes })),
  );
}

/** Visits the ids that have not expired, the oldest first. */
export function eachStoredKey(backend: Backend, wallTimeMs: number, visit: (id: WriteId, ageMs: number) => void): void {
  const { first, next } = queueIn(backend);
  backend.scan("cluster", rowKey(first), rowKey(next), (_, row) => {
    const id = idIn(row);
    const ageMs = Math.max(0, wallTimeMs - id.timeMs);
    if (ageMs < ageMsMax) visit(id, ageMs);
    return true;
  });
}

function queueIn(backend: Backend): Queue {
  const row = backend.get("cluster", queueKey);
  return row === undefined ? { first: 0, next: 0, bytes: 0 } : (JSON.parse(latin1FromBytes(row)) as Queue);
}

function rowKey(number: number): Uint8Array {
  return bytesFromLatin1(`${storedKeysName}/${String(number).padStart(16, "0")}`);
}

function idIn(row: Uint8Array): WriteId {
  return decodeWriteId(row, 0, row.length);
}
