/** Writes small backup files without a cluster. By default, revision N has Raft index 10 N and is backed up at second 10 N. */

import { createHash } from "node:crypto";
import { appendFileSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { bytesFromLatin1, messageBytes } from "@etcd-ts/api";
import { encodeKeyValue, sizeKeyValue } from "@etcd-ts/api/mvccpb";
import { layOutImage, writeImage } from "@etcd-ts/bbolt";
import { encodeLeaseRow, encodeRevisionKey, leaseRowKey } from "@etcd-ts/store";
import { onTestFinished } from "vitest";
import { fileNameOf } from "../backup-file.js";
import { writeChangesFile } from "../changes-file.js";

export const full = (last, more = {}) => ({ kind: "full", first: 0, last, ...more });
export const changes = (first, last, more = {}) => ({ kind: "changes", first, last, ...more });

/** Returns a directory with the files, which is removed after the test. */
export async function directoryWith(files) {
  const directory = mkdtempSync(`${tmpdir()}/etcd-backups-`);
  onTestFinished(() => rmSync(directory, { recursive: true }));
  for (const file of files) {
    const { kind, first, last, history = "aaaaaaaa", index = 10 * last, second = index } = file;
    const origin = { clusterId: 1n, history, previousIndex: 10 * (first - 1), index };
    const name = fileNameOf({ ...file, origin, takenAt: new Date(1000 * second) });
    const path = `${directory}/${file.isFormat1 ? name.replace(/\.000Z.*-full/, "Z-full") : name}`;
    if (kind === "full") writeFileSync(path, snapshotOf({ ...file, index }));
    else {
      const positions = {
        previous: { index: origin.previousIndex, revision: first - 1 },
        end: { index, revision: last },
      };
      const eachRecord = async (visit) => {
        for (const record of recordsOf(file)) await visit(record);
      };
      await writeChangesFile(path, { ...origin, ...positions, ...file.header }, [], eachRecord, { isDurable: false });
    }
    if (file.isDamaged) appendFileSync(path, "x");
  }
  return directory;
}

/** Each revision from 2 on is a put. `puts` has the key and the lease for some of them. */
function* recordsOf({ first, last, puts = {} }) {
  for (let main = Math.max(first, 2); main <= last; main++) {
    const [key, lease] = puts[main] ?? [`key ${main}`, 0n];
    const record = { key: bytesFromLatin1(key), lease, createRevision: main, modRevision: main };
    yield { main, sub: 0, value: messageBytes({ size: sizeKeyValue, encode: encodeKeyValue }, record) };
  }
}

function snapshotOf({ index, compacted = 0, leases = [], ...file }) {
  const buckets = {
    key: [...recordsOf(file)].map(({ main, value }) => [encodeRevisionKey(main, 0), value]),
    lease: leases.map((lease) => [leaseRowKey(lease.id), encodeLeaseRow({ ...lease, remainingTtl: 0 })]),
    meta: [
      [bytesFromLatin1("consistent_index"), Buffer.from(index.toString(16).padStart(16, "0"), "hex")],
      [bytesFromLatin1("scheduledCompactRev"), encodeRevisionKey(compacted, 0)],
    ],
  };
  function* source(bucket, visit) {
    for (const row of buckets[bucket]) yield void visit(...row);
  }
  const layout = layOutImage(Object.keys(buckets), source);
  let step = layout.next();
  while (!step.done) step = layout.next();
  const image = Buffer.concat([...writeImage(step.value, source)]);
  return Buffer.concat([image, createHash("sha256").update(image).digest()]);
}
