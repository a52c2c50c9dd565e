import { MemoryBackend } from "@etcd-ts/store";
import { expect, test } from "vitest";
import { tableNames } from "../database.js";
import { commit, open, Store } from "../storage/blocks/testing/block-fixture.js";
import { databaseFacts } from "./database-facts.js";

test("a database with keys but no applied index is not taken for a new one", async () => {
  const database = await open(new Store());
  const facts = () => databaseFacts({ database, description: "the copy" }, new MemoryBackend(), {});
  expect(facts().applied.index).toBe(0);
  await commit(database, [["key", "value"]], tableNames.indexOf("key"));
  expect(facts).toThrow("the copy is incomplete");
});
