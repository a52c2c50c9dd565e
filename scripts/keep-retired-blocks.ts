/**
 * Keeps a data directory with blocks that wait for removal as a fixture: that of release 1.0.0, whose keys this build has
 * stored again while a reader held them. `tests/e2e/kept-data.test.ts` opens it.
 *
 *   node build/scripts/keep-retired-blocks.js NAME
 */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { BatchWriter, createNodeEnv, tableNames } from "@etcd-ts/server/internal";
import { packData, unpackData } from "../harness/data-files/kept-data.js";
import { repository } from "../harness/repository.js";

const [name] = process.argv.slice(2);
if (name === undefined) throw new Error("usage: keep-retired-blocks.js NAME");

const kept = join(repository, "tests/e2e/kept-data");
const directory = mkdtempSync(join(tmpdir(), "etcd-keep-"));
const contents = unpackData(join(kept, "1.0.0.json.br"), directory);
const env = createNodeEnv({ logLevel: "error" });
const database = await env.openDatabase(join(directory, "member/lmdb-1"), { mustExist: true });
const keyTable = tableNames.indexOf("key");
const batch = new BatchWriter();
const pinned = database.pin();
pinned.scan(keyTable, new Uint8Array(), undefined, (key, value) => {
  batch.add(keyTable, key, value);
  return true;
});
await database.commit(batch.upTo(batch.place));
pinned.release();
await database.close();
writeFileSync(join(kept, `${name}.json.br`), packData(directory, contents), { flag: "wx" });
rmSync(directory, { recursive: true });
