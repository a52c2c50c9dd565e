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
import type { startMember } from "@etcd-ts/server/internal";
import { compileModule } from "../regression/compile.js";
import { packagesDirectory } from "../regression/copy.js";

/** What differs between processes. */
export interface Host {
  /** Exports that are replaced, by module: `node:fs`, or `server/platform/network/ports` for a file of ours. */
  readonly modules: Readonly<Record<string, object>>;
  readonly globals: Readonly<Record<(typeof globalNames)[number], unknown>>;
}

export interface Entries {
  readonly etcd: { readonly startMember: typeof startMember };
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
const perProcess =
  /^(backup|ctl)\/|^server\/embed\/(embed|client-ports|client-side|leaderless-ports|resource-rows|waiting-probes)$/;
const lazyImport = /^import (?!type)[^;]*"@etcd-ts\/backup"|import\("(@etcd-ts\/backup|prom-client)"\)/m;
const harmless = /^node:(buffer|crypto|events|path|stream|stream\/promises|url|util)$/;
const neverLoaded =
  /^(node:|age-encryption$|backup\/s3-store$|ctl\/(diagnostic-transport|fatal-signals|member-http)$|server\/platform\/tracing\/span-exporter$)/;

/** Tests run the sources, and the program runs the build. */
const [tree, extension] = import.meta.url.endsWith(".ts") ? ["src", ".ts"] : ["dist", ".js"];

let loader: Promise<Loader> | undefined;

export function programLoader(): Promise<Loader> {
  loader ??= prepare();
  return loader;
}

async function prepare(): Promise<Loader> {
  const shared = new Map<string, object>();
  const compiled = new Map<string, ReturnType<typeof compileFunction>>();
  // The set grows while it is visited.
  const names = new Set(Object.values(entries));
  for (const name of names) {
    if (isPerProcess(name)) {
      const body = functionBodyOf(name, (imported) => names.add(imported));
      compiled.set(name, compileFunction(body, ["require", "exports", ...globalNames], { filename: pathOf(name) }));
    } else if (harmless.test(name) || !neverLoaded.test(name)) {
      shared.set(name, await import(name.startsWith("server/") ? pathToFileURL(pathOf(name)).href : name));
    }
  }
  return ({ modules, globals }) => {
    const loaded = new Map<string, object>();
    const require = (name: string): object => {
      const known = loaded.get(name) ?? (name in modules ? undefined : shared.get(name));
      if (known !== undefined) return known;
      const exports = { ...shared.get(name), ...modules[name] };
      compiled.get(name)?.(require, exports, ...globalNames.map((each) => globals[each]));
      loaded.set(name, exports);
      return exports;
    };
    return (name) => require(entries[name]) as Entries[typeof name];
  };
}

/**
 * A module as the body of a function. Our modules have only named imports and exports, and no cycles; anything else does
 * not compile or load.
 */
function functionBodyOf(name: string, onImport: (name: string) => void): string {
  const path = pathOf(name);
  const source = readFileSync(path, "utf8");
  const required = (specifier: string): string => {
    const relativeName = specifier.startsWith(".") ? nameOf(join(dirname(path), specifier)) : specifier;
    const imported = relativeName.replace(/^@etcd-ts\/backup$/, entries.backup).replace(/^@etcd-ts\/(?=backup)/, "");
    onImport(imported);
    return `require(${JSON.stringify(imported)})`;
  };
  const exported: string[] = [];
  const body = (extension === ".ts" ? compileModule(source, { path }) : source)
    .replace(/^(import|export) \{([^}]*)\}(?: from "(.*)")?;/gm, (_, kind, list: string, from: string | undefined) => {
      const pairs = list.split(",").map((item) => item.trim().split(" as "));
      const bindings = pairs.flatMap(([inner, outer = inner]) => (inner ? [{ inner, outer }] : []));
      if (kind === "import")
        return `const { ${bindings.map(({ inner, outer }) => `${inner}: ${outer}`)} } = ${required(from ?? "")};`;
      exported.push(
        ...bindings.map(({ inner, outer }) => `${outer}: ${from === undefined ? "" : `${required(from)}.`}${inner}`),
      );
      return "";
    })
    .replace(/^import "(.*)";/gm, (_, from) => `${required(from)};`)
    .replace(/\bimport\("([^"]*)"\)/g, (_, from) => `Promise.resolve(${required(from)})`)
    .replace(/^export ((?:async )?function\*? |class |const )(\w+)/gm, (_, keyword, declared) => {
      exported.push(declared);
      return keyword + declared;
    });
  return `"use strict"; ${body}\nObject.assign(exports, { ${exported} });`;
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
