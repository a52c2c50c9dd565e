/**
 * The one request of automatic membership and its response, as JSON. Ids are hexadecimal. A request changes nothing by
 * itself: the leader acts only on what it has fetched from the applicant's own address.
 */

import { encodeUtf8 } from "@etcd-ts/api";
import type { Member as ClusterMember } from "@etcd-ts/store";
import { clusterSizeMax } from "../config/join-settings.js";
import { parseHexId } from "../peers/identity.js";
import { parseMembers } from "../peers/member-list.js";

export interface StatusRequest {
  /** The sender asks to be added under this id, and only to this cluster. Release 1.0.0 names no cluster. */
  readonly applicant?:
    | { readonly id: string; readonly url: string; readonly clusterId?: string | undefined }
    | undefined;
  /** See cluster-name.ts. */
  readonly clusterName?: string | undefined;
  /** The response says whether this id has been removed. */
  readonly subjectId?: string | undefined;
  /** A leader sends this URL so that a waiting process finds the cluster, even if no founder is a member any more. */
  readonly leaderUrl?: string | undefined;
  /** A process that holds a member's files sends the URL at which it responds. */
  readonly senderUrl?: string | undefined;
  /** An empty process that is no founder sends the URL at which it responds. */
  readonly newcomerUrl?: string | undefined;
  /** Where the request was sent, so that a process learns which URLs lead to it. */
  readonly recipientUrl?: string | undefined;
}

/** What all founders agree on. The ids are random, so no two foundings give the same cluster id or member ids. */
export interface Founding {
  /** Lists the founders in the form of `--initial-cluster`. */
  readonly initialCluster: string;
  /** The `id` of each founder's `WaitingStatus`. */
  readonly ids: readonly string[];
}

/** A process that belongs to no cluster. */
export interface WaitingStatus {
  readonly kind: "waiting";
  /** It is random, and is never used again once a log has been started with it. */
  readonly id: string;
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clusterSize: number;
  /** It is false when it holds the files of a former member. */
  readonly isEmpty: boolean;
  /** The settings that all founders must share, as text. */
  readonly settings: string;
  /** The founding to which the process has durably agreed. */
  readonly agreed?: Founding | undefined;
  /** The URL at which a member has just responded to the process. */
  readonly memberUrl?: string | undefined;
}

/** What a process knows from a member's files. Earlier releases do not send the optional fields. */
export interface Claim {
  readonly id: string;
  readonly clusterId: string;
  readonly isQuarantined: boolean;
  /** The member table as `/members` gives it. */
  readonly members: string;
  readonly isSubjectRemoved: boolean;
  /** See force-history.ts. */
  readonly forceId?: string | undefined;
  /** It names the last `etcdctl recover` that the member's data come from. Absent without one, and before release 1.5. */
  readonly recoveryId?: string | undefined;
  /** It is random for each process. */
  readonly instance?: string | undefined;
  /** How new the table is. */
  readonly appliedIndex?: number | undefined;
  readonly appliedTerm?: number | undefined;
  readonly hasLeader?: boolean | undefined;
  /** It does not start, because its identity is in doubt. */
  readonly isHeld?: boolean | undefined;
}

/** A process that has a place in a cluster, and is opening its files or checking its identity. */
export interface StartingStatus {
  readonly kind: "starting";
  readonly founding?: Founding | undefined;
  /** It is set once its files are open. */
  readonly claim?: Claim | undefined;
  /** Its instance, when it may be about to force a new cluster. */
  readonly forcing?: string | undefined;
}

export interface MemberStatus extends Claim {
  readonly kind: "member";
  readonly name: string;
  readonly clusterSize: number;
  /** A founder sends it for founders that are late. */
  readonly founding?: Founding | undefined;
}

export type Status = WaitingStatus | StartingStatus | MemberStatus;

/** The result of a request to one URL. `unmanaged`: the response was 404, as from an etcd without `--join`. */
export type Contact = { readonly url: string; readonly clusterName?: string | undefined } & (
  | Status
  | { readonly kind: "unmanaged" }
  | { readonly kind: "silent"; readonly error: string }
);

type Fields = Readonly<Record<string, unknown>>;

/** The fields of a JSON object; none for any other text. */
export function parseFields(text: string): Fields {
  try {
    return fieldsOf(JSON.parse(text));
  } catch {
    return {};
  }
}

export function parseRequest(text: string): StatusRequest {
  const { applicant, subjectId, leaderUrl, senderUrl, newcomerUrl, recipientUrl, clusterName } = parseFields(text);
  const { id, url, clusterId } = fieldsOf(applicant);
  return {
    applicant: isId(id) && typeof url === "string" ? { id, url, clusterId: optionalText(clusterId) } : undefined,
    clusterName: optionalText(clusterName),
    subjectId: isId(subjectId) ? subjectId : undefined,
    leaderUrl: optionalText(leaderUrl),
    senderUrl: optionalText(senderUrl),
    newcomerUrl: optionalText(newcomerUrl),
    recipientUrl: optionalText(recipientUrl),
  };
}

/** Returns undefined for what is not a status. */
export function parseStatus(text: string): (Status & Pick<Contact, "clusterName">) | undefined {
  const fields = parseFields(text);
  const status = statusIn(fields);
  return status && { ...status, clusterName: optionalText(fields["clusterName"]) };
}

function statusIn(fields: Fields): Status | undefined {
  const { kind, id, name, clusterSize } = fields;
  const founding = foundingOf(fields["founding"]);
  if (kind === "starting") {
    return { kind, founding, claim: claimIn(fieldsOf(fields["claim"])), forcing: optionalText(fields["forcing"]) };
  }
  if (!isId(id) || typeof name !== "string" || !isClusterSize(clusterSize)) return undefined;
  const { peerUrls, settings } = fields;
  if (kind === "waiting" && isTextList(peerUrls) && typeof settings === "string") {
    const [isEmpty, agreed] = [fields["isEmpty"] === true, foundingOf(fields["agreed"])];
    const memberUrl = optionalText(fields["memberUrl"]);
    return { kind, id, name, peerUrls, clusterSize, isEmpty, settings, agreed, memberUrl };
  }
  const claim = claimIn(fields);
  return kind === "member" && claim !== undefined ? { ...claim, kind, name, clusterSize, founding } : undefined;
}

function claimIn(fields: Fields): Claim | undefined {
  const { id, clusterId, members, appliedIndex, appliedTerm } = fields;
  if (!isId(id) || !isId(clusterId) || typeof members !== "string") return undefined;
  return {
    ...{ id, clusterId, members },
    isQuarantined: fields["isQuarantined"] === true,
    isSubjectRemoved: fields["isSubjectRemoved"] === true,
    forceId: forceIdOf(fields["forceId"]),
    recoveryId: forceIdOf(fields["recoveryId"]),
    instance: optionalText(fields["instance"]),
    appliedIndex: typeof appliedIndex === "number" ? appliedIndex : undefined,
    appliedTerm: typeof appliedTerm === "number" ? appliedTerm : undefined,
    hasLeader: fields["hasLeader"] === true,
    isHeld: fields["isHeld"] === true,
  };
}

/** What the process has said from a member's files, whether it runs or is starting. */
export function claimAt(contact: Contact): Claim | undefined {
  return contact.kind === "member" ? contact : contact.kind === "starting" ? contact.claim : undefined;
}

export function forceIdOf(value: unknown): string | undefined {
  return typeof value === "string" && /^[0-9a-f]{0,32}$/.test(value) ? value : undefined;
}

/** Every response carries a table, and nearly always the same one. */
let lastTable: { readonly text: string; readonly members: readonly ClusterMember[] } | undefined;

export function tableOf({ members: text }: { readonly members: string }): readonly ClusterMember[] {
  if (lastTable?.text !== text) lastTable = { text, members: parseMembers(encodeUtf8(text)) ?? [] };
  return lastTable.members;
}

export function foundingOf(value: unknown): Founding | undefined {
  const { initialCluster, ids } = fieldsOf(value);
  return typeof initialCluster === "string" && isTextList(ids) ? { initialCluster, ids } : undefined;
}

export function isId(value: unknown): value is string {
  return typeof value === "string" && (parseHexId(value) ?? 0n) !== 0n;
}

/** Parses a text that `isId` has accepted. */
export function idOf(text: string): bigint {
  return BigInt(`0x${text}`);
}

export function isClusterSize(value: unknown): value is number {
  return typeof value === "number" && Number.isInteger(value) && value >= 1 && value <= clusterSizeMax;
}

function fieldsOf(value: unknown): Fields {
  return typeof value === "object" && value !== null ? (value as Fields) : {};
}

function optionalText(value: unknown): string | undefined {
  return typeof value === "string" ? value : undefined;
}

function isTextList(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every((item) => typeof item === "string");
}
