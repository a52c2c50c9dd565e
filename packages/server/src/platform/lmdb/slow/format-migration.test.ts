import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { emptyBytes } from "@etcd-ts/api";
import { expect, onTestFinished, test } from "vitest";
import { tableNames } from "../../../database.js";
import { DiskError } from "../../../env.js";
import { migrateFormat } from "../../../maintenance/format-migration.js";
import { BatchWriter } from "../../../storage/backend/batch.js";
import { currentDatabase, switchDatabase } from "../../../storage/backend/directory.js";
import { LiveDatabase } from "../../../storage/backend/live-database.js";
import { DiskSpace } from "../../../storage/disk-space.js";
import { Defragmentation } from "../../../storage/snapshot/defragmentation.js";
import { createNodeEnv } from "../../env.js";

const env = createNodeEnv({ logLevel: "error" });
const lease = tableNames.indexOf("lease");
const rows = 300;

async function formatOne(): Promise<{ member: string; live: LiveDatabase }> {
  const member = mkdtempSync(`${tmpdir()}/migration-`);
  onTestFinished(() => rmSync(member, { recursive: true }));
  mkdirSync(`${member}/lmdb-1`);
  const database = await env.openDatabase(`${member}/lmdb-1`, { format: 1 });
  const batch = new BatchWriter();
  for (let i = 0; i < rows; i++) batch.add(lease, Uint8Array.of(i >> 8, i), new Uint8Array(100).fill(i));
  await database.commit(batch.upTo(batch.place));
  await switchDatabase(env.disk, member, `${member}/lmdb-1`, 1);
  return { member, live: new LiveDatabase(database) };
}

/** `target` with `step` called before each of the named methods. */
function stepping<Target extends object>(target: Target, names: readonly string[], step: () => void): Target {
  return new Proxy(target, {
    get(_, name) {
      const value = Reflect.get(target, name, target);
      if (typeof value !== "function") return value;
      if (!names.includes(String(name))) return value.bind(target);
      return async (...args: unknown[]) => {
        step();
        return value.apply(target, args);
      };
    },
  });
}

test("when the disk takes no more writes from any step on, CURRENT names a whole database and its format", async () => {
  const formats: unknown[] = [];
  for (let lastStep = 0, hasFailed = true; hasFailed; lastStep++) {
    const { member, live } = await formatOne();
    let steps = 0;
    const step = () => {
      if (++steps > lastStep) throw new DiskError("write", member, "ENOSPC");
    };
    const failing = {
      ...env,
      disk: stepping(env.disk, ["open", "makeDirectory", "rename", "remove", "syncDirectory"], step),
      openDatabase: async (...args: Parameters<typeof env.openDatabase>) => {
        step();
        return stepping(await env.openDatabase(...args), ["commit"], step);
      },
    };
    const defragmentation = new Defragmentation(failing, member);
    await defragmentation.run(live).catch((error) => expect(error.code).toBe("ENOSPC"));
    await defragmentation.stop();
    await live.close();
    hasFailed = steps > lastStep;

    const directory = (await currentDatabase(env.disk, member))!;
    const database = await env.openDatabase(directory, { mustExist: true });
    const values: number[] = [];
    database.scan(lease, emptyBytes, undefined, (_key, value) => values.push(value[99]!) > 0);
    expect(values).toEqual(Array.from({ length: rows }, (_, i) => i & 255));
    expect(readFileSync(`${member}/CURRENT`, "utf8")).toBe(database.format === 1 ? "lmdb-1\n" : "lmdb-2 2\n");
    if (!hasFailed) expect(readdirSync(member).sort()).toEqual(["CURRENT", "lmdb-2"]);
    formats.push(database.format);
    await database.close();
  }
  expect(formats.join("")).toMatch(/^1{6,}2{2,}$/);
});

test("a migration leaves the member room on the disk", async () => {
  const { member, live } = await formatOne();
  live.diskFreeBytes = () => 1 << 20;
  const disk = Object.assign(Object.create(env.disk), { freeBytes: live.diskFreeBytes });
  const space = new DiskSpace({ ...env, disk }, member);
  await expect(new Defragmentation(env, member, space).run(live)).rejects.toThrow("no space left on the disk");
  expect(readdirSync(member).sort()).toEqual(["CURRENT", "lmdb-1"]);

  for (const [isActive, reason] of [
    [false, "1048576 are free"],
    [true, "corrupt"],
  ] as const) {
    const logged: unknown[] = [];
    await migrateFormat({
      database: live,
      backend: { sizeInUseBytes: () => 1000 },
      quarantine: { isActive, may: () => !isActive, onChange: () => {}, data: { onChange: () => {} } },
      logger: { log: (...line: unknown[]) => logged.push(line) },
      defragment: () => expect.unreachable(),
    } as never);
    expect(logged).toEqual([
      ["warn", expect.stringContaining("not migrated"), { reason: expect.stringContaining(reason) }],
    ]);
  }
  await live.close();
});
