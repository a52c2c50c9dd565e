/** Installs the SDK's tarball and the whole one with each package manager, and uses the SDK from a CommonJS project. */

import { deepStrictEqual, strictEqual } from "node:assert";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Checks } from "../../harness/checks/checks.js";
import { Member } from "../../harness/member.js";
import { install, run } from "../../harness/packaging/packed.js";
import { repository } from "../../harness/repository.js";

type Command = readonly [string, ...string[]];

/** How a package manager adds a package, and how it runs a program. Yarn 4 has no node_modules. */
interface Manager {
  readonly add: Command;
  readonly node: Command;
}

const tools = ["pnpm@12", "yarn1@npm:yarn@1", "yarn4@npm:@yarnpkg/cli-dist@4", "bun@1", "jest@30", "typescript@5"];
const commandTimeoutMs = 900_000;

function managersIn(modules: string): Record<string, Manager> {
  const node = [process.execPath] as const;
  const [yarn1, yarn4] = [join(modules, "yarn1/bin/yarn.js"), join(modules, "yarn4/bin/yarn.js")];
  return {
    npm: { add: ["npm", "install", "--no-audit", "--no-fund"], node },
    pnpm: { add: [join(modules, ".bin/pnpm"), "add"], node },
    "Yarn 1": { add: [...node, yarn1, "add", "--cache-folder=.cache"], node },
    "Yarn 4": { add: [...node, yarn4, "add"], node: [...node, yarn4, "node"] },
    Bun: { add: [join(modules, ".bin/bun"), "add"], node: [join(modules, ".bin/bun")] },
  };
}

const program = (client: string): string => `
  import { createRequire } from "node:module";
  import { connect, EtcdError } from "${client}";
  const required = createRequire(import.meta.url)("${client}").connect(process.argv[2]);
  const error = await required.keyspace("a/").put("b", "c", { lease: 1n }).catch((thrown) => thrown);
  const etcd = connect(process.argv[2]);
  await etcd.keyspace("colors/").put("grass", "green");
  console.log((await etcd.keyspace("colors/").view()).get("grass"), String(error instanceof EtcdError));
  etcd.close();
`;

const embedding = `
  import { startEtcd } from "etcd-ts/server";
  await (await startEtcd(process.versions.bun ? { memory: true } : { dataDir: "data" })).close();
`;

const jestTest = (client: string, endpoint: string): string => `
  const { connect, EtcdError, json } = require("${client}");
  const { Etcd3 } = require("${client}/compat/etcd3");
  test("the client", async () => {
    const [etcd, etcd3] = [connect("${endpoint}"), new Etcd3({ hosts: "${endpoint}" })];
    const counts = etcd.keyspace("counts/", json());
    const view = await counts.view();
    await view.waitFor((await counts.update("a", () => 1)).revision);
    expect([view.get("a"), await etcd3.get("counts/a").string()]).toEqual([1, "1"]);
    await expect(counts.put("b", 1, { lease: 1n })).rejects.toBeInstanceOf(EtcdError);
    etcd.close();
    etcd3.close();
  });
`;

const typed = (client: string): string => `
  import { connect, type Etcd, json } from "${client}";
  import { Etcd3 } from "${client}/compat/etcd3";
  export const etcd: Etcd = connect();
  export const text = (): Promise<string | null> => new Etcd3().get("text").string();
  export const count = async (): Promise<number | undefined> => (await etcd.keyspace("", json<number>()).view()).get("a");
  // @ts-expect-error
  export const wrong = () => connect(1);
`;

async function runIn(directory: string, [file, ...first]: Command, ...args: string[]): Promise<string> {
  const options = { cwd: directory, timeout: commandTimeoutMs };
  const { stdout } = await promisify(execFile)(file, [...first, ...args], options).catch((error) => {
    throw new Error(`${error.message}${error.stdout}`);
  });
  return stdout;
}

/** Yarn resolves the native binaries of every platform, and a mirror of the registry may have only this one's. */
function withoutOtherPlatforms(): Record<string, string> {
  const { packages } = JSON.parse(readFileSync(join(repository, "package-lock.json"), "utf8"));
  const absent = Object.keys(packages).filter((path) => packages[path].os && !existsSync(join(repository, path)));
  return Object.fromEntries(absent.map((path) => [path.replace(/^.*node_modules\//, ""), "link:./absent"]));
}

/** An empty project that looks for our scope at `scopeRegistry`, and for everything else where npm does. */
function emptyProject(directory: string, scopeRegistry: string, manifest: object): void {
  mkdirSync(directory);
  const registry = run(directory, "npm", "config", "get", "registry").trim();
  const files = {
    "package.json": JSON.stringify({ private: true, ...manifest }),
    "yarn.lock": "",
    "pnpm-workspace.yaml": "allowBuilds: { lmdb: false, msgpackr-extract: false }\n",
    ".npmrc": `registry=${registry}\n@etcd-ts:registry=${scopeRegistry}\n`,
    ".yarnrc": `registry "${registry}"\n`,
    ".yarnrc.yml": JSON.stringify({
      npmRegistryServer: registry,
      npmScopes: { "etcd-ts": { npmRegistryServer: scopeRegistry } },
      unsafeHttpWhitelist: ["127.0.0.1"],
      enableTelemetry: false,
    }),
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
}

async function checkCommonJs(project: string, modules: string, client: string, endpoint: string): Promise<void> {
  writeFileSync(join(project, "client.test.js"), jestTest(client, endpoint));
  await runIn(project, [process.execPath, join(modules, "jest/bin/jest.js")], "--no-cache");
  writeFileSync(join(project, "typed.ts"), typed(client));
  const types = ["--types", "node", "--typeRoots", join(repository, "node_modules/@types")];
  for (const module of ["node16", "commonjs"]) {
    const options = ["--strict", "--module", module, "--target", "es2022", ...types];
    await runIn(project, [process.execPath, join(modules, "typescript/bin/tsc")], ...options, "typed.ts");
    await runIn(project, [process.execPath], "--no-experimental-require-module", "typed.js");
  }
}

/** `tarballs` are the files by their packages' names. */
export async function checkManagers(checks: Checks, parent: string, tarballs: Record<string, string>): Promise<void> {
  const modules = join(install(parent, "managers", ...tools), "node_modules");
  const lookups: string[] = [];
  const registry = createServer((request, response) => {
    lookups.push(request.url ?? "");
    response.writeHead(404).end();
  }).listen(0, "127.0.0.1");
  await once(registry, "listening");
  const member = await Member.start({ name: "managers", command: [process.execPath, join(repository, "bin/etcd")] });
  const checkManager = async ([manager, { add, node }]: [string, Manager]): Promise<void> => {
    for (const [name, tarball] of Object.entries(tarballs)) {
      const project = join(parent, `${manager}-${name}`.replace(/\W/g, "-"));
      const client = name === "etcd-ts" ? "etcd-ts/client" : name;
      await checks.run(`${name} with ${manager}`, async () => {
        const manifest = manager.startsWith("Yarn") ? { resolutions: withoutOtherPlatforms() } : {};
        emptyProject(project, `http://127.0.0.1:${(registry.address() as AddressInfo).port}/`, manifest);
        await runIn(project, add, tarball);
        writeFileSync(join(project, "program.mjs"), program(client) + (name === "etcd-ts" ? embedding : ""));
        strictEqual(await runIn(project, node, "program.mjs", member.endpoint), "green true\n");
      });
      if (manager !== "npm") continue;
      await checks.run(`${client} from CommonJS`, () => checkCommonJs(project, modules, client, member.endpoint));
    }
  };
  try {
    await Promise.all(Object.entries(managersIn(modules)).map(checkManager));
    await checks.run("no installer has looked up a package of ours", () => deepStrictEqual(lookups, []));
  } finally {
    registry.close();
    await member.close();
  }
}
