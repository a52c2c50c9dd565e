/**
 * Traffic by name in bounded memory. When the table is full, the lighter half of its rows is dropped, so
 * a busy name is kept and its counts are lower bounds.
 */

import { bytesFromLatin1 } from "@etcd-ts/api";
import type { Traffic } from "@etcd-ts/api/loadpb";

export type Counts = Omit<{ -readonly [Name in keyof Traffic]: Traffic[Name] }, "name">;

const rowsMax = 1024;
const nameBytesMax = 256;
/** A request weighs as much as this many bytes. */
const requestBytes = 1024;

export function noTraffic(): Counts {
  return { requests: 0, receivedBytes: 0, sentBytes: 0, errors: 0 };
}

export function addTraffic(sum: Counts, { requests, receivedBytes, sentBytes, errors }: Counts): void {
  sum.requests += requests;
  sum.receivedBytes += receivedBytes;
  sum.sentBytes += sentBytes;
  sum.errors += errors;
}

export class HeavyHitters {
  #rows = new Map<string, Counts>();

  /** `name` is a latin1 string. */
  add(name: string, counts: Counts): void {
    const kept = name.slice(0, nameBytesMax);
    let row = this.#rows.get(kept);
    if (row === undefined) {
      if (this.#rows.size >= rowsMax) this.#rows = new Map(this.#heaviest(rowsMax / 2));
      row = noTraffic();
      this.#rows.set(kept, row);
    }
    addTraffic(row, counts);
  }

  top(limit: number): Traffic[] {
    return this.#heaviest(limit).map(([name, counts]) => ({ name: bytesFromLatin1(name), ...counts }));
  }

  #heaviest(limit: number): [string, Counts][] {
    const weight = (row: Counts): number => row.requests * requestBytes + row.receivedBytes + row.sentBytes;
    return [...this.#rows].sort(([, a], [, b]) => weight(b) - weight(a)).slice(0, limit);
  }
}
