/** The places that hold the version of etcd-ts. */

import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { kubeadmTag, kubeadmTags } from "../../harness/packaging/image-names.js";

interface Manifest {
  version?: string;
  readonly dependencies?: Record<string, string>;
  /** Only in the lock file, by directory. */
  readonly packages?: Readonly<Record<string, Manifest>>;
}

const number = "(?:0|[1-9]\\d*)";
const identifier = `(?:${number}|\\d*[a-zA-Z][\\da-zA-Z]*)`;
/** Semantic versioning without build metadata, which an image tag cannot hold. */
const versionPattern = `${number}\\.${number}\\.${number}(?:-${identifier}(?:\\.${identifier})*)?`;

/** By file, the text that stands before the version. */
const sources: Readonly<Record<string, string>> = {
  "deploy/helm/Chart.yaml": '^version: |^appVersion: "',
  "packages/api/src/build.ts": 'version: "',
  "packages/grpc/src/sockets/channel.ts": "grpc-etcd-ts/",
};

export function isVersion(text: string): boolean {
  return new RegExp(`^${versionPattern}$`).test(text);
}

/** Pre-releases of one version are in no order, so that `1.2.4-alpha.1` may follow `1.2.4-dev`. */
export function isOlder(version: string, other: string): boolean {
  const rank = (text: string): string => (text.includes("-") ? text.replace(/-.*/, ".0") : `${text}.1`);
  return rank(version).localeCompare(rank(other), "en", { numeric: true }) < 0;
}

export function versionOf(checkout: string): string {
  return (JSON.parse(readFileSync(join(checkout, "package.json"), "utf8")) as { readonly version: string }).version;
}

/** The new text of each file that has to change for the checkout to have this version, by its relative path. */
export function changesForVersion(checkout: string, version: string): ReadonlyMap<string, string> {
  const changes = new Map<string, string>();
  const edit = (path: string, change: (text: string) => string): void => {
    const text = changes.get(path) ?? readFileSync(join(checkout, path), "utf8");
    const changed = change(text);
    if (changed !== text) changes.set(path, changed);
  };
  const after = (prefix: string): RegExp => new RegExp(`(?<=${prefix})${versionPattern}`, "gm");
  const manifests = readdirSync(join(checkout, "packages")).map((name) => `packages/${name}/package.json`);
  for (const path of ["package.json", "package-lock.json", ...manifests]) {
    if (!existsSync(join(checkout, path))) continue;
    edit(path, (text) => `${JSON.stringify(withVersion(JSON.parse(text) as Manifest, version), undefined, 2)}\n`);
  }
  for (const [path, prefix] of Object.entries(sources)) {
    edit(path, (text) => {
      if (!after(prefix).test(text)) throw new Error(`${path} no longer holds a version`);
      return text.replace(after(prefix), version);
    });
  }
  for (const directory of ["deploy", "docs"]) {
    for (const file of readdirSync(join(checkout, directory), { recursive: true, encoding: "utf8" })) {
      if (!/(\.md|\.yaml|Dockerfile)$/.test(file)) continue;
      edit(join(directory, file), (text) => text.replace(after("etcd-ts:"), version));
      edit(join(directory, file), (text) => text.replace(kubeadmTags, kubeadmTag(version)));
    }
  }
  return changes;
}

/** Moves the unreleased changes under the version's own heading. A pre-release leaves them for the final version. */
export function changelogForRelease(changelog: string, version: string, date: Date): string {
  const heading = /^## Unreleased\n(?=\n*[^\n#]|\n*###)/m;
  if (!heading.test(changelog)) throw new Error('CHANGELOG.md lists no changes under "## Unreleased"');
  if (version.includes("-")) return changelog;
  return changelog.replace(heading, `$&\n## ${version} (${date.toISOString().slice(0, 10)})\n`);
}

function withVersion(manifest: Manifest, version: string): Manifest {
  const { dependencies = {}, packages = {} } = manifest;
  manifest.version = version;
  for (const name of Object.keys(dependencies)) if (name.startsWith("@etcd-ts/")) dependencies[name] = version;
  for (const [path, each] of Object.entries(packages)) if (/^(packages\/\w+)?$/.test(path)) withVersion(each, version);
  return manifest;
}
