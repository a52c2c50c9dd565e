/** Several writers of one store whose member has no journal, like Go etcd. Their Raft indexes do not agree. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  ContinuousBackup,
  eachRow,
  findRestorePoint,
  listBackups,
  Repository,
  takeBackup,
  verifyBackups,
} from "@etcd-ts/backup";
import { type EtcdClient, EtcdError } from "@etcd-ts/client";
import { type EmbeddedEtcd, startEtcd } from "@etcd-ts/server";
import { decodeLeaseRow } from "@etcd-ts/store";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { afterEach, beforeEach, expect, inject, test, vi } from "vitest";
import { peekHeader, writeChangesFile } from "../../../packages/backup/src/changes-file.js";

const schedule = { fullIntervalMs: 1e12, keptMs: 0 };
const polledParts = ["leases", "alarms", "compaction"];
let directory: string;
let etcd: EmbeddedEtcd;
let client: EtcdClient;

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), "etcd-backup-polled-"));
  etcd = await startEtcd({ memory: true });
  ({ client } = etcd.client);
  vi.spyOn(client.maintenance, "journal").mockRejectedValue(new EtcdError({ code: 12, message: "unknown service" }));
  vi.useFakeTimers({ toFake: ["Date"] });
});

afterEach(async () => {
  vi.useRealTimers();
  vi.restoreAllMocks();
  await etcd.close();
  rmSync(directory, { recursive: true });
});

/** Runs a follower for as long as `use` takes. It must not fail, or doubt its backup. */
function follow(keys, options, use) {
  return Repository.use(directory, keys, async (backups) => {
    const complain = vi.fn();
    const listener = { failed: complain, doubted: complain };
    const shipper = new ContinuousBackup(client, backups, { ...schedule, listIntervalMs: 0, listener, ...options });
    await use(() => shipper.ship().then(() => shipper.settled())).finally(() => shipper.close());
    expect(complain.mock.calls).toEqual([]);
  });
}

/** Writes a key with a new lease, two seconds later. Grants take Raft entries and no revisions. */
async function write() {
  vi.setSystemTime(Date.now() + 2000);
  await client.lease.grant(600);
  const { id } = await client.lease.grant(600);
  const { revision } = (await client.kv.put(`key-${id}`, "1", { lease: id })).header;
  return { id, revision, time: new Date() };
}

async function expectRestored(point, { id, revision }) {
  let keyCount = 0;
  const ttls = new Map();
  await eachRow(point, (bucket, _key, value) => {
    if (bucket === "key") keyCount++;
    if (bucket === "lease") ttls.set(decodeLeaseRow(value).id, decodeLeaseRow(value).ttl);
  });
  expect([point.revision, keyCount, ttls.get(id)]).toEqual([revision, revision - 1, 600]);
  expect(point.approximate).not.toContain("auth");
  if (ttls.size < 2 * keyCount) expect(point.approximate).toContain("leases");
}

// Each letter is a write and a backup: by follower `a` or `b`, or a manual one that is `i`ncremental or `f`ull.
const sample = [{ steps: "aaiafaia" }, { steps: "aababfabaaba", mergedFiles: 3, isEncrypted: true, fullCount: 3 }];
const others = [
  { steps: "aababaa" },
  { steps: "aaiababbaibafbaab", mergedFiles: 2 },
  { steps: "aababfababab", keptMs: 3000, fullCount: 1 },
];
const cases = inject("isFullCount") ? [...sample, ...others] : sample;
test.each(cases)(
  "every revision and time is restored after %j",
  async ({ steps, isEncrypted, fullCount, ...options }) => {
    const identity = await generateIdentity();
    const identityFile = join(directory, "identity");
    writeFileSync(identityFile, identity);
    const keys = isEncrypted ? { recipients: [await identityToRecipient(identity)] } : {};
    const read = (use) => Repository.use(directory, isEncrypted ? { identityFile } : {}, use);
    const manual = (isFull) => () =>
      Repository.use(directory, keys, (backups) => takeBackup(client, backups, { ...schedule, isFull }));
    const writes = [];
    await follow(keys, options, (a) =>
      follow(keys, options, async (b) => {
        for (const step of steps) {
          writes.push(await write());
          await { a, b, i: manual(false), f: manual(true) }[step]();
          await read(async (backups) => expectRestored(await findRestorePoint(backups, undefined), writes.at(-1)));
        }
      }),
    );
    await read(async (backups) => {
      for (const written of writes.slice(options.keptMs ? steps.indexOf("f") : 0)) {
        await expectRestored(await findRestorePoint(backups, written.revision), written);
        await expectRestored(await findRestorePoint(backups, undefined, { time: written.time }), written);
      }
      for (const reports of [await listBackups(backups), await verifyBackups(backups)]) {
        expect(reports).toMatchObject([{ problems: [] }]);
        expect(reports[0].gaps).toBeUndefined();
        expect(reports[0].ranges).toHaveLength(fullCount ?? steps.split("f").length);
        expect(reports[0].ranges.at(-1).lastRevision).toBe(steps.length + 1);
      }
    });
  },
);

test("an incremental backup is exact after one line of polled changes, and approximate after overlapping ones", async () => {
  await follow({}, {}, async (ship) => {
    await write().then(ship);
    for (const approximate of [[], polledParts]) {
      await write().then(ship);
      const { revision } = await write();
      await takeBackup(client, directory, schedule);
      expect(await findRestorePoint(directory, undefined)).toMatchObject({ revision, approximate });
      const [{ ranges }] = await listBackups(directory);
      const atEnd = ranges[0].uncertainties.filter(({ endRevision }) => endRevision > revision);
      expect(atEnd.flatMap(({ parts }) => parts)).toEqual(approximate);
    }
  });
});

test("a later full backup of the same revision does not make the time of polled changes exact", async () => {
  await follow({}, {}, async (ship) => {
    await write().then(ship);
    const { time } = await write();
    await ship();
    vi.setSystemTime(+time + 2000);
    await takeBackup(client, directory, { ...schedule, isFull: true });
    expect(await findRestorePoint(directory, undefined, { time })).toMatchObject({ approximate: polledParts });
  });
});

test.each(["ba", "fa", "iab"])("writers %j that record one revision in turn are no clock step", async (steps) => {
  const manual = (isFull) => () => takeBackup(client, directory, { ...schedule, isFull });
  await follow({}, { mergedFiles: 2 }, (a) =>
    follow({}, { mergedFiles: 2 }, async (b) => {
      await write().then(a);
      await write().then(b);
      const { revision } = await write();
      const times = [];
      for (const step of steps) {
        times.push(new Date());
        await { a, b, i: manual(false), f: manual(true) }[step]();
        vi.setSystemTime(Date.now() + 2000);
      }
      await write().then(a).then(b);
      for (const time of times) {
        expect(await findRestorePoint(directory, undefined, { time })).toMatchObject({ revision });
      }
    }),
  );
});

test("a lost file that no other writer covers is a gap", async () => {
  await follow({}, {}, async (ship) => {
    await write().then(ship);
    await write();
    await takeBackup(client, directory, { ...schedule, isFull: true });
    for (let round = 0; round < 2; round++) await write().then(ship);
  });
  rmSync((await findRestorePoint(directory, undefined)).chain.changes[0].path);
  await expect(findRestorePoint(directory, undefined)).rejects.toThrow("the backup of revision 4 is missing");
});

test("changes with an exact index are not joined to a full backup with a higher one", async () => {
  await follow({}, {}, async (ship) => {
    await write().then(ship);
    await write();
    await takeBackup(client, directory, { ...schedule, isFull: true });
    await write().then(ship);
  });
  const [file] = (await findRestorePoint(directory, undefined)).chain.changes;
  const header = { ...(await peekHeader(file)), journalId: 1n, proof: undefined };
  rmSync(file.path);
  await writeChangesFile(file.path.replace(/\.gz$/, ""), header, []);
  const { chain, warnings } = await findRestorePoint(directory, undefined);
  expect(chain.full.last).toBe(2);
  expect(warnings[0]).toContain("they are of different clusters");
  rmSync(chain.full.path);
  await expect(findRestorePoint(directory, undefined)).rejects.toThrow("they are of different clusters");
  await expect(findRestorePoint(directory, undefined)).rejects.not.toThrow("the last restorable revision");
});
