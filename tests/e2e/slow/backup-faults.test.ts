/** Backups whose files are lost or damaged, and stores and clusters that refuse a step. */

import { createHash } from "node:crypto";
import { mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import {
  applyPrefixRestore,
  ContinuousBackup,
  chainsIn,
  findFoundingBackup,
  findRestorePoint,
  listBackups,
  planPrefixRestore,
  Repository,
  takeBackup,
} from "@etcd-ts/backup";
import { type EtcdClient, EtcdError } from "@etcd-ts/client";
import { type EmbeddedEtcd, startEtcd } from "@etcd-ts/server";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { afterEach, beforeEach, expect, test, vi } from "vitest";

let directory: string;
let etcd: EmbeddedEtcd;
let client: EtcdClient;

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), "etcd-backup-faults-"));
  etcd = await startEtcd({ memory: true });
  ({ client } = etcd.client);
});

afterEach(async () => {
  vi.restoreAllMocks();
  await etcd.close();
  rmSync(directory, { recursive: true });
});

const schedule = { fullIntervalMs: 1e12, keptMs: 0 };
const prefix = Buffer.from("a");

/** Backs up one more revision, and returns the last chain. */
async function backUp(options = {}) {
  await client.kv.put("a", "1");
  await takeBackup(client, directory, { ...schedule, ...options });
  return (await chainsIn(directory)).at(-1)!;
}

test("the loss of a chain's last file is noticed from the next full backup", async () => {
  await backUp();
  const { changes } = await backUp();
  const { full } = await backUp({ fullIntervalMs: 0 });
  expect(await listBackups(directory)).toMatchObject([{ problems: [] }]);
  rmSync(changes[0]!.path);
  const problem = expect.stringMatching(`3.* is missing before ${basename(full.path)}`);
  expect(await listBackups(directory)).toMatchObject([{ problems: [problem] }]);
});

test("a time within a damaged file is refused, and the backup before it is named", async () => {
  const { full } = await backUp();
  const { changes } = await backUp();
  writeFileSync(changes[0]!.path, "damaged");
  await expect(findRestorePoint(directory, undefined, { time: full.takenAt })).rejects.toThrow(
    /is damaged.*; the backup before it is of revision 2/,
  );
});

test("a full backup that is removed during a restore is named", async () => {
  const { full } = await backUp();
  const point = await findRestorePoint(directory, undefined);
  rmSync(full.path);
  await expect(planPrefixRestore(client, point, prefix)).rejects.toThrow(`${full.path} cannot be read: ENOENT`);
});

test("a full backup that has a right checksum and is no database is followed by a new one", async () => {
  const { full } = await backUp();
  const content = Buffer.alloc(16_384);
  writeFileSync(full.path, Buffer.concat([content, createHash("sha256").update(content).digest()]));
  await expect(findRestorePoint(directory, undefined)).rejects.toThrow(`${full.path} is no snapshot`);
  expect((await backUp()).full.last).toBe(3);
});

test("a damaged state file of another history does not prevent a restore", async () => {
  await backUp();
  const point = await findRestorePoint(directory, undefined);
  await etcd.close();
  etcd = await startEtcd({ memory: true });
  ({ client } = etcd.client);
  await client.kv.put("other", "data");
  const { state } = await backUp({ newHistory: "allow" });
  const choice = { history: point.history.id, revision: point.revision };
  const found = () => Repository.use(directory, {}, (all) => findFoundingBackup(all, choice));
  const { fingerprint, highestRevision } = await found();
  writeFileSync(state!.path, "damaged");
  expect(await found()).toMatchObject({ fingerprint, highestRevision });
});

test("a prefix restore that the cluster refuses says how far it came", async () => {
  const { id } = await client.lease.grant(600);
  await client.kv.put("a/leased", "1", { lease: id });
  await backUp();
  await client.kv.delete("a/leased");
  const plan = await planPrefixRestore(client, await findRestorePoint(directory, undefined), prefix);
  await client.lease.revoke(id);
  await expect(applyPrefixRestore(client, plan)).rejects.toThrow(
    /^stopped after 0 keys: .*lease not found.*run it again/,
  );
});

test("new recipients are recorded in a store that forbids removals", async () => {
  for (let round = 0; round < 2; round++) {
    const recipients = [await identityToRecipient(await generateIdentity())];
    await Repository.use(directory, { recipients }, async (backups) => {
      vi.spyOn(backups.store, "remove").mockRejectedValue(new Error("access denied"));
      await client.kv.put("a", "1");
      await takeBackup(client, backups, schedule);
      expect(await backups.histories()).toMatchObject([{ recipientIds: [backups.recipientId] }]);
    });
  }
});

test("a listing that fails between two rounds of maintenance is reported, and shipping goes on", async () => {
  await Repository.use(directory, {}, async (backups) => {
    const failed = vi.fn();
    const shipper = new ContinuousBackup(client, backups, { ...schedule, listIntervalMs: 1e9, listener: { failed } });
    const ship = async () => {
      await client.kv.put("a", "1");
      await shipper.ship();
      await shipper.settled();
    };
    try {
      await ship();
      await ship();
      const now = performance.now.bind(performance);
      vi.spyOn(performance, "now").mockImplementation(() => now() + 10_000);
      vi.spyOn(backups, "histories").mockRejectedValueOnce(new Error("slow down"));
      await ship();
      await ship();
    } finally {
      await shipper.close();
    }
    expect(failed.mock.calls).toEqual([[new Error("slow down")]]);
    expect(await findRestorePoint(backups, undefined)).toMatchObject({ revision: 5 });
  });
});

test.each([
  ["removed", (path: string) => rmSync(path)],
  ["damaged", (path: string) => writeFileSync(path, "damaged")],
])("a snapshot that was %s while it waited for the store is taken again", async (_name, harm) => {
  await client.kv.put("a", "1");
  await Repository.use(directory, {}, async (backups) => {
    const shipper = new ContinuousBackup(client, backups, schedule);
    try {
      const outage = vi.spyOn(backups.store, "list").mockRejectedValue(new Error("unreachable"));
      await expect(shipper.ship()).rejects.toThrow("unreachable");
      const scratch = await backups.scratch();
      const saved = () => readdirSync(scratch).find((name) => name.startsWith("snapshot-"));
      await expect.poll(saved).toBeDefined();
      // A whole snapshot is pages and their SHA-256. Until then, the download would overwrite the damage.
      await expect.poll(() => statSync(join(scratch, saved()!)).size % 512).toBe(32);
      harm(join(scratch, saved()!));
      await client.kv.put("a", "2");
      outage.mockRestore();
      await shipper.ship();
    } finally {
      await shipper.close();
    }
    expect(await findRestorePoint(backups, undefined)).toMatchObject({ chain: { full: { last: 3 } } });
  });
});

/** Go etcd has no journal. */
function hideJournal(): void {
  vi.spyOn(client.maintenance, "journal").mockRejectedValue(new EtcdError({ code: 12, message: "unknown service" }));
}

test("without a journal, a time between two backups is approximate", async () => {
  hideJournal();
  const time = new Date(+(await backUp()).full.takenAt + 1);
  await expect.poll(Date.now).toBeGreaterThan(+time);
  await client.kv.put("a", "2");
  await backUp();
  expect(await findRestorePoint(directory, undefined, { time })).toMatchObject({
    revision: 2,
    candidateRevisions: { first: 2, last: 4 },
  });
});

test("without a journal, a continuous backup stays restorable beside a manual one", async () => {
  hideJournal();
  await Repository.use(directory, {}, async (backups) => {
    const shipper = new ContinuousBackup(client, backups, schedule);
    try {
      for (let round = 0; round < 5; round++) {
        if (round === 2) await backUp();
        const { revision } = (await client.kv.put("a", "2")).header;
        await shipper.ship();
        await shipper.settled();
        expect(await findRestorePoint(directory, undefined)).toMatchObject({ revision });
      }
    } finally {
      await shipper.close();
    }
  });
  expect(await listBackups(directory)).toMatchObject([{ problems: [] }]);
  expect(await chainsIn(directory)).toHaveLength(1);
});

test.each([
  ["full", "before"],
  ["full", "during"],
  ["incremental", "during"],
])("without a journal, changes stay restorable when a manual %s backup is stored %s a shipment", async (kind, when) => {
  hideJournal();
  await Repository.use(directory, {}, async (backups) => {
    const shipper = new ContinuousBackup(client, backups, schedule);
    const ship = async () => {
      const { revision } = (await client.kv.put("a", "2")).header;
      await shipper.ship();
      await shipper.settled();
      return revision;
    };
    try {
      await ship();
      await ship();
      // A grant takes a Raft entry and no revision.
      for (let count = 0; count < 3; count++) await client.lease.grant(600);
      await backUp({ isFull: kind === "full", onStored: when === "during" ? ship : undefined });
      for (let round = 0; round < 2; round++) {
        const revision = await ship();
        expect(revision).toBe(round + (when === "during" ? 6 : 5));
        expect(await findRestorePoint(directory, undefined)).toMatchObject({ revision });
      }
    } finally {
      await shipper.close();
    }
  });
  expect(await listBackups(directory)).toMatchObject([{ problems: [] }]);
});

test("without a journal, two continuous backups do not keep following each other's full backups", async () => {
  hideJournal();
  await Repository.use(directory, {}, (first) =>
    Repository.use(directory, {}, async (second) => {
      const shippers = [first, second].map((backups) => new ContinuousBackup(client, backups, schedule));
      try {
        for (let round = 0; round < 10; round++) {
          await client.kv.put("a", "2");
          await shippers[round % 2].ship();
          await shippers[round % 2].settled();
        }
        await shippers[0].ship();
      } finally {
        for (const shipper of shippers) await shipper.close();
      }
    }),
  );
  expect((await chainsIn(directory)).length).toBeLessThanOrEqual(3);
  expect(await findRestorePoint(directory, undefined)).toMatchObject({ revision: 11 });
});
