/**
 * Writes the keys under a prefix back into a running cluster, as they were at a restore point. They are ordinary writes
 * with new revisions. A plan is made first, so that it can be shown; it holds keys and digests, and no values.
 */

import { createHash } from "node:crypto";
import { bytesFromLatin1, latin1FromBytes, StringMap } from "@etcd-ts/api";
import { decodeKeyValue, type KeyValue } from "@etcd-ts/api/mvccpb";
import { type CallOptions, type Compare, compare, type EtcdClient, type Op, op } from "@etcd-ts/client";
import { BackupError } from "./error.js";
import { OpenChain } from "./open-chain.js";
import { Pacer } from "./pacer.js";
import type { RestorePoint } from "./restoring.js";

/**
 * - `create`: the key is missing.
 * - `overwrite`: it has another value or lease.
 * - `delete`: the backup does not have it, and `deletesOthers` is set; without that it is `keep`.
 * - `skip`: its lease has ended. A lock or a registration must not come back without its owner.
 */
export type KeyAction = "create" | "overwrite" | "delete" | "keep" | "skip";

export interface PlannedKey {
  readonly key: Uint8Array;
  readonly action: KeyAction;
  /** The key's revision in the cluster when the plan was made; 0 means that it did not exist. */
  readonly modRevision: number;
}

export interface PrefixPlan {
  readonly point: RestorePoint;
  /** Identifies the cluster that the plan is for. */
  readonly clusterId: bigint;
  /** In the order of the keys, without those that are as in the backup. */
  readonly keys: readonly PlannedKey[];
  readonly unchangedCount: number;
}

export interface PrefixOptions extends Pick<CallOptions, "signal" | "timeoutMs"> {
  /** Whether keys under the prefix that the backup does not have are deleted. */
  readonly deletesOthers?: boolean | undefined;
}

/** A batch stays below etcd's default limits of 128 operations and 1.5 MiB. A larger value has a transaction to itself. */
const batchOpsMax = 64;
const batchBytesMax = 512 << 10;

/** Compares the backup with the cluster, and writes nothing. */
export async function planPrefixRestore(
  client: EtcdClient,
  point: RestorePoint,
  prefix: Uint8Array,
  { deletesOthers = false, ...call }: PrefixOptions = {},
): Promise<PrefixPlan> {
  const wanted = new StringMap<{ readonly digest: string; readonly lease: bigint }>();
  const start = latin1FromBytes(prefix);
  await eachKeyValue(point, call, (kv, { isTombstone }) => {
    const name = latin1FromBytes(kv.key);
    if (isTombstone) wanted.delete(name);
    // A restore that bumps the revision leaves a record without a key.
    else if (name !== "" && name.startsWith(start)) wanted.set(name, { digest: digestOf(kv), lease: kv.lease });
    return undefined;
  });
  const { header } = await client.kv.get(prefix, { ...call, prefix: true, countOnly: true });
  const leases = new Map<bigint, boolean>([[0n, true]]);
  const writeOrSkip = async (action: KeyAction, lease: bigint): Promise<KeyAction> => {
    if (!leases.has(lease)) leases.set(lease, (await client.lease.timeToLive(lease, call)).ttl > 0);
    return leases.get(lease) === true ? action : "skip";
  };
  const keys: PlannedKey[] = [];
  let unchangedCount = 0;
  for await (const page of client.kv.pages(prefix, { ...call, prefix: true })) {
    for (const kv of page) {
      const name = latin1FromBytes(kv.key);
      const then = wanted.get(name);
      wanted.delete(name);
      const found = { key: bytesFromLatin1(name), modRevision: kv.modRevision };
      if (then === undefined) keys.push({ ...found, action: deletesOthers ? "delete" : "keep" });
      else if (then.digest === digestOf(kv) && then.lease === kv.lease) unchangedCount++;
      else keys.push({ ...found, action: await writeOrSkip("overwrite", then.lease) });
    }
  }
  for (const [name, { lease }] of wanted) {
    keys.push({ key: bytesFromLatin1(name), modRevision: 0, action: await writeOrSkip("create", lease) });
  }
  keys.sort((left, right) => Buffer.compare(left.key, right.key));
  return { point, clusterId: header.clusterId, keys, unchangedCount };
}

/**
 * Carries a plan out in several transactions, and returns how many keys it has written or deleted. It stops with a
 * `BackupError` rather than overwrite what has changed since the plan was made. A new plan has what is left to do.
 */
export async function applyPrefixRestore(
  client: EtcdClient,
  { point, keys }: PrefixPlan,
  call: Pick<CallOptions, "signal" | "timeoutMs"> = {},
): Promise<number> {
  const batches = new Batches(client, call);
  const toWrite = new StringMap<PlannedKey>();
  for (const planned of keys) {
    if (planned.action === "create" || planned.action === "overwrite")
      toWrite.set(latin1FromBytes(planned.key), planned);
  }
  const lastRevisions = new StringMap<number>();
  await eachKeyValue(point, call, (kv, { main }) => {
    if (toWrite.has(latin1FromBytes(kv.key))) lastRevisions.set(latin1FromBytes(kv.key), main);
    return undefined;
  });
  await eachKeyValue(point, call, ({ key, value, lease }, { main, isTombstone }) => {
    const planned = toWrite.get(latin1FromBytes(key));
    if (planned === undefined || isTombstone || lastRevisions.get(latin1FromBytes(key)) !== main) return undefined;
    return batches.add(planned, op.put(key, value, { lease }), value.length);
  });
  for (const planned of keys) if (planned.action === "delete") await batches.add(planned, op.delete(planned.key), 0);
  await batches.flush();
  return batches.doneCount;
}

class Batches {
  doneCount = 0;
  readonly #client: EtcdClient;
  readonly #call: CallOptions;
  #conditions: Compare[] = [];
  #ops: Op[] = [];
  #bytes = 0;

  constructor(client: EtcdClient, call: CallOptions) {
    this.#client = client;
    this.#call = call;
  }

  async add({ key, modRevision }: PlannedKey, operation: Op, valueBytes: number): Promise<void> {
    const bytes = 2 * key.length + valueBytes;
    if (this.#ops.length === batchOpsMax || this.#bytes + bytes > batchBytesMax) await this.flush();
    this.#conditions.push(compare.modRevision(key, "=", modRevision));
    this.#ops.push(operation);
    this.#bytes += bytes;
  }

  async flush(): Promise<void> {
    if (this.#ops.length === 0) return;
    const stopped = (why: string, cause?: unknown): BackupError =>
      new BackupError(`stopped after ${this.doneCount} keys: ${why}; run it again to restore the rest`, { cause });
    const { succeeded } = await this.#client.kv
      .txn({ compare: this.#conditions, success: this.#ops }, this.#call)
      .catch((error: Error) => {
        throw stopped(error.message, error);
      });
    if (!succeeded) throw stopped("a key was changed during the restore");
    this.doneCount += this.#ops.length;
    this.#conditions = [];
    this.#ops = [];
    this.#bytes = 0;
  }
}

function eachKeyValue(
  { chain, revision }: RestorePoint,
  { signal }: Pick<CallOptions, "signal">,
  visit: (kv: KeyValue, record: { readonly main: number; readonly isTombstone: boolean }) => Promise<void> | undefined,
): Promise<void> {
  return OpenChain.use(chain, new Pacer(signal), (backup) =>
    backup.eachRecord(revision, (record) => visit(decodeKeyValue(record.value), record)),
  );
}

function digestOf({ value }: KeyValue): string {
  return createHash("sha256").update(value).digest("base64");
}
