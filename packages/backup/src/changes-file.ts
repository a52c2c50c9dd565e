/**
 * Changes as a file of messages (message-file.ts). Backup format 2, which is written, has three sections:
 *
 *     etcd-changes 2
 *     a backuppb.FileHeader
 *     a backuppb.StateChange for each change to leases, users, roles, alarms and the compaction revision, in order
 *     a backuppb.KeyRecord for each change to a key, in order; none in the state file of a full backup
 *
 * Backup format 1, which is only read, has two:
 *
 *     etcd-changes 1
 *     a mvccpb.Event for each change to a key, in order
 *     a leasepb.Lease for each lease that the events name; TTL 0 = it had ended already
 */

import { messageBytes } from "@etcd-ts/api";
import {
  decodeFileHeader,
  decodeKeyRecord,
  decodeStateChange,
  encodeFileHeader,
  encodeKeyRecord,
  encodeStateChange,
  type FileHeader,
  type KeyRecord,
  type StateChange,
  sizeFileHeader,
  sizeKeyRecord,
  sizeStateChange,
} from "@etcd-ts/api/backuppb";
import { decodeLease, type Lease } from "@etcd-ts/api/leasepb";
import { decodeEvent, type Event, Event_EventType, encodeKeyValue, sizeKeyValue } from "@etcd-ts/api/mvccpb";
import type { CancelSignal } from "@etcd-ts/client";
import type { BackupFile } from "./backup-file.js";
import { type CheckedFile, openUnchecked } from "./checksum.js";
import { BackupError, UnreadableFileError } from "./error.js";
import { MessageReader, MessageWriter } from "./message-file.js";

/** A promise is waited for before the next record. */
export type RecordVisitor = (record: KeyRecord) => Promise<unknown> | undefined;

/** All of a file but its keys. */
export interface FileState {
  /** It is undefined in backup format 1. */
  readonly header: FileHeader | undefined;
  readonly changes: readonly StateChange[];
  /** Only files in backup format 1 list leases here. */
  readonly leases: readonly Lease[];
}

/** The `hashCompactRevision` of a file without a hash. Continuous backup does not have the member hash its keys each second. */
export const notHashed = -1;

const headerBytesMax = 16 << 20;
const format1 = "etcd-changes 1";
const format2 = "etcd-changes 2";
const headerEncoder = { size: sizeFileHeader, encode: encodeFileHeader };
const changeEncoder = { size: sizeStateChange, encode: encodeStateChange };
const recordEncoder = { size: sizeKeyRecord, encode: encodeKeyRecord };
const keyValueEncoder = { size: sizeKeyValue, encode: encodeKeyValue };

/** The file must not be there yet; unless it is a scratch file, it is durable when the promise resolves. */
export async function writeChangesFile(
  path: string,
  header: FileHeader,
  changes: readonly StateChange[],
  eachRecord?: (visit: RecordVisitor) => Promise<void>,
  { isDurable = true }: { readonly isDurable?: boolean } = {},
): Promise<void> {
  const writer = await MessageWriter.create(path, format2);
  try {
    const { proof } = header;
    const isKeyed = proof !== undefined && proof.digestKey.length > 0;
    await writer.add(headerEncoder, isKeyed ? { ...header, proof: undefined, keyedProof: proof } : header);
    await writer.endSection();
    for (const change of changes) await writer.add(changeEncoder, change);
    await writer.endSection();
    await eachRecord?.((record) => writer.add(recordEncoder, record));
    await writer.finish({ isDurable });
  } finally {
    await writer.close();
  }
}

/** Resolves with undefined in backup format 1. This and the other readers reject with `UnreadableFileError`. */
export async function readHeader(file: BackupFile, content: CheckedFile): Promise<FileHeader | undefined> {
  return (await begin(file, content)).header;
}

/** Reads no more of a remote file than it has to, and verifies no checksum. */
export async function peekHeader(file: BackupFile, signal?: CancelSignal): Promise<FileHeader | undefined> {
  if (file.content === undefined) {
    const content = await openUnchecked(file);
    return readHeader(file, content).finally(() => content.close());
  }
  let head = Buffer.alloc(0);
  const parse = (): Promise<FileHeader | undefined> => {
    const read = async (offset: number, length: number): Promise<Uint8Array> => head.subarray(offset, offset + length);
    return readHeader(file, { sizeBytes: head.length, read, close: async () => {} });
  };
  for await (const piece of file.content.stream(signal)) {
    head = Buffer.concat([head, piece]);
    // A header that is not whole yet cannot be parsed.
    const [parsed] = await Promise.allSettled([parse()]);
    if (parsed.status === "fulfilled" || head.length > headerBytesMax) break;
  }
  return parse();
}

export async function readState(file: BackupFile, content: CheckedFile): Promise<FileState> {
  const { reader, header } = await begin(file, content);
  if (header !== undefined) return { header, changes: await all(reader.section(decodeStateChange)), leases: [] };
  await skipSection(reader);
  return { header, changes: [], leases: await all(reader.section(decodeLease)) };
}

export async function* readRecords(file: BackupFile, content: CheckedFile): AsyncGenerator<KeyRecord> {
  const { reader, header } = await begin(file, content);
  if (header !== undefined) {
    await skipSection(reader);
    return yield* reader.section(decodeKeyRecord);
  }
  let record: KeyRecord | undefined;
  for await (const event of reader.section(decodeEvent)) {
    record = recordOfEvent(event, record);
    yield record;
  }
}

/**
 * The row that an event was stored as; `previous` is that of the event before it.
 * Source: etcd server/storage/mvcc/kvstore_txn.go: a deletion has the key only, its revision is the row's.
 */
export function recordOfEvent({ type, kv }: Event, previous: KeyRecord | undefined): KeyRecord {
  if (kv === undefined) throw new BackupError("an event has no key");
  const isTombstone = type === Event_EventType.DELETE;
  const sub = previous?.main === kv.modRevision ? previous.sub + 1 : 0;
  const value = messageBytes(keyValueEncoder, isTombstone ? { key: kv.key } : kv);
  return { main: kv.modRevision, sub, isTombstone, value };
}

async function begin(
  file: BackupFile,
  content: CheckedFile,
): Promise<{ readonly reader: MessageReader; readonly header: FileHeader | undefined }> {
  const reader = await MessageReader.open(file.path, content);
  if (reader.firstLine !== format1 && reader.firstLine !== format2) {
    throw new UnreadableFileError(`${file.path} is no file of changes that this version can read`);
  }
  const [header] = reader.firstLine === format2 ? await all(reader.section(decodeFileHeader)) : [];
  if (!fitsName(header, file)) throw new UnreadableFileError(`${file.path} has the content of another backup`);
  // Inside the file a keyed proof has its key, so it is used like any other.
  return { reader, header: header && { ...header, proof: header.proof ?? header.keyedProof } };
}

function fitsName(header: FileHeader | undefined, { origin, first, last }: BackupFile): boolean {
  if (header === undefined || origin === undefined) return header === undefined && origin === undefined;
  const { clusterId, history, previous, end } = header;
  if (clusterId !== origin.clusterId || history !== origin.history) return false;
  if (end?.index !== origin.index || end.revision !== last) return false;
  return first === 0 || (previous?.index === origin.previousIndex && previous.revision === first - 1);
}

async function skipSection(reader: MessageReader): Promise<void> {
  for await (const _ of reader.section(() => undefined));
}

async function all<Message>(messages: AsyncIterable<Message>): Promise<Message[]> {
  const list: Message[] = [];
  for await (const message of messages) list.push(message);
  return list;
}
