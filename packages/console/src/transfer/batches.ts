import type { ByteText } from "../basics/bytes.js";

/** Below the 128 operations that a member allows in a transaction. */
const batchKeys = 100;
/** Below the 1.5 MB that it allows in a request, in which base64 takes a third more. */
const batchBytes = 700_000;

/** Splits entries into groups that each fit into one transaction. */
export function* batches<Entry extends { readonly key: ByteText; readonly value: ByteText | undefined }>(
  entries: readonly Entry[],
): Generator<readonly Entry[]> {
  let batch: Entry[] = [];
  let bytes = 0;
  for (const entry of entries) {
    // The key is sent twice: in the comparison and in the operation.
    const size = 2 * entry.key.length + (entry.value?.length ?? 0);
    if (batch.length === batchKeys || (batch.length > 0 && bytes + size > batchBytes)) {
      yield batch;
      [batch, bytes] = [[], 0];
    }
    batch.push(entry);
    bytes += size;
  }
  if (batch.length > 0) yield batch;
}
