import type { ByteText } from "./bytes.js";

/** Below the 128 operations that a member allows in a transaction. */
const batchKeys = 100;
/** Below the 1.5 MB that it allows in a request, in which base64 takes a third more. */
const batchBytes = 700_000;

interface Sized {
  readonly key: ByteText;
  readonly value: ByteText | undefined;
}

/** Splits entries into groups that each fit into one transaction. */
function* batches<Entry extends Sized>(entries: readonly Entry[]): Generator<readonly Entry[]> {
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

/**
 * Calls `run` for one batch of the entries after another, until it returns false. A client cannot read the member's limits,
 * so a batch that is refused for its size is halved, and later ones are no larger. Returns true if all were done.
 */
export async function inBatches<Entry extends Sized>(
  entries: readonly Entry[],
  run: (batch: readonly Entry[], doneCount: number) => Promise<boolean>,
  keysMax: number = batchKeys,
): Promise<boolean> {
  let [count, size] = [0, keysMax];
  while (count < entries.length) {
    const [batch = []] = batches(entries.slice(count, count + size));
    try {
      if (!(await run(batch, count))) return false;
      count += batch.length;
    } catch (error) {
      if (batch.length === 1 || !exceedsLimit(error)) throw error;
      size = Math.floor(batch.length / 2);
    }
  }
  return true;
}

/** Returns true for the refusal of a request that has too many operations or bytes. */
export function exceedsLimit(error: unknown): boolean {
  return error instanceof Error && /too many operations|too large|larger than max/.test(error.message);
}
