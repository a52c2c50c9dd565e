/** The examples of docs/guides/sdk.md: compiled as they are written, and run. */

import { execFile, spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, it } from "vitest";
import { subject } from "../../harness/contract/client-servers.js";
import { repository } from "../../harness/repository.js";

const page = readFileSync(join(repository, "docs/guides/sdk.md"), "utf8");
const examples = Array.from(page.matchAll(/```ts\n([\s\S]*?)```/g), ([, code]) => code ?? "");

/** What stands before the examples, which are functions of their own. */
const preamble = `
  import { bytes, connect, isEtcdError, json, op } from "@etcd-ts/client";
  import { etcdForTests, startEtcd } from "@etcd-ts/server";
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
    const promised: Promise<number> = (await later.put("a", 1)).value;
    const view: ReadonlyMap<string, number> = await zod.view();
    return [(await valibot.update("a", (last = 0) => last.toFixed())).value.toFixed(), promised, view];
  }
`;

const compilerOptions = {
  types: ["node"],
  // The browser's `Response` is stricter about bytes than Node's.
  lib: ["ESNext", "DOM"],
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
      "hello",
      "sold one",
      "apples 12",
      "berries 5",
      "last is berries",
      "2 kinds; apples expire in Infinity",
      ...["apples were 3", "apples were 2", "apples were 12"],
      "served hi",
      ...["day 05-31", "page 2 has 06-01 and is the last", "shared: true"],
      ...["skipped ports/mail", "web 80 tcp"],
      "created: true",
      ...["changed keys: 1", "dark mode: true"],
      "level is info",
      "level is debug",
      "ordered tea",
      ...["mode is unset", "mode is fast"],
      "copied grey",
      "working",
      "written under the lock: true",
      "visits: 3",
      "leading: true",
      "led by host-1, ready",
      "api at 10.0.0.1:80",
      "jobs waiting: 0",
      "etcd is connected ",
      "etcd is closed ",
      "leaseNotFound notDone",
      'put ignores the option "EX"; use "ttl", in seconds',
      "left: undefined",
      "true",
    ]);
    expect(stdout).toMatch(/pass 1\n/);
  } finally {
    rmSync(directory, { recursive: true });
    await server.close();
  }
});

it("the first example is plain JavaScript, and none has syntax that Node 20 lacks", () => {
  const check = spawnSync(process.execPath, ["--input-type=module", "--check"], { input: examples[0] });
  expect(check.status).toBe(0);
  expect(examples.join()).not.toContain("await using");
});
