/**
 * Writes to the destination of a mirror. With a checkpoint key, every transaction is conditional on the checkpoint that this
 * process last saw, so neither a second mirror nor a delayed request can put an old value over a newer one.
 */

import { equalBytes } from "@etcd-ts/api";
import { compare, type EtcdClient, type Op, op, toBytes } from "@etcd-ts/client";
import { type Checkpoint, parseCheckpoint } from "./checkpoint.js";
import type { MirroredLeases } from "./leases.js";

/** Bytes of keys and values in one transaction, well below a server's default request limit. */
const transactionBytesMax = 512 * 1024;

/** A put, or without a value a deletion. */
export interface Write {
  readonly key: Uint8Array;
  readonly value?: Uint8Array;
  readonly lease?: bigint;
}

/** Somebody else has written the checkpoint: the mirror goes on from there. */
export class CheckpointMovedError extends Error {
  override readonly name = "CheckpointMovedError";
}

export class Destination {
  readonly client: EtcdClient;
  readonly #checkpointKey: Uint8Array | undefined;
  readonly #opsMax: number;
  /** The mod revision of the checkpoint key. */
  #guard = 0;
  #checkpoint: Checkpoint | undefined;

  /** Without `checkpointKey`, the checkpoint is only kept in memory. */
  constructor(client: EtcdClient, checkpointKey: Uint8Array | undefined, opsMax: number) {
    this.client = client;
    this.#checkpointKey = checkpointKey;
    this.#opsMax = Math.max(1, opsMax);
  }

  async readCheckpoint(): Promise<Checkpoint | undefined> {
    if (this.#checkpointKey === undefined) return this.#checkpoint;
    const [pair] = (await this.client.kv.get(this.#checkpointKey)).kvs;
    this.#guard = pair?.modRevision ?? 0;
    return pair === undefined ? undefined : parseCheckpoint(pair);
  }

  /**
   * Applies the writes and then the checkpoint, in one transaction if they fit. The checkpoint key itself is never mirrored or
   * pruned. Rejects with `CheckpointMovedError`.
   */
  async write(
    writes: readonly Write[],
    checkpoint: Checkpoint | undefined,
    { leases, signal }: { readonly leases: MirroredLeases | undefined; readonly signal: AbortSignal },
  ): Promise<void> {
    const key = this.#checkpointKey;
    const all = writes.filter((write) => key === undefined || !equalBytes(write.key, key));
    const saves = key !== undefined && checkpoint !== undefined;
    if (saves) all.push({ key, value: toBytes(JSON.stringify(checkpoint)) });
    let revision = this.#guard;
    for (const batch of batchesOf(all, this.#opsMax)) {
      signal.throwIfAborted();
      await leases?.ensure(batch.map(({ lease = 0n }) => lease));
      const conditions = key === undefined ? [] : [compare.modRevision(key, "=", this.#guard)];
      const { succeeded, header } = await this.client.kv.txn({ compare: conditions, success: batch.map(opOf) });
      if (!succeeded) throw new CheckpointMovedError("the checkpoint was changed by another writer");
      revision = header.revision;
    }
    if (saves) this.#guard = revision;
    this.#checkpoint = checkpoint ?? this.#checkpoint;
  }
}

function opOf({ key, value, lease }: Write): Op {
  return value === undefined ? op.delete(key) : op.put(key, value, { lease });
}

function* batchesOf(writes: readonly Write[], opsMax: number): Generator<readonly Write[]> {
  let batch: Write[] = [];
  let batchBytes = 0;
  for (const write of writes) {
    const bytes = write.key.length + (write.value?.length ?? 0);
    if (batch.length >= opsMax || (batch.length > 0 && batchBytes + bytes > transactionBytesMax)) {
      yield batch;
      [batch, batchBytes] = [[], 0];
    }
    batch.push(write);
    batchBytes += bytes;
  }
  if (batch.length > 0) yield batch;
}
