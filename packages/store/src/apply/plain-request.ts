/**
 * Recognises requests of the common kinds, puts and transactions of puts, gets and deletes, by walking over their
 * fields, without allocating. It accepts only what the decoders would accept, but a request that it does not recognise
 * may still be valid.
 *  Source: proto/etcdserverpb/rpc.proto, raft_internal.proto.
 */

/** The type of a field. A `Shape` describes a nested message. */
type Field = "number" | "bytes" | Shape;

/** The type of a tag's field as one byte, because V8 compares numbers faster than `Field` values. */
const kind = { unknown: 0, number: 1, bytes: 2, message: 3 } as const;

/** The fields that a message may have, with numbers up to 15, each with its one wire type. */
class Shape {
  readonly kinds: Uint8Array = new Uint8Array(256);
  readonly messages: (Shape | undefined)[] = new Array(256).fill(undefined);
  /** Whether the message may have only one field. A decoder would have to merge two. */
  readonly isChoice: boolean;

  constructor(fields: Readonly<Record<number, Field>>, isChoice = false) {
    this.isChoice = isChoice;
    for (const [number, field] of Object.entries(fields)) {
      const tag = Number(number) * 8 + (field === "number" ? 0 : 2);
      this.kinds[tag] = field instanceof Shape ? kind.message : kind[field];
      if (field instanceof Shape) this.messages[tag] = field;
    }
  }
}

function numbers(first: number, last: number): Readonly<Record<number, Field>> {
  return Object.fromEntries(Array.from({ length: last - first + 1 }, (_, i) => [first + i, "number"]));
}

const put = new Shape({ 1: "bytes", 2: "bytes", ...numbers(3, 6) });
const range = new Shape({ 1: "bytes", 2: "bytes", ...numbers(3, 13) });
const deleteRange = new Shape({ 1: "bytes", 2: "bytes", 3: "number" });
const compare = new Shape({ ...numbers(1, 2), 3: "bytes", ...numbers(4, 6), 7: "bytes", 8: "number" });
const operation = new Shape({ 1: range, 2: put, 3: deleteRange }, true);
const txn = new Shape({ 1: compare, 2: operation, 3: operation });
/** Only headers without a user name match, because a name would have to be validated. */
const header = new Shape({ 1: "number" }, true);

const putTag = 4 * 8 + 2;
const txnTag = 6 * 8 + 2;
/** The header's tag, number 100: two bytes. */
const headerTag = [0xa2, 0x06] as const;

/** The position after the length last read. */
let cursor = 0;

/** Whether `data` is an InternalRaftRequest with a put or a transaction, and then a header with an id. */
export function isPlainRequest(data: Uint8Array): boolean {
  const tag = data[0];
  if (tag !== putTag && tag !== txnTag) return false;
  const length = readLength(data, 1, data.length);
  const start = cursor;
  const end = start + length;
  if (length < 0 || end + 4 > data.length || data[end] !== headerTag[0] || data[end + 1] !== headerTag[1]) return false;
  const headerLength = readLength(data, end + 2, data.length);
  const headerStart = cursor;
  if (headerLength < 2 || headerStart + headerLength !== data.length) return false;
  // If the low bits of the id are zero, the whole id may be, so leave the request to the decoders.
  if (((data[headerStart + 1] as number) & 0x7f) === 0) return false;
  return hasShape(data, headerStart, data.length, header) && hasShape(data, start, end, tag === putTag ? put : txn);
}

function hasShape(bytes: Uint8Array, start: number, end: number, shape: Shape): boolean {
  const { kinds } = shape;
  let pos = start;
  while (pos < end) {
    const tag = bytes[pos++] as number;
    const field = kinds[tag];
    if (field === kind.unknown) return false;
    if (field === kind.number) pos = skipVarint(bytes, pos, end);
    else {
      const length = readLength(bytes, pos, end);
      if (length < 0) return false;
      pos = cursor + length;
      if (field === kind.message && !hasShape(bytes, cursor, pos, shape.messages[tag] as Shape)) return false;
    }
    if (pos < 0) return false;
    if (shape.isChoice) return pos === end;
  }
  return true;
}

/** The position after a varint of at most 64 bits; −1 if there is none. */
function skipVarint(bytes: Uint8Array, start: number, end: number): number {
  for (let pos = start; pos < end; pos++) {
    const byte = bytes[pos] as number;
    // The tenth byte holds the last bit.
    if (pos - start === 9) return byte <= 1 ? pos + 1 : -1;
    if (byte < 0x80) return pos + 1;
  }
  return -1;
}

/** The length of a field that ends within the message, up to 2 MiB; −1 for any other. */
function readLength(bytes: Uint8Array, start: number, end: number): number {
  let length = 0;
  for (let at = 0; at < 3; at++) {
    if (start + at >= end) return -1;
    const byte = bytes[start + at] as number;
    length |= (byte & 0x7f) << (7 * at);
    if (byte >= 0x80) continue;
    cursor = start + at + 1;
    return length <= end - cursor ? length : -1;
  }
  return -1;
}
