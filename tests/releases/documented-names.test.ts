/**
 * No export, command, flag, route or metric that the manual has shown disappears unnoticed. `documented-names.txt` lists them.
 * With `-u` the list gains new names but never loses one, so a name that is removed on purpose must be deleted there by hand.
 */

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { allMethods, methodsByHttpPath } from "@etcd-ts/api";
import { beforeAll, expect, test } from "vitest";
import { Member } from "../../harness/member.js";
import { repository } from "../../harness/repository.js";

const read = (path: string) => readFileSync(join(repository, path), "utf8");
const found = (text: string, pattern: RegExp) => Array.from(text.matchAll(pattern), ([, name]) => name!);

const listPath = "tests/releases/documented-names.txt";
const listed = read(listPath).trim().split("\n");

/** Those of the names that are listed, or whose last word the pages show as code. */
function documented(names: string[], pages: string[]) {
  const code = pages.flatMap((page) => found(read(page), /(^```.*?^```|`[^`]+`)/gms));
  const words = new Set(code.join().split(/\W+/));
  return names.filter((name) => listed.includes(name) || words.has(name.split(" ").at(-1)!));
}

/** Each entry point, with the pages that show its exports. Types count too, so the declarations are read. */
function exports() {
  return Object.entries({
    "client/dist/index": ["docs/reference/api.md", "packages/client/README.md"],
    "client/dist/compat/etcd3/index": ["docs/guides/etcd3.md"],
    "server/dist/index": ["docs/reference/api.md"],
    "raft/dist/index": ["packages/raft/README.md"],
  }).flatMap(([module, pages]) => {
    const declarations = read(`packages/${module}.d.ts`).replace(/\/\*.*?\*\//gs, "");
    const exported = found(declarations, /^export (?:type )?\{([^}]*\})/gm).flatMap((list) =>
      found(list, /(\w+)\s*[,}]/g),
    );
    const entryPoint = module.replace(/\/dist|\/index/g, "");
    const names = exported.map((name) => `export ${entryPoint} ${name}`);
    return documented(names, pages);
  });
}

/** A command with its flags, from a text in the format of `--help`. */
function command(name: string, help: string) {
  const flags = found(help, /^ {2}(-\w, --[\w-]+| {4}--[\w-]+)/gm).flatMap((both) => both.trim().split(", "));
  return [`command ${name}`, ...flags.map((flag) => `flag ${name} ${flag}`)];
}

/** Other tests hold these generated pages to the code. */
function referencePages() {
  const firstColumn = (page: string) => found(read(`docs/reference/${page}.md`), /^\| `([\w-]+)` \|/gm);
  const commands = ["etcdctl", "etcdutl"].flatMap((program) =>
    `${program}\n${read(`docs/reference/${program}.md`)}`
      .split(new RegExp(`^(?=${program} )`, "m"))
      .flatMap((block) => command(/^[a-z][\w-]*(?: [a-z][\w-]*)*/.exec(block)![0], block)),
  );
  return [
    ...commands,
    ...firstColumn("configuration").map((name) => `${name.startsWith("-") ? "flag" : "feature-gate"} etcd ${name}`),
    ...firstColumn("metrics").map((metric) => `metric ${metric}`),
  ];
}

function proxies() {
  return ["gateway start", "grpc-proxy start", "console"].flatMap((name) => {
    const words = [join(repository, "bin/etcd"), ...name.split(" "), "--help"];
    return command(`etcd ${name}`, execFileSync(process.execPath, words, { encoding: "utf8" }));
  });
}

/** The routes, and the metrics of the process. A route outside the gateway is in no table, so it is added to the list by hand. */
async function runningMember() {
  const member = await Member.start({ name: "names", command: [process.execPath, join(repository, "bin/etcd")] });
  try {
    const names = allMethods.map(({ path }) => `grpc ${path}`);
    for (const path of found(listed.join("\n"), /^route GET (.*)/gm)) {
      if ((await member.get(path))?.status === 200) names.push(`route GET ${path}`);
    }
    for (const path of methodsByHttpPath.keys()) {
      // A body that is not JSON shows that the route exists, and changes nothing.
      if (((await member.post(path, "!"))?.status ?? 404) !== 404) names.push(`route POST ${path}`);
    }
    const metrics = found((await member.get("/metrics"))!.body, /^# TYPE (\S+)/gm).map((name) => `metric ${name}`);
    return [...names, ...documented(metrics, ["docs/reference/metrics.md", "docs/operations/monitoring.md"])];
  } finally {
    await member.close();
  }
}

let offered: Set<string>;
beforeAll(async () => {
  offered = new Set([...exports(), ...referencePages(), ...proxies(), ...(await runningMember())]);
});

test("every listed name is still there", () => {
  expect(listed.filter((name) => !offered.has(name))).toEqual([]);
});

test("every documented name is listed: run `npx vitest run documented-names -u`", async () => {
  const names = [...new Set([...listed, ...offered])].sort();
  await expect(`${names.join("\n")}\n`).toMatchFileSnapshot(join(repository, listPath));
});
