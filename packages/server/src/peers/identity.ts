/**
 * Who the two ends of a peer connection are, as told in HTTP headers, and whether they may talk.
 *
 * Source: etcd server/etcdserver/api/rafthttp/http.go, util.go.
 */

import { minClusterVersion, serverVersion } from "../version.js";
import { restoreHeaders } from "./restore-id.js";

/** This member, as its peers know it. */
export interface LocalIdentity {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  /** Own advertised peer URLs. */
  peerUrls(): readonly string[];
  /** See restore-id.ts. */
  restoreId?(): string | undefined;
  readonly leaderPriority?: number | undefined;
}

export function hexId(id: bigint): string {
  return id.toString(16);
}

/** Undefined for what is not 1 to 16 hexadecimal digits. */
export function parseHexId(text: string | undefined): bigint | undefined {
  return text !== undefined && /^[0-9a-fA-F]{1,16}$/.test(text) ? BigInt(`0x${text}`) : undefined;
}

/** On both sides of a peer stream: this member takes part in safe retries (docs/internals/retries.md). */
export const retriesHeader = "x-etcd-ts-retries";

/** On both sides of a peer stream: this member takes batches of lease renewals. */
export const batchesHeader = "x-etcd-ts-renewal-batches";

/** On a request for the leader: the sender's term. */
export const termHeader = "x-etcd-ts-term";

const priorityHeader = "x-etcd-ts-leader-priority";

/** On both sides of a peer stream: this member's `--leader-priority`, unless it is 0. */
export function priorityHeaders({ leaderPriority = 0 }: LocalIdentity): Record<string, string> {
  return leaderPriority === 0 ? {} : { [priorityHeader]: String(leaderPriority) };
}

export function priorityIn(headers: Readonly<Record<string, string>>): number {
  const text = headers[priorityHeader] ?? "";
  return /^\d{1,9}$/.test(text) ? Number(text) : 0;
}

export function requestHeaders(local: LocalIdentity): Record<string, string> {
  return {
    "x-server-from": hexId(local.memberId),
    "x-server-version": serverVersion,
    "x-min-cluster-version": minClusterVersion,
    "x-etcd-cluster-id": hexId(local.clusterId),
    [retriesHeader]: "1",
    [batchesHeader]: "1",
    ...priorityHeaders(local),
    ...restoreHeaders(local.restoreId?.()),
    "x-peerurls": local.peerUrls().join(","),
  };
}

interface MinorVersion {
  readonly major: number;
  readonly minor: number;
}

function parseVersion(text: string): MinorVersion | undefined {
  const match = /^(\d+)\.(\d+)\.\d+/.exec(text);
  return match === null ? undefined : { major: Number(match[1]), minor: Number(match[2]) };
}

function isBelow(a: MinorVersion, b: MinorVersion): boolean {
  return a.major < b.major || (a.major === b.major && a.minor < b.minor);
}

export const releaseTooOld =
  "etcd-ts 1.3 or earlier cannot share a cluster with 2.0: upgrade every member to 1.5 first, or stop all members and upgrade them together";

/** Members do not tell each other their release. Those of 1.0 to 1.3 send the first header, later ones both, and Go etcd neither. */
export function isReleaseTooOld(headers: Readonly<Record<string, string>>): boolean {
  return headers[retriesHeader] !== undefined && headers[batchesHeader] === undefined;
}

/** Why a request of a peer is refused with 412; undefined when it is not. */
export function incompatibility(
  headers: Readonly<Record<string, string>>,
  local: LocalIdentity,
): "incompatible version" | "cluster ID mismatch" | typeof releaseTooOld | undefined {
  const remoteVersion = parseVersion(headers["x-server-version"] || "2.0.0");
  const remoteMinimum = parseVersion(headers["x-min-cluster-version"] || "2.0.0");
  const ownVersion = parseVersion(serverVersion);
  const ownMinimum = parseVersion(minClusterVersion);
  if (
    remoteVersion === undefined ||
    remoteMinimum === undefined ||
    ownVersion === undefined ||
    ownMinimum === undefined
  ) {
    return "incompatible version";
  }
  if (isBelow(remoteVersion, ownMinimum) || isBelow(ownVersion, remoteMinimum)) return "incompatible version";
  if (headers["x-etcd-cluster-id"] !== hexId(local.clusterId)) return "cluster ID mismatch";
  return isReleaseTooOld(headers) ? releaseTooOld : undefined;
}
