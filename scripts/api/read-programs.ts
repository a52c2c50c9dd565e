/** Lists what the programs of a built checkout offer, by running them: commands, flags and defaults, routes and metrics. */

import { execFile } from "node:child_process";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import type { Io } from "@etcd-ts/ctl";
import { Member, memberEnvironment } from "../../harness/member.js";

interface Method {
  readonly path: string;
}

/** The routes beside those of the gateway. A new route must be added here to be recorded. */
const plainRoutes = [
  ...["/health", "/version", "/metrics", "/debug/vars", "/debug/progress", "/console/"],
  ...["/livez", "/livez/serializable_read", "/readyz", "/readyz/data_corruption", "/readyz/linearizable_read"],
  ...["/readyz/non_learner", "/readyz/serializable_read"],
];
const memberCommands = ["gateway", "grpc-proxy", "console"];

/** One sorted line for each item. A release keeps its promise if every one of its lines is still there. */
export async function readPrograms(checkout: string): Promise<readonly string[]> {
  const lists = await Promise.all([
    memberFlags(checkout),
    commandTree(checkout, ["etcdctl"]),
    commandTree(checkout, ["etcdutl"]),
    runningMember(checkout),
  ]);
  for (const command of memberCommands) lists.push(await commandTree(checkout, ["etcd", command]));
  return [...new Set(lists.flat())].sort();
}

/** Empty if the program refuses the command. */
async function outputOf(checkout: string, [program = "", ...words]: readonly string[]): Promise<string> {
  if (program === "etcdctl") return outputOfCtl(checkout, words);
  const options = { env: memberEnvironment, timeout: 60_000 };
  return promisify(execFile)(process.execPath, [join(checkout, "bin", program), ...words], options).then(
    ({ stdout, stderr }) => stdout + stderr,
    () => "",
  );
}

/** In this process: etcdctl has too many commands to start it for each. */
async function outputOfCtl(checkout: string, words: readonly string[]): Promise<string> {
  const entry = pathToFileURL(join(checkout, "packages/ctl/dist/index.js")).href;
  const { run } = (await import(entry)) as typeof import("@etcd-ts/ctl");
  let output = "";
  const write = (text: string | Uint8Array): void => {
    output += Buffer.from(text).toString();
  };
  // Help texts need nothing else of an `Io`.
  const io = { environment: {}, out: write, error: write } as Io;
  return (await run(words, io)) === 0 ? output : "";
}

async function memberFlags(checkout: string): Promise<readonly string[]> {
  const help = await outputOf(checkout, ["etcd", "--help"]);
  return [...help.matchAll(/^ {2}(--[\w-]+)(?: ('.*'))?/gm)].flatMap(([, flag, value]) => [
    `flag etcd ${flag}`,
    ...(value === undefined ? [] : [`default etcd ${flag} ${value}`]),
  ]);
}

async function commandTree(checkout: string, words: readonly string[]): Promise<readonly string[]> {
  const name = words.join(" ");
  let help = await outputOf(checkout, [...words, "--help"]);
  if (!help.includes(`  ${name}`)) return [];
  if (name === "etcdctl") help += await outputOf(checkout, [name, "options"]);
  const lines = [`command ${name}`];
  const flags = /^ {2}(?:(-\w), | {4})(--[\w-]+) (?:.*\(default (.*)\)$)?/gm;
  // A usage text that covers several commands at once does not say whose flags it lists.
  const own = help.includes("<filename> --data-dir") && words.length === 1 ? "" : help;
  for (const [, short, flag, value] of own.matchAll(flags)) {
    lines.push(`flag ${name} ${flag}`);
    if (short !== undefined) lines.push(`flag ${name} ${short}`);
    if (value !== undefined) lines.push(`default ${name} ${flag} ${value}`);
  }
  for (const [, section = ""] of help.matchAll(/^\w.* commands:?\n((?: {2}.*\n)+)/gim)) {
    for (const [, child = ""] of section.matchAll(/^ {2}([a-z][\w-]*) /gm)) {
      if (child !== "help") lines.push(...(await commandTree(checkout, [...words, child])));
    }
  }
  return lines;
}

async function runningMember(checkout: string): Promise<readonly string[]> {
  const api = pathToFileURL(join(checkout, "packages/api/dist/index.js")).href;
  const { allMethods, methodsByHttpPath } = (await import(api)) as {
    readonly allMethods: readonly Method[];
    readonly methodsByHttpPath: ReadonlyMap<string, Method>;
  };
  const command = [process.execPath, join(checkout, "bin/etcd")];
  const member = await Member.start({ name: "api", command, flags: ["--metrics=extensive"] });
  try {
    const lines = allMethods.map(({ path }) => `grpc ${path}`);
    await member.post("/v3/kv/put", JSON.stringify({ key: btoa("key"), value: btoa("value") }));
    await member.post("/v3/kv/range", JSON.stringify({ key: btoa("key") }));
    for (const path of plainRoutes) if ((await member.get(path))?.status === 200) lines.push(`route GET ${path}`);
    for (const path of methodsByHttpPath.keys()) {
      // A body that is not JSON shows that the route exists, and changes nothing.
      const status = (await member.post(path, "!"))?.status;
      if (status !== undefined && status !== 404) lines.push(`route POST ${path}`);
    }
    const metrics = (await member.get("/metrics"))?.body ?? "";
    for (const [, name, type] of metrics.matchAll(/^# TYPE (\S+) (\w+)/gm)) lines.push(`metric ${name} ${type}`);
    const variables = JSON.parse((await member.get("/debug/vars"))?.body ?? "{}") as object;
    return [...lines, ...Object.keys(variables).map((name) => `variable /debug/vars ${name}`)];
  } finally {
    await member.close();
  }
}
