import { bytesFromLatin1 as bytes } from "@etcd-ts/api";
import { StoreFixture } from "@etcd-ts/store/testing";
import { expect, test } from "vitest";
import { Checkpointer, checkpointLimits } from "../storage/checkpoint/checkpointer.js";
import { DatabaseDamagedError } from "../storage/checksums/damage.js";
import { checkRows } from "./check-rows.js";
import { member, memberEnv, ownMetadata, writeFile } from "./testing/memory-member.js";

function storeWith(keys) {
  const store = new StoreFixture();
  const commit = async () => store.backend.commit();
  const damaged = (text) => new DatabaseDamagedError("data.mdb", text);
  Object.assign(store.backend, { dataBytes: () => 0, whenDurable: commit, flush: commit, damaged });
  for (const key of keys) store.put(key, "value");
  return store;
}

test.each(["authUsers", "authRoles"])("a row of %s that cannot be decoded is damage", async (table) => {
  const { backend } = storeWith("");
  backend.put(table, bytes("a"), bytes("\x0a\x01a"));
  await checkRows(memberEnv(), member, backend, ownMetadata);
  backend.put(table, bytes("b"), bytes("\xff"));
  await expect(checkRows(memberEnv(), member, backend, ownMetadata)).rejects.toThrow(`"${table}" cannot be decoded`);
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
  await checkRows(env, member, backend, ownMetadata);
  const other = storeWith("axc").backend;
  backend.scanRecords = other.scanRecords.bind(other);
  await expect(checkRows(env, member, backend, ownMetadata)).rejects.toThrow(DatabaseDamagedError);
});
