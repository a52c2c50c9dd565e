/** Asks the other members for the hash of their data. Source: etcd server/etcdserver/corrupt.go HashByRev. */

import { decodeUtf8, encodeUtf8 } from "@etcd-ts/api";
import { shownUrl } from "@etcd-ts/cli";
import type { MemberConfig } from "../config/member-config.js";
import type { Env, Network } from "../env.js";
import type { CorruptionMonitorOptions, DamagedPeer, PeerHash } from "../maintenance/corruption-monitor.js";
import type { Member } from "../member/member.js";
import type { Standing } from "../quarantine/data-state.js";
import { standingHeaders, standingIn } from "./data-standing.js";
import { hexId } from "./identity.js";
import { compareDigests } from "./peer-digests.js";
import { restoreHeaders } from "./restore-id.js";

/** See `PeerNetwork`. */
interface HashingPeers {
  restoreId(): string | undefined;
  noteSilent(id: bigint): void;
}

export interface PeerHashPorts {
  readonly network: Network;
  readonly clusterId: bigint;
  /** Milliseconds for each URL. */
  readonly timeoutMs: number;
  /** This member's. */
  standing(): Standing;
  readonly peers?: HashingPeers | undefined;
  /** Called with the reason why a member's response is missing. */
  failed(id: bigint, reason: string): void;
}

/** What a member's corruption checks need, as configured. */
export function corruptionOptions(
  env: Pick<Env, "network" | "logger">,
  member: Member,
  config: Pick<MemberConfig, "corruptCheckMs" | "compactHashCheckMs" | "featureGates">,
  peers?: HashingPeers,
): CorruptionMonitorOptions {
  const ports: PeerHashPorts = {
    network: env.network,
    clusterId: member.clusterId,
    timeoutMs: member.requestTimeoutMs,
    standing: () => member.quarantine.data.standing,
    peers,
    failed: (id, error) => {
      env.logger.log("warn", "failed hash kv request", { "remote-peer-id": id.toString(16), error });
    },
  };
  return {
    member,
    peerHashes: (revision, ids) => {
      const asked = member.membership.members().filter(({ id }) => ids.includes(id));
      return askPeerHashes(ports, asked, revision);
    },
    compareDigests: (revision, ids) => compareDigests(env.network, member, revision, ids),
    allEveryMs: config.corruptCheckMs,
    compactionsEveryMs: config.featureGates.CompactHashCheck ? config.compactHashCheckMs : 0,
  };
}

/** A starting member waits for the hashes, so one peer whose name or host is silent must not keep it from the quorum. */
const connectTimeoutMs = 1000;
const responseBytesMax = 64 * 1024;

/** The responses of those members that could be asked for their hash at `revision`. */
export async function askPeerHashes(
  ports: PeerHashPorts,
  peers: readonly { readonly id: bigint; readonly peerUrls: readonly string[] }[],
  revision: number,
): Promise<readonly (PeerHash | DamagedPeer)[]> {
  const results = await Promise.all(peers.map(({ id, peerUrls }) => askOne(ports, id, peerUrls, revision)));
  return results.filter((result) => result !== undefined);
}

async function askOne(
  { network, clusterId, timeoutMs, standing, peers, failed }: PeerHashPorts,
  id: bigint,
  urls: readonly string[],
  revision: number,
): Promise<PeerHash | DamagedPeer | undefined> {
  for (const url of urls) {
    try {
      const { status, headers, body } = await network.post({
        url: `${url}/members/hashkv`,
        method: "GET",
        headers: {
          "content-type": "application/json",
          "x-etcd-cluster-id": hexId(clusterId),
          "x-raft-to": hexId(id),
          ...standingHeaders(standing()),
          ...restoreHeaders(peers?.restoreId()),
        },
        body: encodeUtf8(revision === 0 ? "{}" : `{"revision":${revision}}`),
        timeoutMs,
        connectTimeoutMs,
        responseBytesMax: responseBytesMax,
      });
      const text = decodeUtf8(body, 0, body.length) ?? "";
      const result = status === 200 ? parse(id, text) : undefined;
      const theirs = standingIn(headers);
      if (result !== undefined) return { ...result, standing: theirs };
      if (theirs?.state === "damaged") return { id, standing: theirs };
      failed(id, `${shownUrl(url)}: ${status} ${text.trim()}`);
    } catch (error) {
      peers?.noteSilent(id);
      failed(id, `${shownUrl(url)}: ${error instanceof Error ? error.message : String(error)}`);
    }
  }
  return undefined;
}

/** Fields that are 0 are left out. */
function parse(id: bigint, text: string): PeerHash | undefined {
  try {
    const result = JSON.parse(text) as {
      readonly header?: { readonly revision?: unknown };
      readonly hash?: unknown;
      readonly compact_revision?: unknown;
    };
    const [revision, hash, compactRevision] = [
      result.header?.revision ?? 0,
      result.hash ?? 0,
      result.compact_revision ?? 0,
    ];
    if (typeof revision !== "number" || typeof hash !== "number" || typeof compactRevision !== "number")
      return undefined;
    return { id, revision, hash, compactRevision };
  } catch {
    return undefined;
  }
}
