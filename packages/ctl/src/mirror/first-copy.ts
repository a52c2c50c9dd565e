/**
 * Guards the first copy of a mirror without a checkpoint key. Such a mirror cannot know what it has copied before it was
 * started again, so it looks for writes at the destination that a restored source may have lost.
 */

import { compareBytes, equalBytes, isEtcdError } from "@etcd-ts/api";
import { type EtcdClient, type KeyValue, toText } from "@etcd-ts/client";
import { OtherHistoryError, restoredRevisionOf, type Source, type SourceState } from "./source.js";

export interface FirstCopy {
  readonly destination: EtcdClient;
  readonly destinationPrefix: Uint8Array;
  readonly prunes: boolean;
}

/** Rejects with `OtherHistoryError` if the copy would delete a key, or bring back a value from before the restore. */
export async function checkFirstCopy(source: Source, state: SourceState, copy: FirstCopy): Promise<void> {
  const restoredRevision = restoredRevisionOf(state);
  if (restoredRevision === 0) return;
  try {
    for await (const { found, wanted } of destinationKeys(source, state.progress.revision, copy)) {
      if (wanted === undefined ? !copy.prunes : equalBytes(wanted.value, found.value)) continue;
      if (wanted !== undefined && wanted.modRevision > restoredRevision) continue;
      const effect = `${wanted === undefined ? "delete" : "overwrite"} ${JSON.stringify(toText(found.key))}`;
      throw new OtherHistoryError(`the source was once restored or recovered, and a full copy would ${effect}`);
    }
  } catch (error) {
    if (!isEtcdError(error) || error.reason !== "permissionDenied") throw error;
    throw new Error(
      "the source was once restored or recovered, so the destination may have the only copy of writes that the source has lost; the mirror needs permission to read the destination, so that it can check that",
    );
  }
}

export async function* pairsOf(pages: AsyncIterable<readonly KeyValue[]>): AsyncGenerator<KeyValue, void, undefined> {
  for await (const page of pages) yield* page;
}

/** Each key of the destination, with the source's key of that name. */
async function* destinationKeys(
  { client, prefix }: Source,
  revision: number,
  { destination, destinationPrefix }: FirstCopy,
): AsyncGenerator<{ readonly found: KeyValue; readonly wanted: KeyValue | undefined }> {
  const pairs = pairsOf(client.kv.pages(prefix, { prefix: true, revision }));
  try {
    let next = await pairs.next();
    for await (const found of pairsOf(destination.kv.pages(destinationPrefix, { prefix: true }))) {
      const key = Buffer.concat([prefix, found.key.subarray(destinationPrefix.length)]);
      while (next.done !== true && compareBytes(next.value.key, key) < 0) next = await pairs.next();
      yield { found, wanted: next.done !== true && equalBytes(next.value.key, key) ? next.value : undefined };
    }
  } finally {
    await pairs.return();
  }
}
