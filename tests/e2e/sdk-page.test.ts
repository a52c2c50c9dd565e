/** The examples of docs/guides/sdk.md and of the pages that it lists: compiled as they are written, and run. */

import { execFile, spawnSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, it } from "vitest";
import { subject } from "../../harness/contract/client-servers.js";
import { repository } from "../../harness/repository.js";

const start = readFileSync(join(repository, "docs/guides/sdk.md"), "utf8");
const subjects = start.match(/(?<=\]\(\.\.\/sdk\/)[\w-]+\.md(?=\))/g);
const page = start + subjects.map((name) => readFileSync(join(repository, "docs/sdk", name), "utf8")).join("");
const examples = Array.from(page.matchAll(/```ts\n([\s\S]*?)```/g), ([, code]) => code ?? "");

/** What stands before the examples, which are functions of their own. */
const preamble = `
  import { bytes, connect, isEtcdError, json } from "@etcd-ts/client";
  import { etcdForTests, startEtcd } from "@etcd-ts/server";
  import assert from "node:assert";
  import * as hooks from "node:test";
  import * as v from "valibot";
  import { z } from "zod";
  const etcd = connect(process.argv[2]);
`;

/** It is compiled and never called. */
const schemaTypes = `
  export async function types(): Promise<unknown> {
    const zod = etcd.keyspace("", json(z.string().transform(Number)));
    const valibot = etcd.keyspace("", json(v.pipe(v.string(), v.transform(Number))));
    const later = etcd.keyspace("", json(v.pipeAsync(v.number(), v.checkAsync(async () => true))));
    // @ts-expect-error A write takes the input.
    await zod.put("a", 1);
    // @ts-expect-error
    await valibot.update("a", () => 1);
    const checked: number = (await later.put("a", 1)).value;
    const entry = await zod.get("a");
    // @ts-expect-error An absent key would be written without a condition.
    await zod.put("a", "1", { ifRevision: entry?.revision });
    const condition = { ifRevision: entry?.revision, ttl: 5 };
    // @ts-expect-error
    await zod.put("a", "1", condition);
    // @ts-expect-error
    await zod.delete("a", condition);
    // @ts-expect-error A callback may decline.
    (await zod.update("a", (last) => (last ? undefined : "1"))).value;
    etcd.queue("q", json(z.string().transform(Number))).work((job) => job.value.toFixed());
    // @ts-expect-error
    await (await etcd.announce("a", 1, { codec: json<number>() })).set("2");
    const view: ReadonlyMap<string, number> = await zod.view();
    return [(await valibot.update("a", (last = 0) => last.toFixed())).value.toFixed(), checked, view];
  }
`;

const compilerOptions = {
  types: ["node"],
  // The browser's `Response` is stricter about bytes than Node's.
  lib: ["ESNext", "DOM"],
  // Most programs do without it, and `ifRevision: undefined` must be refused there too.
  exactOptionalPropertyTypes: false,
  composite: false,
  isolatedDeclarations: false,
  declaration: false,
  declarationMap: false,
};

function moduleOf(endpoint: string): string {
  const functions = examples.map((code) => {
    const body = code.replaceAll(/^import .*\n/gm, "").replaceAll("127.0.0.1:2379", endpoint);
    return `await (async () => {\n${body}\n})();`;
  });
  return `${preamble}${schemaTypes}${functions.join("\n")}\netcd.close();\n`;
}

/** Writes the module's JavaScript beside it; returns what is wrong with its types. */
function compile(file: string): string {
  const compiler = fileURLToPath(new URL("bin/tsc", import.meta.resolve("typescript/package.json")));
  const project = { extends: join(repository, "tsconfig.base.json"), files: [file], compilerOptions };
  const path = join(dirname(file), "tsconfig.json");
  writeFileSync(path, JSON.stringify(project));
  return spawnSync(process.execPath, [compiler, "-p", path], { encoding: "utf8" }).stdout;
}

it("the examples of the SDK's page compile and run", async () => {
  const server = await subject.start();
  const directory = join(repository, "build", `sdk-page-${process.pid}`);
  mkdirSync(directory, { recursive: true });
  try {
    const file = join(directory, "page.mts");
    writeFileSync(file, moduleOf(server.endpoint));
    expect(compile(file)).toBe("");
    const program = file.replace(/\.mts$/, ".mjs");
    const { stdout } = await promisify(execFile)(process.execPath, ["--test-reporter=tap", program, server.endpoint], {
      env: { ...process.env, NODE_OPTIONS: "" },
    });
    const printed = stdout
      .split("\n")
      .filter((line) => !/^\s*#|^TAP|^\s*(---|\.\.\.|1\.\.|ok|duration_ms|type)/.test(line));
    expect(printed.join("\n").trim().split("\n")).toEqual([
      ...["hello", "true"],
      "sold one",
      "apples 12",
      "berries 5",
      "last is berries",
      "2 kinds; apples expire in Infinity",
      ...["apples were 3", "apples were 2", "apples were 12"],
      ...["day 05-31", "page 2 has 06-01 and is the last"],
      "created: true",
      ...["skipped ports/mail", "web 80 tcp", 'started {"runs":2,"owner":"ada"}', "served hi"],
      ...["changed keys: 1", "dark mode: true"],
      "level is info",
      "level is debug",
      "ordered tea",
      ...["mode is unset", "mode is fast"],
      "written under the lock: true",
      "sales: 6",
      "leading: true",
      "led by host-1, ready",
      ...["shared: true", "host-1 is draining"],
      ...["visit 3 of 3", "admitted: 40"],
      ...["sending to ada@example.org", 'left: {"ready":0,"delayed":1,"running":0,"dead":0}'],
      "broken.csv failed 3 times: no header",
      "jobs waiting: 0",
      "etcd is connected ",
      "etcd is closed ",
      "leaseNotFound notDone",
      "left: undefined",
    ]);
    expect(stdout).toMatch(/pass 2\n/);
  } finally {
    rmSync(directory, { recursive: true });
    await server.close();
  }
});

it("the start lists every page", () => {
  expect(subjects.toSorted()).toEqual(readdirSync(join(repository, "docs/sdk")).sort());
});

it("the first example is plain JavaScript, and none has syntax that Node 20 lacks", () => {
  const check = spawnSync(process.execPath, ["--input-type=module", "--check"], { input: examples[0] });
  expect(check.status).toBe(0);
  expect(examples.join()).not.toContain("await using");
});
