/** Names, flags and mounted files of members that run with `--join`. */

import type { Disk } from "@etcd-ts/server/internal";
import type { SimOptions } from "./options.js";
import { bytesOf } from "./text.js";

const domain = "sim";
const [tokenPath, sizePath] = ["/config/token", "/config/size"];

export function founderNames({ join, members }: SimOptions): readonly string[] {
  return Array.from({ length: members }, (_, i) => (join === "domain" ? `etcd-${i}` : `m${i + 1}`));
}

/** How many of the first members found the cluster. */
export function founderCount({ join, members }: SimOptions): number {
  return join === "one-url" ? 1 : members;
}

export function hostOf({ join }: SimOptions, name: string): string {
  return join === "domain" ? `${name}.${domain}:2380` : `${name}:2380`;
}

export function joinFlags(options: SimOptions): Readonly<Record<string, string>> {
  const urls = founderNames(options)
    .slice(0, founderCount(options))
    .map((name) => `http://${hostOf(options, name)}`);
  return {
    join: options.join === "domain" ? domain : urls.join(","),
    "cluster-size-file": sizePath,
    "join-token-file": tokenPath,
    "join-stable-time": "600ms",
    "join-dead-time": "2s",
  };
}

/** These files are not on the member's volume, so they survive whatever happens to it. */
export function mountJoinFiles(disk: Disk, clusterSize: () => number): void {
  const readFile = disk.readFile.bind(disk);
  disk.readFile = async (path) => {
    const stored = await readFile(path);
    if (path === tokenPath) return bytesOf("the simulator's token");
    return path === sizePath ? bytesOf(`${clusterSize()}\n`) : stored;
  };
}
