/** What `etcdutl snapshot status` and `hashkv` say of an image. Source: etcd etcdutl/snapshot/v3_snapshot.go Status. */

import { assert, decodeUtf8, latin1FromBytes, StringSet } from "@etcd-ts/api";
import { decodeKeyValue } from "@etcd-ts/api/mvccpb";
import type { ImageReader, Row } from "@etcd-ts/bbolt";
import {
  Budget,
  type LeaseAttachments,
  MemoryBackend,
  Mvcc,
  type RecordVisitor,
  RestoringIndex,
  runToEnd,
} from "@etcd-ts/store";
import { isTombstoneKey, readMain, readSub } from "@etcd-ts/store/rows";
import type { Digest } from "../../env.js";
import { eachImageRow, type LoadableImage, openImage } from "./import-image.js";

export interface ImageStatus {
  /** CRC-32C of everything in it. */
  readonly hash: number;
  readonly revision: number;
  /** Keys that are not deleted. */
  readonly totalKey: number;
  readonly totalSize: number;
  /** `meta/storageVersion`; empty when not set. */
  readonly version: string;
}

/** Rejects with `ImageFormatError`. */
export async function imageStatus(image: LoadableImage, digest: Digest): Promise<ImageStatus> {
  const reader = await openImage(image);
  const live = new StringSet();
  let hash = 0;
  let revision = 0;
  let version = "";
  for (const bucket of await bucketNamesOf(image, reader)) {
    hash = digest.crc32c(hash, new TextEncoder().encode(bucket));
    await eachRow(image, reader, bucket, (key, value) => {
      hash = digest.crc32c(digest.crc32c(hash, key), value);
      if (bucket === "key") {
        revision = readMain(key);
        const name = latin1FromBytes(decodeKeyValue(value).key);
        if (isTombstoneKey(key)) live.delete(name);
        else live.add(name);
      } else if (bucket === "meta" && latin1FromBytes(key) === "storageVersion") {
        version = decodeUtf8(value, 0, value.length) ?? "";
      }
    });
  }
  return { hash, revision, totalKey: live.size, totalSize: reader.sizeBytes, version };
}

export interface ImageHash {
  readonly hash: number;
  readonly hashRevision: number;
  readonly compactRevision: number;
}

/** The hash of the key-value history up to `revision` (0 = the newest); a refusal's reason when that is not there. */
export async function imageHashKv(
  image: LoadableImage,
  digest: Digest,
  revision: number,
): Promise<ImageHash | "compacted" | "futureRev"> {
  const reader = await openImage(image);
  const backend = new OneRecordBackend();
  const rows = RestoringIndex.sortingLast(Number.POSITIVE_INFINITY);
  await eachRow(image, reader, "key", (key, value) =>
    rows.add(readMain(key), readSub(key), isTombstoneKey(key), value),
  );
  await eachRow(image, reader, "meta", (key, value) => backend.put("meta", key.slice(), value));
  const mvcc = new Mvcc({ backend, leases: noLeases, crc32c: digest.crc32c });
  runToEnd(mvcc.replaceTask(backend, new Budget(Number.POSITIVE_INFINITY), undefined, rows));
  const read = mvcc.startHash(revision);
  let result: ReturnType<typeof read.step>;
  await eachRow(image, reader, "key", (key, value) => {
    backend.next = [key, value];
    // A row takes at least one unit.
    while (result === undefined && backend.next !== undefined) result = read.step(1);
  });
  while (result === undefined) result = read.step(Number.POSITIVE_INFINITY);
  return result;
}

/** Hands a reader in slices one record at a time, so that an image need not fit into memory. */
class OneRecordBackend extends MemoryBackend {
  /** A scan takes it. One that finds none is at the end. */
  next: Row | undefined;

  override scanRecords(_loMain: number, _loSub: number, hiMain: number, visit: RecordVisitor): void {
    const row = this.next;
    this.next = undefined;
    if (row === undefined || readMain(row[0]) >= hiMain) return;
    const goesOn = visit(readMain(row[0]), readSub(row[0]), isTombstoneKey(row[0]), row[1]);
    assert(!goesOn, "a slice ends after its record");
  }
}

/** Leases do not count in this hash. */
export const noLeases: LeaseAttachments = { leaseOf: () => 0n, attach: () => true, detach: () => {} };

/** Names of all buckets, in byte order. */
export async function bucketNamesOf(image: LoadableImage, reader: ImageReader): Promise<string[]> {
  const task = reader.bucketNames();
  for (let step = task.next(); ; step = task.next()) {
    if (step.done === true) return step.value;
    await image.load();
  }
}

/** The rows of a bucket, in order; views that are valid during the call. */
export function eachRow(
  image: LoadableImage,
  reader: ImageReader,
  bucket: string,
  visit: (...row: Row) => void,
): Promise<void> {
  return eachImageRow(image, reader, [bucket], (_bucket, key, value) => void visit(key, value));
}
