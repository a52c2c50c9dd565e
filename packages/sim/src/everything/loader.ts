/**
 * Loads the code that uses Node directly, once for each simulated process: `startMember`, the backup package and
 * `etcdctl`. It runs unchanged, and gets the process's own versions of the modules and globals that reach the world. All
 * other modules are loaded as usual and shared.
 *
 * A module of Node that is neither harmless nor replaced has no exports, so a new use of one fails instead of escaping.
 */

import { readFileSync } from "node:fs";
import { dirname, join, relative, sep } from "node:path";
import { pathToFileURL } from "node:url";
import { compileFunction } from "node:vm";
import { packagesDirectory } from "../regression/copy.js";

/** What differs between processes. */
export interface Host {
  /** Exports that are replaced, by module: `node:fs`, or `server/platform/ports` for a file of ours. */
  readonly modules: Readonly<Record<string, object>>;
  readonly globals: Readonly<Record<(typeof globalNames)[number], unknown>>;
}

export interface Entries {
  readonly etcd: Pick<typeof import("@etcd-ts/server"), "startMember">;
  readonly etcdctl: typeof import("@etcd-ts/ctl");
  readonly backup: typeof import("@etcd-ts/backup");
}

/** The modules of one process, each evaluated at its first use. */
export type Load = <Name extends keyof Entries>(name: Name) => Entries[Name];
export type Loader = (host: Host) => Load;

const entries: Record<keyof Entries, string> = {
  etcd: "server/embed/embed",
  etcdctl: "ctl/program",
  backup: "backup/index",
};
const globalNames = [
  "AbortSignal",
  "Date",
  "Math",
  "clearTimeout",
  "crypto",
  "performance",
  "setImmediate",
  "setTimeout",
] as const;
/** Beside these, every module of the server that imports what is loaded on first use, which would take real time. */
const perProcess = /^(backup|ctl)\/|^server\/embed\/(embed|client-ports|waiting-probes)$/;
const lazyImport = /^import (?!type)[^;]*"@etcd-ts\/backup"|import\("(@etcd-ts\/backup|prom-client)"\)/m;
const harmless = /^node:(buffer|crypto|events|path|stream|stream\/promises|url|util)$/;
const neverLoaded =
  /^(node:|age-encryption$|backup\/s3-store$|ctl\/(diagnostic-transport|member-http)$|server\/platform\/span-exporter$)/;

/** Tests run the sources, and the program runs the build. */
const [tree, extension] = import.meta.url.endsWith(".ts") ? ["src", ".ts"] : ["dist", ".js"];

let loader: Promise<Loader> | undefined;

export function programLoader(): Promise<Loader> {
  loader ??= prepare();
  return loader;
}

async function prepare(): Promise<Loader> {
  const { chunks, externals } = await bundle();
  const shared = new Map<string, object>();
  for (const name of externals) {
    if (neverLoaded.test(name) && !harmless.test(name)) continue;
    shared.set(name, await import(name.startsWith("server/") ? pathToFileURL(pathOf(name)).href : name));
  }
  const parameters = ["require", "exports", ...globalNames];
  const compiled = new Map(
    chunks.map(([filename, code]) => [filename, compileFunction(code, parameters, { filename })]),
  );
  return ({ modules, globals }) => {
    const loaded = new Map<string, object>();
    const require = (specifier: string): object => {
      const name = specifier.replace(/^\.\//, "");
      const known = loaded.get(name);
      if (known !== undefined) return known;
      const exports = { ...shared.get(name), ...modules[name] };
      loaded.set(name, exports);
      compiled.get(name)?.(require, exports, ...globalNames.map((each) => globals[each]));
      return exports;
    };
    return (name) => require(`${name}.js`) as Entries[typeof name];
  };
}

async function bundle(): Promise<{ chunks: (readonly [string, string])[]; externals: ReadonlySet<string> }> {
  const externals = new Set<string>();
  const resolveId = (specifier: string, importer: string | undefined) => {
    if (importer === undefined) return pathOf(specifier);
    if (specifier === "@etcd-ts/backup") return pathOf(entries.backup);
    const name = specifier.startsWith(".") ? nameOf(join(dirname(importer), specifier)) : specifier;
    if (isPerProcess(name)) return pathOf(name);
    externals.add(name);
    return { id: name, external: true };
  };
  const { rolldown } = await import("rolldown");
  const build = await rolldown({
    input: entries,
    platform: "node",
    transform: { target: "es2023" },
    plugins: [{ name: "simulated-process", resolveId }],
    logLevel: "silent",
  });
  const { output } = await build.generate({ format: "cjs", dynamicImportInCjs: false, strict: true });
  await build.close();
  const chunks = output.flatMap((chunk) => (chunk.type === "chunk" ? [[chunk.fileName, chunk.code] as const] : []));
  return { chunks, externals };
}

function isPerProcess(name: string): boolean {
  if (neverLoaded.test(name) || name.startsWith("server/platform/")) return false;
  return perProcess.test(name) || (name.startsWith("server/") && lazyImport.test(readFileSync(pathOf(name), "utf8")));
}

function pathOf(name: string): string {
  return join(packagesDirectory, name.replace("/", `/${tree}/`) + extension);
}

function nameOf(path: string): string {
  return relative(packagesDirectory, path).split(sep).toSpliced(1, 1).join("/").replace(/\.js$/, "");
}
