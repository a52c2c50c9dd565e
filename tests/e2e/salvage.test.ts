/** The only member has damaged data and no backup. packages/server/src/salvage/ tests the kinds of damage. */

import { randomBytes } from "node:crypto";
import { existsSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { expect, onTestFinished, test } from "vitest";
import { clockRevision } from "../../harness/clock-revision.js";
import { Cluster } from "../../harness/cluster/cluster.js";
import { flipBitIn } from "../../harness/data-files/damage.js";
import { etcdutl, fingerprint, flipBitsAt, startFromSnapshot } from "../../harness/programs/tools.js";

test("damage that would keep the member from starting is not accepted, and a salvage finds the rows in the log", async () => {
  const output = mkdtempSync(`${tmpdir()}/etcd-salvage-`);
  onTestFinished(() => rmSync(output, { recursive: true }));
  const cluster = await Cluster.start({ kinds: ["ours"] });
  onTestFinished(() => cluster.close());
  const { client, process } = cluster.members[0]!;
  const large = randomBytes(3000);
  await client.kv.put("key", "superseded");
  await client.kv.put("key", "current");
  await client.kv.put("large", "older");
  await client.kv.put("large", large);
  const directory = ["--data-dir", process.dataDirectory];
  const file = `${output}/salvaged.db`;
  expect(etcdutl("salvage", file, ...directory)).toEqual({ status: 1, output: expect.stringContaining("is in use") });
  await process.stop();
  flipBitsAt(process.dataDirectory, "\x2a\x0asuperseded", 0, 0x40);
  flipBitIn(process.dataDirectory, large);
  const before = fingerprint(process.dataDirectory);

  expect(etcdutl("verify", "--accept-damage", ...directory)).toEqual({
    status: 1,
    output: expect.stringMatching(/cannot be accepted: the row of revision 2.0 .*etcdutl salvage/),
  });
  const inside = `${process.dataDirectory}/salvaged.db`;
  expect(etcdutl("salvage", inside, ...directory).output).toContain("which salvage must not change");
  expect(existsSync(inside)).toBe(false);
  const lowest = clockRevision();
  const salvage = etcdutl("salvage", file, ...directory);
  expect(salvage).toEqual({
    status: 0,
    output: expect.stringMatching(/revision 5.0, from the log of.*Nothing is lost/s),
  });
  expect(fingerprint(process.dataDirectory)).toEqual(before);
  expect(readdirSync(output)).toEqual(["salvaged.db"]);

  symlinkSync(process.dataDirectory, `${output}/data,1`);
  const list = `--data-dir=${process.dataDirectory},${process.dataDirectory}`;
  expect(etcdutl("salvage", `${output}/again.db`, `--data-dir=${output}/data,1`, list).status).toBe(0);

  const withoutLog = etcdutl("salvage", `${output}/part.db`, ...directory, "--wal-dir", mkdtempSync(`${output}/wal-`));
  expect(withoutLog).toEqual({ status: 3, output: expect.stringMatching(/^lost: .*Snapshot saved/ms) });

  const restored = await startFromSnapshot(file);
  onTestFinished(() => restored.close());
  const { kv } = restored.members[0]!.client;
  const { kvs, header } = await kv.get("", { prefix: true });
  expect(kvs.map(({ key, value, version }) => `${Buffer.from(key)}=${Buffer.from(value)} ${version}`)).toEqual([
    "key=current 2",
    `large=${large} 2`,
  ]);
  expect(header.revision).toBeGreaterThanOrEqual(lowest);
  await expect(kv.get("key", { revision: 3 })).rejects.toThrow("compacted");
});

test("a byte order mark is no part of the new root password, and a legacy encoding is refused", () => {
  const directory = mkdtempSync(`${tmpdir()}/etcd-salvage-`);
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const outputWith = (content) => {
    writeFileSync(`${directory}/password`, content);
    const flags = [`--data-dir=${directory}/data`, `--root-password-file=${directory}/password`];
    return etcdutl("salvage", `${directory}/salvaged.db`, ...flags).output;
  };
  expect(outputWith("\ufeff\n")).toContain("must be a password of 1 to 72 bytes");
  expect(outputWith(Buffer.from("sécret", "latin1"))).toContain("save it as UTF-8");
});
