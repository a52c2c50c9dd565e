/** Files that a member reads: the log, as it stands and with checksums made right again, and whole databases. */

import { crc32c } from "@etcd-ts/api";
import { encodeKeyValue, sizeKeyValue } from "@etcd-ts/api/mvccpb";
import { encodeRecord, sizeRecord } from "@etcd-ts/api/walpb";
import {
  createNodeEnv,
  ImageFormatError,
  importImage,
  layOutImage,
  listSegments,
  MemoryDatabase,
  nodeDigest,
  type Row,
  readSegment,
  Wal,
  WalError,
  writeImage,
} from "@etcd-ts/server/internal";
import { bucketNames, encodeRevisionKey, RestoringIndex, runToEnd } from "@etcd-ts/store";
import { MemoryDisk } from "../../wal/memory-disk.js";
import { directory, type Sample, walEnv, writeSample } from "../../wal/wal-sample.js";
import type { SeededRandom } from "../random-messages.js";
import type { FuzzTarget } from "../target.js";

const segmentSizeBytes = 2000;
const samples: readonly Sample[] = await Promise.all(
  [1, 2, 3, 4].map((seed) => writeSample({ segmentSizeBytes, segments: 2, entryBytesMax: 300, seed })),
);

/** Opens a log and closes it again; a refusal must say where. */
async function openLog(disk: MemoryDisk): Promise<void> {
  try {
    const options = { segmentSizeBytes, durableIndex: 0 };
    await (await Wal.open(walEnv(disk), directory, { index: 0, term: 0 }, options)).wal.close();
  } catch (error) {
    if (!(error instanceof WalError)) throw error;
  }
}

/** The segment that a sample's last one is, with damage; those before it are whole. */
export const logSegment: FuzzTarget = {
  sample: (random) => [...random.pick(samples).segments.values()].at(-1) ?? new Uint8Array(0),
  async decode(input, random) {
    const disk = new MemoryDisk();
    const { segments } = random.pick(samples);
    for (const [name, bytes] of segments) disk.files.set(`${directory}/${name}`, { bytes });
    const last = [...segments.keys()].at(-1) ?? "";
    disk.files.set(`${directory}/${last}`, { bytes: input });
    await openLog(disk);
  },
};

/** A record without its frame and checksum: type, length in two bytes, data. */
const looseHeaderBytes = 3;

async function looseRecords({ segments }: Sample): Promise<readonly Uint8Array[]> {
  const disk = new MemoryDisk();
  for (const [name, bytes] of segments) disk.files.set(`${directory}/${name}`, { bytes });
  const [first] = await listSegments(disk, directory);
  const records: Uint8Array[] = [];
  if (first === undefined) return records;
  await readSegment(disk, nodeDigest, directory, first, {
    crc: 0,
    isLast: false,
    visit({ type, data = new Uint8Array(0) }) {
      records.push(Buffer.concat([Uint8Array.of(type, data.length >> 8, data.length), data]));
      return undefined;
    },
  });
  return records;
}

const records = await Promise.all(samples.map(looseRecords));

/** The records as a log that whoever wrote it found right. */
function asLog(input: Uint8Array): Uint8Array {
  const frames: Uint8Array[] = [];
  let crc = 0;
  for (let at = 0; at + looseHeaderBytes <= input.length;) {
    const type = input[at] ?? 0;
    const end = at + looseHeaderBytes + (((input[at + 1] ?? 0) << 8) | (input[at + 2] ?? 0));
    const data = input.slice(at + looseHeaderBytes, end);
    at = end;
    if (type !== checksumType) crc = crc32c(crc, data);
    const record = { type, crc, data: type === checksumType ? undefined : data };
    const size = sizeRecord(record);
    const frame = new Uint8Array(8 + Math.ceil(size / 8) * 8);
    const padding = frame.length - 8 - size;
    new DataView(frame.buffer).setUint32(0, size, true);
    frame[7] = padding === 0 ? 0 : 0x80 | padding;
    encodeRecord(record, frame, 8);
    frames.push(frame);
  }
  return Buffer.concat(frames);
}

const checksumType = 4;

export const logRecords: FuzzTarget = {
  sample: (random) => Buffer.concat(random.pick(records)),
  async decode(input) {
    const disk = new MemoryDisk();
    disk.files.set(`${directory}/${"0".repeat(16)}-${"0".repeat(16)}.wal`, { bytes: new Uint8Array(asLog(input)) });
    await openLog(disk);
  },
};

const { clock } = createNodeEnv({ logLevel: "fatal" });

function rowsOf(bucket: string, random: SeededRandom): readonly Row[] {
  const number = new Uint8Array(8);
  number[7] = 9;
  if (bucket === "meta") return [[Buffer.from("consistent_index"), number]];
  if (bucket !== "key") return random.chance(2) ? [] : [[random.bytes(8), random.bytes(random.below(2000))]];
  return Array.from({ length: random.below(60) }, (_, i): Row => {
    const key = Buffer.from(`k${random.below(9)}`);
    const kv = { key, createRevision: i + 2, modRevision: i + 2, version: 1, value: random.bytes(random.below(200)) };
    const value = new Uint8Array(sizeKeyValue(kv));
    encodeKeyValue(kv, value, 0);
    return [encodeRevisionKey(i + 2, 0, false), value];
  });
}

/** A snapshot as another member sends it, and as `etcdutl` restores it. */
export const databaseImage: FuzzTarget = {
  sample(random) {
    const rows = new Map([...bucketNames].sort().map((bucket) => [bucket as string, rowsOf(bucket, random)]));
    const source = function* (bucket: string, visit: (key: Uint8Array, value: Uint8Array) => void) {
      for (const row of rows.get(bucket) ?? []) visit(...row);
      yield;
    };
    const layout = runToEnd(layOutImage([...rows.keys()], source, 1024));
    return Buffer.concat([...writeImage(layout, source)]);
  },
  async decode(input) {
    const image = {
      read: (offset: number, length: number) => input.subarray(offset, offset + length),
      load: () => Promise.resolve(),
    };
    const database = new MemoryDatabase(() => Promise.resolve());
    try {
      await importImage({ clock, digest: nodeDigest, image, database, rows: new RestoringIndex() });
    } catch (error) {
      if (!(error instanceof ImageFormatError)) throw error;
    } finally {
      await database.close();
    }
  },
};
