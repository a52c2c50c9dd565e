/** Which methods a package's type declarations promise, and which of them a test has called. */

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { repository } from "../repository.js";

/** `Lease.grant`: public methods of all exported classes, static ones too. */
function declaredMethods(declarations: string): string[] {
  const methods = new Set<string>();
  for (const file of readdirSync(declarations).filter((name) => name.endsWith(".d.ts"))) {
    let current = "";
    for (const line of readFileSync(join(declarations, file), "utf8").split("\n")) {
      current = /^export declare (?:abstract )?class (\w+)/.exec(line)?.[1] ?? current;
      const method = /^ {4}(?:static )?(\w+)(?:<.*?>)?\(/.exec(line)?.[1];
      if (method !== undefined && method !== "constructor") methods.add(`${current}.${method}`);
    }
  }
  return [...methods];
}

/**
 * Notes the calls of the methods that the npm package `etcd3` declares for these classes. `library` is it, or what
 * takes its place. Returns those that have not been called yet, or are not there.
 */
export function uncalledMethods(
  library: Readonly<Record<string, unknown>>,
  classes: readonly string[],
): () => string[] {
  const uncalled = new Set(
    declaredMethods(join(repository, "node_modules/etcd3/lib")).filter((name) =>
      classes.includes(name.split(".")[0] ?? ""),
    ),
  );
  for (const name of uncalled) {
    const [className = "", method = ""] = name.split(".");
    const owner = library[className] as { prototype: Record<string, unknown> } & Record<string, unknown>;
    const target = method in owner.prototype ? owner.prototype : owner;
    const original = target[method];
    if (typeof original !== "function") continue;
    target[method] = function (this: unknown, ...args: unknown[]): unknown {
      uncalled.delete(name);
      return original.apply(this, args);
    };
  }
  return () => [...uncalled];
}
