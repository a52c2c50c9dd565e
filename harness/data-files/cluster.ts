/** A cluster whose members run in this process, one after the other on different copies of their data directories. */

import { type EmbeddedEtcd, startEtcd } from "@etcd-ts/server";
import { createNodeEnv } from "@etcd-ts/server/internal";
import { freePorts } from "../ports.js";

/** What decides the ids of a cluster and its members. */
export interface Layout {
  readonly token: string;
  readonly peerUrls: readonly string[];
}

/** The members log nothing: a refusal is the error that their start rejects with. */
export const quietEnv = (): ReturnType<typeof createNodeEnv> => ({ ...createNodeEnv(), logger: { log: () => {} } });

export async function newLayout(size: number): Promise<Layout> {
  return { token: "files", peerUrls: (await freePorts(size)).map((port) => `http://127.0.0.1:${port}`) };
}

export function initialCluster({ peerUrls }: Layout): string {
  return peerUrls.map((url, i) => `m${i}=${url}`).join(",");
}

export interface StartOptions {
  readonly flags?: Readonly<Record<string, string | boolean>>;
  /** The member's files were accepted, and it begins to look for the others. */
  readonly onOpened?: () => void;
  readonly onFailure?: (error: Error) => void;
}

/** Starts member `i` on the directory `root/m<i>`. */
export function startMember(
  layout: Layout,
  root: string,
  i: number,
  options: StartOptions = {},
): Promise<EmbeddedEtcd> {
  const flags = {
    name: `m${i}`,
    dataDir: `${root}/m${i}`,
    "listen-peer-urls": layout.peerUrls[i],
    "initial-advertise-peer-urls": layout.peerUrls[i],
    "initial-cluster": initialCluster(layout),
    "initial-cluster-token": layout.token,
    "heartbeat-interval": 20,
    "election-timeout": 200,
    "snapshot-count": 20,
    ...options.flags,
  };
  const { onOpened = () => {}, onFailure = () => {} } = options;
  return startEtcd(flags, { env: quietEnv(), onOpened, onFailure });
}

/** Runs all members for the time of `use`. */
export async function withCluster<Result>(
  layout: Layout,
  root: string,
  use: (first: EmbeddedEtcd) => Promise<Result>,
): Promise<Result> {
  const members = await Promise.all(layout.peerUrls.map((_, i) => startMember(layout, root, i)));
  try {
    const result = await use(members[0] as EmbeddedEtcd);
    // A linearizable read makes each member apply everything.
    for (const member of members) await contentsOf(member);
    return result;
  } finally {
    await stopAll(members);
  }
}

/** The leader goes first, while the others can still take over: it would wait for them otherwise. */
export async function stopAll(members: readonly EmbeddedEtcd[]): Promise<void> {
  await Promise.all(members.filter(({ member }) => member.isLeader).map((member) => member.close()));
  await Promise.all(members.map((member) => member.close()));
}

/** All keys with their values and revisions, by a linearizable read. */
export async function contentsOf({ client }: EmbeddedEtcd): Promise<string> {
  const { header, kvs } = await client.client.kv.get("", { prefix: true });
  const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();
  const keys = kvs.map(({ key, value, modRevision }) => `${text(key)}=${text(value)}@${modRevision}`);
  return `revision ${header.revision}: ${keys.join(" ")}`;
}
