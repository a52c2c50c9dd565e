import { MemoryBackend } from "@etcd-ts/store";
import { expect, test } from "vitest";
import { tableNames } from "../database.js";
import { commit, open, Store } from "../storage/blocks/testing/block-fixture.js";
import { databaseFacts } from "./database-facts.js";
import { memberEnv, storageOptions, writeDatabase } from "./testing/memory-member.js";

test("a database with keys but no applied index is not taken for a new one", async () => {
  const database = await open(new Store());
  const facts = () => databaseFacts({ database, description: "the copy" }, new MemoryBackend(), {});
  expect(facts().applied.index).toBe(0);
  await commit(database, [["key", "value"]], tableNames.indexOf("key"));
  expect(facts).toThrow("the copy is incomplete");
});

test.each([
  [1, 1, true],
  [1, 0, false],
  [2, 1, false],
])("a database at term %i with %i keys comes straight from a restore: %s", async (term, keyCount, isRestored) => {
  const env = memberEnv();
  const database = await writeDatabase(env, "lmdb-1", { index: 3, term });
  if (keyCount > 0)
    await commit(database, [["\0\0\0\0\0\0\0\x02_\0\0\0\0\0\0\0\0", "value"]], tableNames.indexOf("key"));
  const { backend } = storageOptions(env).makeLive(database);
  expect(databaseFacts({ database }, backend, {}).isRestored).toBe(isRestored);
});

test("a database knows its members and those that were removed", async () => {
  const membership = { members: () => [{ id: 1n }, { id: 2n }], isRemoved: (id) => id === 3n };
  const { knowsMember } = databaseFacts({ database: await open(new Store()) }, new MemoryBackend(), membership);
  expect([1n, 2n, 3n, 4n].filter(knowsMember)).toEqual([1n, 2n, 3n]);
});
