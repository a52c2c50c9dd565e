/** The fields of a record (record.ts) that precede its value, read without allocating. The bytes may be anything. */

export class RecordHead {
  keyStart = 0;
  keyEnd = 0;
  createRevision = 0;
  modRevision = 0;
  version = 0;
  #at = 0;

  /** False when a field ends beyond the record. A field that is not in its place counts as absent. */
  read(record: Uint8Array): boolean {
    this.#at = 0;
    const keyLength = this.#field(record, 0x0a);
    this.keyStart = this.#at;
    this.keyEnd = this.#at += keyLength;
    this.createRevision = this.#field(record, 0x10);
    this.modRevision = this.#field(record, 0x18);
    this.version = this.#field(record, 0x20);
    return this.#at <= record.length;
  }

  #field(record: Uint8Array, tag: number): number {
    let at = this.#at;
    if (at >= record.length || record[at] !== tag) return 0;
    let value = 0;
    for (let factor = 1; ++at < record.length; factor *= 0x80) {
      const byte = record[at] as number;
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) break;
    }
    this.#at = at + 1;
    return value;
  }
}
