/** The data directories that the faults are applied to, and those that wrong files are taken from. */

import { cpSync, writeFileSync } from "node:fs";
import type { EmbeddedEtcd } from "@etcd-ts/server";
import { configFromFlags, convertToGo, restoreSnapshot } from "@etcd-ts/server/internal";
import { contentsOf, initialCluster, type Layout, newLayout, quietEnv, withCluster } from "./cluster.js";

/** How the members came by their directories. `go`: in Go etcd's format, and about to be imported. */
export const origins = ["fresh", "restored", "imported", "go"] as const;
export type Origin = (typeof origins)[number];

/** Each root holds the directories m0, m1... of a cluster that was stopped. */
export interface History {
  readonly older: string;
  readonly latest: string;
  /** What a read of all keys must return after a start on `latest`. */
  readonly contents: string;
}

/** Writes, stops, writes on past a snapshot record, defragments, and stops. The values contain `salt`. */
export async function makeHistory(layout: Layout, origin: Origin, root: string, salt: string): Promise<History> {
  const [older, latest] = [`${root}/older`, `${root}/latest`];
  if (origin === "restored") await restore(layout, root, latest, salt);
  await withCluster(layout, latest, (member) => write(member, `early-${salt}`, 3));
  if (origin === "imported") {
    await convert(layout, latest);
    await withCluster(layout, latest, async () => {});
  }
  cpSync(latest, older, { recursive: true });
  const contents = await withCluster(layout, latest, async (member) => {
    await write(member, `late-${salt}`, 20);
    await member.client.client.maintenance.defragment();
    return contentsOf(member);
  });
  if (origin === "go") for (const path of [older, latest]) await convert(layout, path);
  return { older, latest, contents };
}

/** An election may cut a put short; the contents are read afterwards, so it does not matter whether it counted. */
async function write({ client }: EmbeddedEtcd, value: string, count: number): Promise<void> {
  for (let i = 0, failures = 0; i < count;) {
    try {
      await client.client.kv.put(`${value.split("-")[0]}/${i}`, value);
      i++;
    } catch (error) {
      if (++failures > 20) throw error;
    }
  }
}

async function restore(layout: Layout, root: string, target: string, salt: string): Promise<void> {
  const file = `${root}/snapshot.db`;
  await withCluster(await newLayout(1), `${root}/source`, async (member) => {
    await write(member, `restored-${salt}`, 12);
    const pieces: Uint8Array[] = [];
    for await (const { blob } of member.client.client.maintenance.snapshot()) pieces.push(blob.slice());
    writeFileSync(file, Buffer.concat(pieces));
  });
  for (const [i, url] of layout.peerUrls.entries()) {
    await restoreSnapshot(quietEnv(), {
      ...{ file, name: `m${i}`, dataDir: `${target}/m${i}`, walDir: undefined },
      ...{ initialCluster: initialCluster(layout), initialClusterToken: layout.token, advertisedPeerUrls: [url] },
      ...{ skipHashCheck: false, bumpRevision: 0 },
    });
  }
}

async function convert(layout: Layout, root: string): Promise<void> {
  for (const i of layout.peerUrls.keys()) {
    const loaded = configFromFlags({ "data-dir": `${root}/m${i}` });
    if (loaded.kind !== "run") throw new Error("the default flags are not valid");
    await convertToGo(quietEnv(), loaded.config);
  }
}
