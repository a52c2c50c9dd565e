/** DNS queries and responses, for the four record types that etcd uses. Source: RFC 1035 §4, RFC 2782, RFC 6891. */
import { addressText } from "../ip-address.js";

export const recordType = { a: 1, ptr: 12, aaaa: 28, srv: 33 } as const;
export type RecordType = (typeof recordType)[keyof typeof recordType];

export const responseCode = { success: 0, formatError: 1, noSuchName: 3 } as const;

export interface Question {
  /** Without a final dot. */
  readonly name: string;
  readonly type: RecordType;
}

export interface DnsRecord {
  /** The address of an A or AAAA record; the name, without a final dot, of a PTR or SRV record. */
  readonly target: string;
  /** These three are 0 except in SRV records. */
  readonly priority: number;
  readonly weight: number;
  readonly port: number;
}

export interface DnsResponse {
  readonly code: number;
  /** The response did not fit into a datagram; `records` is empty. */
  readonly isTruncated: boolean;
  /** The server neither knows the zone nor resolves recursively, so an empty response proves nothing. */
  readonly isReferral: boolean;
  /** Those of the question's type. The server has followed aliases. */
  readonly records: readonly DnsRecord[];
}

const headerBytes = 12;
const nameLengthMax = 253;
const labelLengthMax = 63;
const flag = { response: 0x8000, authoritative: 0x400, truncated: 0x200, recurse: 0x100, recursive: 0x80 } as const;
const internetClass = 1;
/** An OPT record that accepts datagrams of 1,232 bytes, which are not fragmented. */
const extensionRecord = [0, 0, 41, 0x04, 0xd0, 0, 0, 0, 0, 0, 0];

/** Whether a name, without a final dot, can be put into a query. */
export function isDomainName(name: string): boolean {
  return name.length <= nameLengthMax && name.split(".").every((label) => /^[\w-]{1,63}$/.test(label));
}

/** The name must satisfy `isDomainName`. */
export function encodeQuery(id: number, { name, type }: Question, { edns }: { readonly edns: boolean }): Buffer {
  const words = (...values: number[]): number[] => values.flatMap((value) => [value >> 8, value & 0xff]);
  return Buffer.from([
    ...words(id, flag.recurse, 1, 0, 0, edns ? 1 : 0),
    ...name.split(".").flatMap((label) => [label.length, ...Buffer.from(label, "latin1")]),
    0,
    ...words(type, internetClass),
    ...(edns ? extensionRecord : []),
  ]);
}

/** Undefined when the bytes are malformed or respond to another query. */
export function decodeResponse(bytes: Buffer, id: number, question: Question): DnsResponse | undefined {
  try {
    const flags = bytes.readUInt16BE(2);
    if (bytes.readUInt16BE(0) !== id || (flags & flag.response) === 0) return undefined;
    const head = {
      code: flags & 0xf,
      isTruncated: (flags & flag.truncated) !== 0,
      isReferral: (flags & (flag.authoritative | flag.recursive)) === 0,
    };
    // A server that could not parse the query cannot repeat its question.
    if (head.code === responseCode.formatError) return { ...head, records: [] };
    const { name, end } = readName(bytes, headerBytes);
    const isSame = name.toLowerCase() === question.name.toLowerCase() && bytes.readUInt16BE(end) === question.type;
    if (bytes.readUInt16BE(4) !== 1 || !isSame) return undefined;
    return { ...head, records: head.isTruncated ? [] : readAnswers(bytes, end + 4, question.type) };
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}

function readAnswers(bytes: Buffer, start: number, type: RecordType): DnsRecord[] {
  const records: DnsRecord[] = [];
  let at = start;
  for (let left = bytes.readUInt16BE(6); left > 0; left--) {
    const fields = readName(bytes, at).end;
    const data = fields + 10;
    at = data + bytes.readUInt16BE(fields + 8);
    if (at > bytes.length) throw new RangeError("a record is cut off");
    if (bytes.readUInt16BE(fields) === type) records.push(readRecord(bytes, type, { lo: data, hi: at }));
  }
  return records;
}

function readRecord(bytes: Buffer, type: RecordType, { lo, hi }: { lo: number; hi: number }): DnsRecord {
  const plain = { priority: 0, weight: 0, port: 0 };
  switch (type) {
    case recordType.a:
    case recordType.aaaa:
      if (hi - lo !== (type === recordType.a ? 4 : 16)) throw new RangeError("an address has the wrong size");
      return { ...plain, target: addressText(bytes.subarray(lo, hi)) };
    case recordType.ptr:
      return { ...plain, target: readName(bytes, lo).name };
    case recordType.srv:
      return {
        priority: bytes.readUInt16BE(lo),
        weight: bytes.readUInt16BE(lo + 2),
        port: bytes.readUInt16BE(lo + 4),
        target: readName(bytes, lo + 6).name,
      };
  }
}

/** `end` is the offset after the name. The number of steps is bounded, since compression pointers can form a loop. */
function readName(bytes: Buffer, start: number): { readonly name: string; readonly end: number } {
  const labels: string[] = [];
  let end: number | undefined;
  let at = start;
  for (let steps = 0; steps < nameLengthMax; steps++) {
    const length = bytes.readUInt8(at);
    if (length === 0) {
      const name = labels.join(".");
      if (name.length > nameLengthMax) throw new RangeError("a name is too long");
      return { name, end: end ?? at + 1 };
    }
    if (length >= 0xc0) {
      end ??= at + 2;
      at = bytes.readUInt16BE(at) & 0x3fff;
    } else {
      const label = bytes.toString("latin1", at + 1, at + 1 + length);
      // As text, a label with a dot would be another name.
      if (length > labelLengthMax || label.includes(".")) throw new RangeError("a label is malformed");
      labels.push(label);
      at += 1 + length;
    }
  }
  throw new RangeError("a name has no end");
}
