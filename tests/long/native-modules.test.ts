/** A member on a platform that lacks one of the native modules: it works without it, or says what is missing. */

import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { Member } from "../../harness/member.js";
import { freePorts } from "../../harness/ports.js";
import { repository } from "../../harness/repository.js";

const directory = mkdtempSync(join(tmpdir(), "etcd-native-"));
afterAll(() => rmSync(directory, { recursive: true }));

/** The command of a member in which no binary of that package loads. Each attempt is noted in `NAME.hidden`. */
function without(name: string) {
  const preload = join(directory, `${name}.cjs`);
  const note = JSON.stringify(join(directory, `${name}.hidden`));
  writeFileSync(
    preload,
    `const { dlopen } = process;
    process.dlopen = (module, path, ...rest) => {
      if (!path.split("node_modules").at(-1).includes("${name}")) return dlopen(module, path, ...rest);
      require("node:fs").writeFileSync(${note}, "");
      throw new Error("cannot open shared object file");
    };`,
  );
  return [process.execPath, "--require", preload, join(repository, "bin/etcd")];
}

test.each(["bcrypt", "crc32", "lz4-napi", "node-unix-socket"])("a member works without %s", async (name) => {
  const environment = { NOTIFY_SOCKET: join(directory, "nobody.sock") };
  const member = await Member.start({ name, command: without(name), flags: ["--bcrypt-cost=4"], environment });
  const post = async (path: string, body: object) => (await member.post(`/v3/${path}`, JSON.stringify(body))) ?? {};
  try {
    const pair = { key: btoa("key"), value: btoa("large".repeat(1000)) };
    expect(await post("kv/put", pair)).toMatchObject({ status: 200 });
    expect(await post("auth/user/add", { name: "root", password: "secret" })).toMatchObject({ status: 200 });
    await expect.poll(() => existsSync(join(directory, `${name}.hidden`)), { timeout: 30_000 }).toBe(true);
    // What it wrote is read by a member that has the module.
    await member.stop({ force: true });
    await member.boot([process.execPath, join(repository, "bin/etcd")]);
    expect(await post("kv/range", { key: pair.key })).toMatchObject({ body: expect.stringContaining(pair.value) });
    await post("auth/user/grant", { user: "root", role: "root" });
    await post("auth/enable", {});
    expect(await post("auth/authenticate", { name: "root", password: "secret" })).toMatchObject({ status: 200 });
  } finally {
    await member.close();
  }
});

test.each([
  ["lmdb", []],
  ["fs-native-extensions", []],
  ["node-unix-socket", ["--socket-reuse-port"]],
])("without %s, a member with flags %j refuses to start and names it", async (name, flags) => {
  const [client, peer] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  const dataDir = join(directory, "data");
  const urls = [`--listen-client-urls=${client}`, `--advertise-client-urls=${client}`, `--listen-peer-urls=${peer}`];
  const [program = "", ...words] = [...without(name), `--data-dir=${dataDir}`, ...urls, ...flags];
  const { status, stderr } = spawnSync(program, words, { encoding: "utf8", timeout: 60_000 });
  expect(stderr).toContain(`the native module of ${name} cannot be loaded on ${process.platform}-${process.arch}`);
  expect(stderr).not.toContain("    at ");
  expect(status).toBe(1);
  expect(existsSync(dataDir)).toBe(false);
});

test("the lock file lists the binaries of every platform", () => {
  const { packages } = JSON.parse(readFileSync(join(repository, "package-lock.json"), "utf8")) as {
    packages: Record<string, { optionalDependencies?: object }>;
  };
  const needed = Object.values(packages).flatMap((each) => Object.keys(each.optionalDependencies ?? {}));
  const listed = new Set(Object.keys(packages).map((path) => path.split("node_modules/").at(-1)));
  expect(needed.filter((name) => !listed.has(name))).toEqual([]);
});
