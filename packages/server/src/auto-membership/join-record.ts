/**
 * `DATA_DIR/JOIN`: what a process has promised on its way into a cluster. A missing or unreadable file is safe, since
 * the process then draws a new id, as if its disk had been wiped.
 */

import { assert } from "@etcd-ts/api";
import type { Disk } from "../env.js";
import type { Member } from "../member/member.js";
import { hexId } from "../peers/identity.js";
import { replaceFile } from "../storage/backend/directory.js";
import { readOptionalFile } from "../storage/optional-file.js";
import { textOf } from "./exchange.js";
import type { Displacement, Verdict } from "./identity.js";
import { type Founding, forceIdOf, foundingOf, isId, parseFields } from "./messages.js";

const fileName = "JOIN";

export interface AgreedRecord {
  readonly kind: "agreed";
  readonly id: string;
  readonly founding: Founding;
}

/** It is set before the member sends its first Raft message. From then on the record holds only together with its log. */
interface Started {
  readonly hasStarted: boolean;
}

interface FoundedRecord extends Started {
  readonly kind: "founded";
  readonly founding: Founding;
}

interface AdmittedRecord extends Started {
  readonly kind: "admitted";
  readonly id: string;
  readonly clusterId: string;
  /** The member table as `/members` gives it. */
  readonly members: string;
  /** The cluster's force id. Release 1.0.0 neither sends nor records one. */
  readonly forceId?: string | undefined;
  /** The files of a former member are still to be moved. */
  readonly mustSetAside: boolean;
}

/** The member was told that it has been removed, which the next start verifies. */
export interface RemovedRecord {
  readonly kind: "removed";
  readonly id: string;
  /** Peer URLs of the members that it knew. */
  readonly contacts: readonly string[];
  /** It is set when a signed response has shown that the id is obsolete, so that nothing is left to verify. */
  readonly finding?: string | undefined;
  /** The force id in that response, if it is not the member's own. The process may then join that forced cluster. */
  readonly forceId?: string | undefined;
}

export type Decision = FoundedRecord | AdmittedRecord;
export type JoinRecord = AgreedRecord | Decision | RemovedRecord | Displacement;

/** What the next start has to know of a verdict. `urls` says where members may be, besides those of the member's table. */
export function recordOf(verdict: Verdict, member: Member, urls: readonly string[]): JoinRecord {
  const { kind, reason } = verdict;
  assert(!verdict.mayRun, "no verdict is recorded against a member that may run");
  if (kind === "duplicate") return { kind, reason, urls: verdict.urls, index: verdict.index };
  if (kind === "superseded") return { kind, reason, url: verdict.url, clusterId: verdict.clusterId };
  assert(["obsolete", "contradicted", "reported"].includes(kind), "a doubt is never recorded as a removal");
  const contacts = [...new Set([...urls, ...member.membership.members().flatMap(({ peerUrls }) => peerUrls)])];
  const evidence = kind === "obsolete" ? { finding: reason, forceId: verdict.forceId } : {};
  return { kind: "removed", id: hexId(member.memberId), contacts, ...evidence };
}

export async function readRecord(disk: Disk, dataDir: string): Promise<JoinRecord | undefined> {
  const bytes = await readOptionalFile(disk, `${dataDir}/${fileName}`);
  if (bytes === undefined) return undefined;
  // A process that was killed may have renamed the file and not synced the directory.
  await disk.syncDirectory(dataDir);
  const fields = parseFields(textOf(bytes));
  const { kind, id, clusterId, members, contacts, reason, urls, index } = fields;
  const [founding, hasStarted] = [foundingOf(fields["founding"]), fields["hasStarted"] !== false];
  if (kind === "founded" && founding !== undefined) return { kind, founding, hasStarted };
  if (kind === "superseded") {
    // Release 1.0.0 recorded the other cluster and its URL only in the reason.
    const [, namedId = "", namedUrl = ""] = /larger cluster (\w+) at (\S+);/.exec(String(reason)) ?? [];
    return {
      kind,
      reason: String(reason),
      url: String(fields["url"] ?? namedUrl),
      clusterId: String(clusterId ?? namedId),
    };
  }
  if (kind === "duplicate" && Array.isArray(urls) && typeof index === "number") {
    return { kind, reason: String(reason), urls: urls.map(String), index };
  }
  if (!isId(id)) return undefined;
  if (kind === "agreed" && founding !== undefined) return { kind, id, founding };
  const finding = typeof fields["finding"] === "string" ? fields["finding"] : undefined;
  const forceId = forceIdOf(fields["forceId"]);
  if (kind === "removed" && Array.isArray(contacts))
    return { kind, id, contacts: contacts.map(String), finding, forceId };
  if (kind !== "admitted" || !isId(clusterId) || typeof members !== "string") return undefined;
  return { kind, id, clusterId, members, forceId, hasStarted, mustSetAside: fields["mustSetAside"] === true };
}

export function writeRecord(disk: Disk, dataDir: string, record: JoinRecord): Promise<void> {
  const escaped = (character: string): string => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return replaceFile(disk, dataDir, fileName, `${JSON.stringify(record).replace(/[^ -~]/g, escaped)}\n`);
}

export async function removeRecord(disk: Disk, dataDir: string): Promise<void> {
  await disk.remove(`${dataDir}/${fileName}`);
  await disk.syncDirectory(dataDir);
}
