/**
 * Compares the digests that the databases of two members store for their keys, which reads no values. Equal digests mean
 * equal rows, as far as CRC-32C can tell. Different ones prove nothing, since releases may keep different dead rows;
 * etcd's hash decides then.
 */

import { decodeUtf8, emptyBytes } from "@etcd-ts/api";
import { writeUint64 } from "@etcd-ts/store/rows";
import { type Database, tableNames } from "../database.js";
import type { Network, ServedRequest } from "../env.js";
import type { DigestComparison } from "../maintenance/corruption-monitor.js";
import type { Ballot } from "../maintenance/hash-vote.js";
import type { Member } from "../member/member.js";
import { isDamage } from "../storage/checksums/damage.js";
import { reasonToAbstain, standingHeaders, standingIn } from "./data-standing.js";
import { hexId } from "./identity.js";

export const digestPath = "/members/digest";

interface DigestedDatabase extends Pick<Database, "scan"> {
  digest?(table: number, lo: Uint8Array, hi: Uint8Array | undefined): object | undefined;
}

export type DigestedMember = Pick<Member, "backend" | "clusterId" | "membership" | "mvcc" | "quarantine"> & {
  readonly database: DigestedDatabase;
};

/** `busy`: the member is behind, compacting or damaged. `none`: its database stores no digests. */
type Stored = { readonly compactRevision: number; readonly digest: string } | "busy" | "none";

const keyTable = tableNames.indexOf("key");
const statusOf = { busy: 503, none: 404 } as const;
const plain = { "content-type": "text/plain; charset=utf-8" };
const connectTimeoutMs = 1000;
const timeoutMs = 7000;

export function serveDigest(member: DigestedMember, request: ServedRequest): void {
  if (request.headers["x-etcd-cluster-id"] !== hexId(member.clusterId)) {
    return request.respond(412, plain, "cluster ID mismatch\n");
  }
  const revision = /\?revision=(\d{1,15})$/.exec(request.target)?.[1];
  if (revision === undefined) return request.respond(400, plain, "no revision\n");
  const { quarantine } = member;
  storedDigest(member, Number(revision)).then(
    (stored) => {
      const headers = { ...plain, ...standingHeaders(quarantine.data.standing) };
      const reason = reasonToAbstain(quarantine, request.headers);
      if (reason !== undefined) request.respond(statusOf.busy, headers, `${reason}\n`);
      else if (typeof stored === "string") request.respond(statusOf[stored], headers, `${stored}\n`);
      else request.respond(200, headers, `${stored.compactRevision} ${stored.digest}\n`);
    },
    () => request.respond(statusOf.busy, plain, "the database cannot be read\n"),
  );
}

/** Compares this member's rows up to `revision` with those of the members `ids`. */
export async function compareDigests(
  network: Network,
  member: DigestedMember,
  revision: number,
  ids: readonly bigint[],
): Promise<DigestComparison> {
  const own = await storedDigest(member, revision);
  if (typeof own === "string") return { ballots: new Map(), needsHashes: own === "none" };
  const ask = async (id: bigint): Promise<Ballot | "other" | "unknown"> => {
    for (const url of member.membership.member(id)?.peerUrls ?? []) {
      const response = await network
        .post({
          url: `${url}${digestPath}?revision=${revision}`,
          method: "GET",
          headers: {
            "x-etcd-cluster-id": hexId(member.clusterId),
            "x-raft-to": hexId(id),
            ...standingHeaders(member.quarantine.data.standing),
          },
          timeoutMs,
          connectTimeoutMs,
          responseBytesMax: 4096,
        })
        .catch(() => undefined);
      // Status 412 means that another member has this URL.
      if (response === undefined || response.status === 412) continue;
      const standing = standingIn(response.headers);
      if (standing?.state === "damaged") return { opinion: "damaged", standing };
      if (response.status !== 200) return response.status === statusOf.none ? "other" : "unknown";
      const [compactRevision, digest] = (decodeUtf8(response.body, 0, response.body.length) ?? "").trim().split(" ");
      if (Number(compactRevision) !== own.compactRevision) return "unknown";
      return digest === own.digest ? { opinion: 0, standing } : "other";
    }
    return "unknown";
  };
  const results = await Promise.all(ids.map(ask));
  const ballots = ids.flatMap((id, i) => (typeof results[i] === "object" ? [[id, results[i]] as const] : []));
  return { ballots: new Map(ballots), needsHashes: results.includes("other") };
}

async function storedDigest(member: DigestedMember, revision: number): Promise<Stored> {
  const { mvcc, quarantine } = member;
  if (member.database.digest === undefined) return "none";
  const compactRevision = mvcc.compactRevision();
  const { replacements } = quarantine.data;
  const isStable = (): boolean =>
    quarantine.may("vote") &&
    quarantine.data.replacements === replacements &&
    !mvcc.compactionPending &&
    mvcc.compactRevision() === compactRevision;
  if (revision > mvcc.currentRevision() || revision < compactRevision || !isStable()) return "busy";
  // The keys of rows begin with their revision.
  const end = new Uint8Array(8);
  writeUint64(end, 0, revision + 1);
  try {
    await member.backend.flush();
    if (!isStable()) return "busy";
    const digest = member.database.digest(keyTable, emptyBytes, end);
    return digest === undefined ? "none" : { compactRevision, digest: Object.values(digest).join(",") };
  } catch (error) {
    if (isDamage(error)) return "busy";
    throw error;
  }
}
