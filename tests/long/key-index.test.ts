/** The key index of a whole member: its quota in memory, and its checkpoint across restarts. */

import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Cluster, until } from "../../harness/cluster/cluster.js";
import { etcdutl } from "../../harness/programs/tools.js";

test("a member at its memory quota refuses growth, restarts from its checkpoint, and recovers", async () => {
  const cluster = await Cluster.start({
    kinds: ["ours"],
    flags: ["--log-level=info", `--memory-limit-bytes=${32 << 20}`],
  });
  try {
    const [member] = cluster.members;
    if (member === undefined) throw new Error("no such member");
    const { client, process } = member;
    const post = async (path: string, body: object): Promise<Record<string, unknown>> => {
      const response = await fetch(`http://${process.endpoint}/v3/${path}`, {
        method: "POST",
        body: JSON.stringify(body),
      });
      return (await response.json()) as Record<string, unknown>;
    };
    const all = { key: btoa("\0"), range_end: btoa("\0") };
    const putMany = (round: number): ReturnType<typeof post> => {
      const keyOf = (at: number): string => btoa(`${at}/${round}/`.padEnd(100, "x"));
      return post("kv/txn", { success: Array.from({ length: 128 }, (_, at) => ({ request_put: { key: keyOf(at) } })) });
    };
    let round = 0;
    while (round < 2000 && (await putMany(round)).succeeded === true) round++;
    expect(await putMany(round)).toMatchObject({ message: "etcdserver: mvcc: database space exceeded" });
    const { count } = await post("kv/range", { ...all, count_only: true });
    expect(Number(count)).toBeGreaterThan(20_000);
    const base = join(process.dataDirectory, "member/index/keys");
    await until("a checkpoint", 60_000, async () => (existsSync(base) ? true : undefined));
    const hashes = await cluster.hashes();

    await process.stop({ force: true });
    await process.boot();
    expect(readFileSync(process.logFile, "utf8")).toContain("memory quota exceeded");
    expect(readFileSync(process.logFile, "utf8")).toContain("loaded the index checkpoint");
    expect(await cluster.hashes()).toEqual(hashes);

    const { header, deleted } = await post("kv/deleterange", all);
    expect(deleted).toBe(count);
    await post("kv/compaction", { revision: (header as { revision: string }).revision, physical: true });
    await until("a put", 60_000, async () => {
      await post("maintenance/alarm", { action: "DEACTIVATE", memberID: String(member.id), alarm: "NOSPACE" });
      return client.kv.put("again", "v").catch(() => undefined);
    });
  } finally {
    await cluster.close();
  }
});

test("after an offline defragmentation only the WAL has the name of a compacted key", async () => {
  const cluster = await Cluster.start({ kinds: ["ours"] });
  onTestFinished(() => cluster.close());
  const { client, process } = cluster.members[0];
  const { dataDirectory } = process;
  const secret = "Zq7-a-compacted-name";
  const filesWithSecret = () =>
    readdirSync(`${dataDirectory}/member`, { recursive: true, withFileTypes: true })
      .filter((file) => file.isFile() && readFileSync(join(file.parentPath, file.name)).includes(secret))
      .map(({ name }) => name.replace(/.*\.wal$/, "wal"));
  await client.kv.put(secret, "v");
  for (let round = 0; round < 170; round++) {
    const put = (at) => ({ request: { kind: "requestPut", value: { key: Buffer.from(`${round}/${at}`) } } });
    await client.kv.txn({ success: Array.from({ length: 128 }, (_, at) => put(at)) });
  }
  await until("a checkpoint", 120_000, async () => existsSync(`${dataDirectory}/member/index/keys`) || undefined);
  await client.kv.delete(secret);
  await client.kv.compact((await client.kv.put("later", "v")).header.revision, { physical: true });
  await process.stop();
  expect(filesWithSecret()).toContain("keys");
  expect(etcdutl("defrag", "--data-dir", dataDirectory).status).toBe(0);
  expect(filesWithSecret()).toEqual(["wal"]);
  await process.boot();
  expect((await client.kv.get("", { prefix: true, countOnly: true })).count).toBe(170 * 128 + 1);
});
