/** Data of Go etcd 3.5 and 3.6, without those programs. `scripts/keep-go-data.ts` writes the fixtures. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startEtcd } from "@etcd-ts/server";
import { configFromFlags, convertToGo, createNodeEnv } from "@etcd-ts/server/internal";
import { expect, onTestFinished, test } from "vitest";
import { contentsOf, unpackData } from "../../harness/data-files/kept-data.js";
import { etcdutl, fingerprint } from "../../harness/programs/tools.js";

function unpack(version) {
  const root = mkdtempSync(join(tmpdir(), "etcd-go-data-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const contents = unpackData(join(import.meta.dirname, `kept-go-data/${version}.json.br`), root);
  return { root, dataDir: `${root}/data`, contents };
}

async function contentsIn(dataDir) {
  const etcd = await startEtcd({ name: "kept", dataDir });
  try {
    const [url] = etcd.endpoints;
    await expect.poll(async () => (await (await fetch(`${url}/version`)).json()).etcdcluster).toBe("3.7.0");
    return await contentsOf(url);
  } finally {
    await etcd.close();
  }
}

function convert(dataDir) {
  return convertToGo(createNodeEnv({ logLevel: "error" }), configFromFlags({ "data-dir": dataDir }).config);
}

test("a directory of 3.5 is refused untouched, and its snapshot restores", async () => {
  const { root, dataDir, contents } = unpack("3.5");
  const files = () => fingerprint(dataDir).filter((line) => !/^member(\/LOCK)? /.test(line));
  const before = files();
  await expect(contentsIn(dataDir)).rejects.toThrow(/etcd 3\.5 or older.*upgrade every member of Go etcd to 3\.6/);
  expect(files()).toEqual(before);
  const words = ["snapshot", "restore", `${root}/saved.db`, "--data-dir", `${root}/restored`, "--bump-revision=0"];
  expect(etcdutl(...words).status).toBe(0);
  expect(await contentsIn(`${root}/restored`)).toEqual({ ...contents, members: [expect.any(String)] });
});

test("a directory of 3.6 whose log began under 3.5 is imported, and converted for 3.6 again", async () => {
  const { dataDir, contents } = unpack("3.6");
  expect(await contentsIn(dataDir)).toEqual(contents);
  expect(await convert(dataDir)).toBe("3.6.0");
  expect(etcdutl("snapshot", "status", `${dataDir}/member/snap/db`).output).toContain("3.6.0");
});
