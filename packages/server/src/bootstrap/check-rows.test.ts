import { bytesFromLatin1 as bytes } from "@etcd-ts/api";
import { StoreFixture } from "@etcd-ts/store/testing";
import { expect, test } from "vitest";
import { Checkpointer, checkpointLimits } from "../storage/checkpoint/checkpointer.js";
import { DatabaseDamagedError } from "../storage/checksums/damage.js";
import { checkedIndex, checkUsersAndRoles } from "./check-rows.js";
import { member, memberEnv, ownMetadata, writeFile } from "./testing/memory-member.js";

function storeWith(keys) {
  const store = new StoreFixture();
  const commit = async () => store.backend.commit();
  const damaged = (text) => new DatabaseDamagedError("data.mdb", text);
  Object.assign(store.backend, { dataBytes: () => 0, whenDurable: commit, flush: commit, damaged });
  for (const key of keys) store.put(key, "value");
  return store;
}

test.each(["authUsers", "authRoles"])("a row of %s that cannot be decoded is damage", (table) => {
  const { backend } = storeWith("");
  backend.put(table, bytes("a"), bytes("\x0a\x01a"));
  checkUsersAndRoles(backend);
  backend.put(table, bytes("b"), bytes("\xff"));
  expect(() => checkUsersAndRoles(backend)).toThrow(`"${table}" cannot be decoded`);
});

test("a key that differs from the index checkpoint is damage", async () => {
  const [env, store] = [memberEnv(), storeWith("")];
  const { backend, mvcc, machine } = store;
  await writeFile(env, `${member}/CURRENT`, "lmdb-1\n");
  const checkpointer = new Checkpointer(
    { env, memberDirectory: member, owner: ownMetadata, limits: { ...checkpointLimits, revisionsMin: 1 } },
    { mvcc, machine, backend: () => backend, isUsable: () => true },
  );
  for (const key of "abc") store.put(key, "value");
  await checkpointer.stop();
  await checkedIndex(env, member, backend, ownMetadata);
  const other = storeWith("axc").backend;
  backend.scanRecords = other.scanRecords.bind(other);
  await expect(checkedIndex(env, member, backend, ownMetadata)).rejects.toThrow(DatabaseDamagedError);
});

test("a row that contradicts the one before it is damage", async () => {
  const { backend } = storeWith("ab");
  expect((await checkedIndex(memberEnv(), member, backend, ownMetadata)).index.liveCount).toBe(2);
  // This row creates "a" a second time.
  backend.putRecord(4, 0, false, storeWith("xya").backend.getRecord(4, 0));
  const checking = checkedIndex(memberEnv(), member, backend, ownMetadata);
  await expect(checking).rejects.toThrow(DatabaseDamagedError);
  await expect(checking).rejects.toThrow("the row of revision 4.0 does not continue revision 2.0");
});
