/** The `package.json` files of the repository's packages. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { repository } from "../repository.js";

export interface Manifest {
  readonly private?: boolean;
  readonly exports?: Readonly<Record<string, { readonly types?: string; readonly default?: string }>>;
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly devDependencies?: Readonly<Record<string, string>>;
  readonly files?: readonly string[];
}

const scope = "@etcd-ts/";

/** Of `packages/NAME`. */
export function manifestOf(name: string): Manifest {
  return JSON.parse(readFileSync(join(repository, "packages", name, "package.json"), "utf8")) as Manifest;
}

/** The names of our packages that a package depends on, directly or not. */
export function partsOf(name: string): readonly string[] {
  const direct = Object.keys(manifestOf(name).dependencies ?? {})
    .filter((dependency) => dependency.startsWith(scope))
    .map((dependency) => dependency.slice(scope.length));
  return [...new Set([...direct, ...direct.flatMap(partsOf)])].sort();
}

/** What a package and its parts need from the registry. */
export function librariesOf(name: string): Readonly<Record<string, string>> {
  const all = [name, ...partsOf(name)].flatMap((each) => Object.entries(manifestOf(each).dependencies ?? {}));
  return Object.fromEntries(all.filter(([dependency]) => !dependency.startsWith(scope)));
}
