/** Three members, the first of which has a damaged row that it has not read yet. Clients may be served over TLS. */

import { createHash } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EtcdClient } from "@etcd-ts/client";
import { Authority } from "../certificates/authority.js";
import { commands, type Kind } from "../cluster/cluster.js";
import { type CertificateFiles, Member } from "../member.js";
import { freePort } from "../ports.js";
import { flipBitIn } from "./damage.js";

export interface DamagedCluster {
  readonly members: readonly [Member, Member, Member];
  readonly urls: readonly [string, string, string];
  /** Path of the authority's certificate; undefined without TLS. */
  readonly caFile: string | undefined;
  close(): Promise<void>;
}

export const damagedKey = "victim";
/** It cannot be compressed, so it is found in the file. */
export const damagedValue: string = createHash("sha512").update(damagedKey).digest("base64");

/** Peers of Go etcd send no copy, so among them the first member stays quarantined. */
export async function startDamagedCluster(options: {
  readonly peers: Kind;
  readonly isSecure: boolean;
  /** In place of one from the tests' authority, whose curve browsers do not support. */
  readonly selfSigned?: CertificateFiles;
  readonly flags?: readonly string[];
}): Promise<DamagedCluster> {
  const directory = mkdtempSync(join(tmpdir(), "etcd-damaged-"));
  const authority = options.isSecure ? new Authority(directory, "authority") : undefined;
  const tls = authority && { tls: options.selfSigned ?? authority.sign("member") };
  const peerPorts = [await freePort(), await freePort(), await freePort()];
  const flags = ["--initial-cluster", peerPorts.map((port, i) => `m${i}=http://127.0.0.1:${port}`).join()];
  flags.push(...(options.flags ?? []));
  const members = (await Promise.all(
    peerPorts.map((peerPort, i) =>
      Member.start({ name: `m${i}`, command: commands[i === 0 ? "ours" : options.peers], peerPort, flags, ...tls }),
    ),
  )) as [Member, Member, Member];
  const urls = members.map(({ endpoint }) => `${tls ? "https" : "http"}://${endpoint}`) as [string, string, string];
  const caFile = options.selfSigned?.certificate ?? authority?.certificate;
  const client = new EtcdClient({ endpoints: [urls[0]], tls: tls && { caFile }, timeoutMs: 60_000 });
  await client.kv.put(damagedKey, damagedValue);
  // This waits until the row is in the file, from where a restarted member reads it.
  await client.maintenance.hash();
  client.close();
  await members[0].stop();
  await members[0].boot();
  flipBitIn(members[0].dataDirectory, Buffer.from(damagedValue));
  const close = async (): Promise<void> => {
    for (const member of members) await member.stop({ force: true });
    await Promise.all(members.map((member) => member.close()));
    rmSync(directory, { recursive: true, force: true });
  };
  return { members, urls, caFile, close };
}
