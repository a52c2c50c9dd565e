/**
 * The packed client and the packed server, each alone in a project, on every runtime they are for: as ES modules and by
 * `require`, as they are and bundled by esbuild. Node 20, 22, 24, 26 and Bun come from conda-forge by `micromamba`.
 *
 *   node build/scripts/soak.js runtimes [--with /path/to/node …]
 */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { Member } from "../../harness/member.js";
import { install, pack, run as runProgram } from "../../harness/packaging/packed.js";
import { repository } from "../../harness/repository.js";

const runtimes = { "nodejs=20": "node", "nodejs=22": "node", "nodejs=24": "node", "nodejs=26": "node", bun: "bun" };

/** Calls, a watch, a fenced lock, a large value and the API of npm `etcd3`. */
const calling = `
  async function main() {
    const etcd = connect(process.argv[2]);
    const colors = etcd.keyspace("colors/", json());
    const { revision } = await colors.put("grass", "green");
    for await (const change of colors.watch({ fromRevision: revision })) {
      console.log(change.type);
      if (change.type === "delete") break;
      await colors.delete("grass");
    }
    const lock = await etcd.lock("painting", { ttl: 10, timeoutMs: 5_000 });
    console.log("fenced", await etcd.commit({ if: [lock.fence], then: [op.put("painting", "done")] }));
    await lock.release();
    await colors.put("large", "x".repeat(1_000_000));
    console.log((await colors.get("large")).value.length);
    await etcd.close();
    const client = new Etcd3({ hosts: process.argv[2] });
    console.log(await client.get("painting").string());
    client.close();
  }
  main();
`;
const called = "put\ndelete\nfenced true\n1000000\ndone\n";

const imports = `
  import { connect, json, op } from "@etcd-ts/client";
  import { Etcd3 } from "@etcd-ts/client/compat/etcd3";
`;
const requires = `
  const { connect, json, op } = require("@etcd-ts/client");
  const { Etcd3 } = require("@etcd-ts/client/compat/etcd3");
`;

const embedding = `
  import { startEtcd } from "@etcd-ts/server";
  const etcd = await startEtcd({ memory: true });
  await etcd.client.keyspace("a/").put("b", "c");
  console.log((await etcd.client.keyspace("a/").get("b")).value);
  await etcd.close();
`;

interface Script {
  readonly name: string;
  readonly directory: string;
  readonly file: string;
  readonly output: string;
}

/** Paths of the programs by the names they are shown under. */
function programs(given: readonly string[]): ReadonlyMap<string, string> {
  if (given.length > 0) return new Map(given.map((path) => [path, path]));
  return new Map(
    Object.entries(runtimes).map(([name, program]) => {
      const directory = join(repository, "build/runtimes", name);
      runProgram(
        repository,
        "micromamba",
        "create",
        "--quiet",
        "--yes",
        "--prefix",
        directory,
        "-c",
        "conda-forge",
        name,
      );
      return [name, join(directory, "bin", program)];
    }),
  );
}

/** The projects, and what runs in them. */
function prepare(parent: string): readonly Script[] {
  const tarballs = pack(parent, ["client", "server"]);
  const directory = install(parent, "client", tarballs.get("client") ?? "", "esbuild");
  const server = install(parent, "server", tarballs.get("server") ?? "");
  const write = (project: string, file: string, text: string): void => writeFileSync(join(project, file), text);
  write(directory, "module.mjs", imports + calling);
  write(directory, "required.cjs", requires + calling);
  write(server, "embedded.mjs", embedding);
  for (const [from, format, to] of [
    ["module.mjs", "esm", "bundled.mjs"],
    ["required.cjs", "cjs", "bundled.cjs"],
  ] as const) {
    const options = ["--bundle", "--platform=node", `--format=${format}`, `--outfile=${to}`, "--log-level=warning"];
    runProgram(directory, join(directory, "node_modules/.bin/esbuild"), from, ...options);
  }
  const files = ["module.mjs", "required.cjs", "bundled.mjs", "bundled.cjs"];
  return [
    ...files.map((file) => ({ name: `client, ${file}`, directory, file, output: called })),
    { name: "a member in memory", directory: server, file: "embedded.mjs", output: "c\n" },
  ];
}

export async function run(args: string[]): Promise<{ passed: number; failed: number }> {
  const { values } = parseArgs({ args, options: { with: { type: "string", multiple: true, default: [] } } });
  const totals = { passed: 0, failed: 0 };
  const parent = mkdtempSync(join(tmpdir(), "etcd-runtimes-"));
  const member = await Member.start({ name: "runtimes", command: [process.execPath, join(repository, "bin/etcd")] });
  try {
    const scripts = prepare(parent);
    for (const [runtime, program] of programs(values.with)) {
      const version = runProgram(parent, program, "--version").trim();
      for (const { name, directory, file, output } of scripts) {
        const fault = faultOf(() => runProgram(directory, program, file, member.endpoint), output);
        totals[fault === undefined ? "passed" : "failed"]++;
        console.log(`${runtime} (${version}), ${name}: ${fault ?? "ok"}`);
      }
    }
    return totals;
  } finally {
    await member.close();
    rmSync(parent, { recursive: true, force: true });
  }
}

function faultOf(work: () => string, expected: string): string | undefined {
  try {
    const output = work();
    return output === expected ? undefined : `printed ${JSON.stringify(output)}`;
  } catch (error) {
    return String(error);
  }
}
