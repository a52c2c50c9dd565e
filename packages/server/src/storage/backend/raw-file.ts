/** The tables of a database file, read without changing or trusting it. Implemented for LMDB in platform/. */

export interface RawFile {
  /** See `StampedDatabase`. */
  readonly lastCommitId: number;
  readonly sizeBytes: number;
  hasTable(table: string): boolean;
  /** What the table's header says; undefined when there is no such table. */
  rowCount(table: string): number | undefined;
  /** Undefined also when a page on the way is damaged. The value is the caller's. */
  get(table: string, key: Uint8Array): Uint8Array | undefined;
  /** From the key `lo` on, without the rows of damaged pages. A damaged key may be out of order. */
  rows(table: string, lo: Uint8Array): Iterable<readonly [key: Uint8Array, value: Uint8Array]>;
  /**
   * Whatever looks like a value anywhere in the file, whether or not a table leads to it, outdated ones included. A large
   * value comes without its key, and may be followed by other bytes.
   */
  strayValues(): Iterable<StrayValue>;
  close(): void;
}

export interface StrayValue {
  readonly key: Uint8Array | undefined;
  read(): Uint8Array;
}
