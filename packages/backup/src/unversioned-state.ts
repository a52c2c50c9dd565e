/** Leases, users, roles, alarms and the compaction revision at one moment, as the rows of etcd's database. */

import { bytesFromLatin1, latin1FromBytes } from "@etcd-ts/api";
import type { StateChange } from "@etcd-ts/api/backuppb";
import { type BucketName, decodeRevisionKey, encodeRevisionKey, type StatePart, statePartOf } from "@etcd-ts/store";
import type { Pacer } from "./pacer.js";

export const stateParts: readonly StatePart[] = ["auth", "leases", "alarms", "compaction"];

export type RowDifference = Omit<StateChange, "index" | "revision">;

const compactionRow = "meta/scheduledCompactRev";

export class UnversionedState {
  /** `bucket/key` → value, as latin1 strings. */
  readonly #rows = new Map<string, string>();

  /** Revisions before this one are compacted. It is 0 if none are. */
  get compactRevision(): number {
    const stored = this.#rows.get(compactionRow);
    return stored === undefined ? 0 : decodeRevisionKey(bytesFromLatin1(stored)).main;
  }

  set compactRevision(revision: number) {
    this.#rows.set(compactionRow, latin1FromBytes(encodeRevisionKey(revision, 0)));
  }

  get isAuthEnabled(): boolean {
    return this.#rows.get("auth/authEnabled") === "\x01";
  }

  /** 1 in a new cluster. It rises with each change to users and roles, and when authentication is turned off. */
  get authRevision(): number {
    const stored = this.#rows.get("auth/authRevision");
    return stored === undefined ? 1 : Number(Buffer.from(stored, "latin1").readBigUInt64BE());
  }

  has(bucket: BucketName, key: Uint8Array): boolean {
    return this.#rows.has(rowId(bucket, key));
  }

  /** An undefined value removes the row. */
  set(bucket: string, key: Uint8Array, value: Uint8Array | undefined): void {
    if (value === undefined) this.#rows.delete(rowId(bucket, key));
    else this.#rows.set(rowId(bucket, key), latin1FromBytes(value));
  }

  apply({ bucket, key, exists, value }: RowDifference): void {
    this.set(bucket, key, exists ? value : undefined);
  }

  undo({ bucket, key, existed, oldValue }: RowDifference): void {
    this.set(bucket, key, existed ? oldValue : undefined);
  }

  async copy(pacer: Pacer): Promise<UnversionedState> {
    const copy = new UnversionedState();
    await pacer.each(this.#rows, ([id, value]) => copy.#rows.set(id, value));
    return copy;
  }

  /** The changes that turn this state into `target`. */
  async differencesTo(target: UnversionedState, pacer: Pacer): Promise<readonly RowDifference[]> {
    const differences: RowDifference[] = [];
    const add = (id: string, old: string | undefined, value: string | undefined): void => {
      const before = { existed: old !== undefined, oldValue: bytesFromLatin1(old ?? "") };
      differences.push({ ...rowOf(id), ...before, exists: value !== undefined, value: bytesFromLatin1(value ?? "") });
    };
    await pacer.each(this.#rows, ([id, old]) => {
      if (target.#rows.get(id) !== old) add(id, old, target.#rows.get(id));
    });
    await pacer.each(target.#rows, ([id, value]) => {
      if (!this.#rows.has(id)) add(id, undefined, value);
    });
    return differences;
  }

  /** Yields the rows in no particular order. */
  *rows(
    isWanted: (bucket: string) => boolean = () => true,
  ): Generator<{ readonly bucket: BucketName; readonly key: Uint8Array; readonly value: Uint8Array }> {
    for (const [id, value] of this.#rows) {
      if (isWanted(id.slice(0, id.indexOf("/")))) yield { ...rowOf(id), value: bytesFromLatin1(value) };
    }
  }
}

export function partOf({ bucket, key }: Pick<RowDifference, "bucket" | "key">): StatePart | undefined {
  return statePartOf(bucket, key);
}

function rowId(bucket: string, key: Uint8Array): string {
  return `${bucket}/${latin1FromBytes(key)}`;
}

function rowOf(id: string): { readonly bucket: BucketName; readonly key: Uint8Array } {
  const slash = id.indexOf("/");
  return { bucket: id.slice(0, slash) as BucketName, key: bytesFromLatin1(id.slice(slash + 1)) };
}
