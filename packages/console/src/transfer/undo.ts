/** Records what undoes a write of several steps: the keys that it wrote, and the revision just before the first of them. */

import type { ByteText } from "../basics/bytes.js";
import type { KeyRange } from "../basics/ranges.js";
import { type Api, type GuardedWrite, keyRange } from "../gateway/api.js";
import { isOutcomeUnknown } from "../gateway/write-error.js";

/** The keys that a restore covers. */
export type Scope =
  | { readonly kind: "range"; readonly range: KeyRange }
  /** The keys that the range had at the revision. Those that were created later are kept. */
  | { readonly kind: "deleted"; readonly range: KeyRange }
  | { readonly kind: "keys"; readonly keys: readonly ByteText[] };

export interface Undo {
  readonly revision: number;
  readonly scope: Scope;
}

export type Writer = Pick<Api, "putAll" | "grantLease">;

/**
 * Runs `write` with a writer that records. `report` is called before the first transaction and after each, with the number of
 * keys that are known to be written. The undo also covers a transaction whose outcome is unknown.
 */
export function withUndo(
  api: Pick<Api, "range" | "commit" | "grantLease">,
  write: (writer: Writer) => Promise<boolean>,
  report: (doneCount: number, undo: Undo | undefined) => void,
): Promise<boolean> {
  const keys: ByteText[] = [];
  let undo: Undo | undefined;
  let doneCount = 0;
  const record = (writes: readonly GuardedWrite[], revision: number): void => {
    undo ??= { revision, scope: { kind: "keys", keys } };
    keys.push(...writes.map(({ key }) => key));
    report(doneCount, undo);
  };
  const putAll = async (writes: readonly GuardedWrite[]): Promise<boolean> => {
    // If the response is lost, this is the latest revision that is known to precede the write.
    const { revision: before } = undo ?? (await api.range({ ...keyRange(writes[0]?.key ?? ""), keysOnly: true }));
    const revision = await api.commit(writes).catch((error: unknown) => {
      if (isOutcomeUnknown(error)) record(writes, before);
      throw error;
    });
    if (revision === undefined) return false;
    doneCount += writes.length;
    record(writes, revision - 1);
    return true;
  };
  report(0, undefined);
  return write({ putAll, grantLease: (ttlSeconds) => api.grantLease(ttlSeconds) });
}
