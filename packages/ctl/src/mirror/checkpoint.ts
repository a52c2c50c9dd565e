/** How far a mirror has come, stored in a key at the destination. */

import { createHash } from "node:crypto";
import { isEtcdError } from "@etcd-ts/api";
import { type EtcdClient, type KeyValue, toText } from "@etcd-ts/client";

/** The JSON value of the checkpoint key. */
export interface Checkpoint {
  /** The source's cluster ID, in hexadecimal. */
  readonly source: string;
  readonly prefix: string;
  readonly destinationPrefix: string;
  /** The destination has the source's changes up to this revision; 0 = a full copy has begun and is not complete. */
  readonly revision: number;
  /** A recent put, by which a source that was restored and has passed `revision` again is recognised. */
  readonly lastPut?: PutDigest | undefined;
}

export interface PutDigest {
  /** Base64. */
  readonly key: string;
  readonly revision: number;
  readonly sha256: string;
}

export function digestOf({ key, modRevision, value }: KeyValue): PutDigest {
  const sha256 = createHash("sha256").update(value).digest("hex");
  return { key: Buffer.from(key).toString("base64"), revision: modRevision, sha256 };
}

/** Throws for a value that is no checkpoint: it is somebody's data, and must not be overwritten. */
export function parseCheckpoint({ key, value }: KeyValue): Checkpoint {
  try {
    const checkpoint = JSON.parse(toText(value)) as Checkpoint;
    const { source, revision } = checkpoint;
    if (typeof source !== "string" || !Number.isSafeInteger(revision) || revision < 0)
      throw new Error("fields are missing");
    return checkpoint;
  } catch (cause) {
    throw new Error(`the key ${JSON.stringify(toText(key))} at the destination is not a mirror's checkpoint`, {
      cause,
    });
  }
}

/** Why a stored checkpoint cannot be resumed; undefined when it can. `current` describes the source now. */
export async function mismatchOf(
  source: EtcdClient,
  stored: Checkpoint,
  current: Checkpoint,
): Promise<string | undefined> {
  if (stored.source !== current.source) return `it is of cluster ${stored.source}, and the source is ${current.source}`;
  if (stored.prefix !== current.prefix || stored.destinationPrefix !== current.destinationPrefix) {
    return `it is of a mirror from prefix ${JSON.stringify(stored.prefix)} to ${JSON.stringify(stored.destinationPrefix)}`;
  }
  if (stored.revision > current.revision) {
    return `the source's revision went back from ${stored.revision} to ${current.revision}, as after a restore`;
  }
  const { lastPut } = stored;
  if (lastPut === undefined) return undefined;
  try {
    const [pair] = (await source.kv.get(Buffer.from(lastPut.key, "base64"), { revision: lastPut.revision })).kvs;
    if (pair?.modRevision === lastPut.revision && digestOf(pair).sha256 === lastPut.sha256) return undefined;
    return `the source's revision ${lastPut.revision} is another write than before, as after a restore`;
  } catch (error) {
    if (isEtcdError(error) && error.reason === "compacted") return undefined;
    throw error;
  }
}
