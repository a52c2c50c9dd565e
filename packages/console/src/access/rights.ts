/** What somebody may do, so that the page offers nothing else. The member decides all the same. */

import { allKeys, covers, intersect, type KeyRange, mergeRanges } from "../basics/ranges.js";
import type { Api, WithHeader } from "../gateway/api.js";
import { Code, isCode, messageOf } from "../gateway/gateway.js";

export interface Rights {
  /** Merged. */
  readonly readable: readonly KeyRange[];
  readonly writable: readonly KeyRange[];
  /** May administer the cluster and its users. */
  readonly isRoot: boolean;
}

/** Of everybody, where nobody is asked who they are. */
export const allRights: Rights = { readable: [allKeys], writable: [allKeys], isRoot: true };

export interface Permission {
  readonly type: "READ" | "WRITE" | "READWRITE";
  readonly range: KeyRange;
}

interface WirePermission {
  /** Left out when it is READ. */
  readonly permType?: Permission["type"];
  readonly key?: string;
  readonly range_end?: string;
}

export function readPermission({ permType = "READ", key = "", range_end: end = "" }: WirePermission): Permission {
  const start = atob(key);
  return { type: permType, range: { start: start === "" ? "\0" : start, end: atob(end) } };
}

export interface AuthStatus {
  readonly isEnabled: boolean;
  /** It changes with every user and role. Undefined where only root may read it, as in etcd 3.5. */
  readonly revision: string | undefined;
}

export interface MemberAuthStatus extends AuthStatus {
  /** Whom the member takes a request without a token for, once authentication is enabled. */
  readonly certificateUser?: string;
}

/** The member's own state, which needs no quorum and no log entry. Undefined if it does not tell, as Go etcd does not. */
export function readMemberAuthStatus(api: Api, signal?: AbortSignal): Promise<MemberAuthStatus | undefined> {
  return api.gateway.read("console/access.json", { signal, timeoutMs: 5000 });
}

export async function readAuthStatus(api: Api, signal?: AbortSignal): Promise<MemberAuthStatus> {
  const own = await readMemberAuthStatus(api, signal);
  if (own !== undefined) return own;
  try {
    type WireStatus = WithHeader & { readonly enabled?: boolean; readonly authRevision?: string };
    const { enabled, authRevision } = await api.call<WireStatus>("auth/status", {}, signal);
    return { isEnabled: enabled === true, revision: authRevision };
  } catch (error) {
    if (!isCode(error, Code.permissionDenied) && messageOf(error) !== "user name is empty") throw error;
    return { isEnabled: true, revision: undefined };
  }
}

/** A grant replaces the role's permission for the same range. Returns the right that the role would lose by that. */
export function rightLostBy(grant: Permission, held: readonly Permission[]): "READ" | "WRITE" | undefined {
  if (grant.type === "READWRITE") return undefined;
  const { start, end } = grant.range;
  const isReplaced = held.some(({ type, range }) => range.start === start && range.end === end && type !== grant.type);
  if (!isReplaced) return undefined;
  return grant.type === "READ" ? "WRITE" : "READ";
}

export async function rolesOf(api: Api, user: string): Promise<readonly string[]> {
  const response = await api.call<WithHeader & { readonly roles?: readonly string[] }>("auth/user/get", { name: user });
  return response.roles ?? [];
}

export async function permissionsOf(api: Api, role: string): Promise<readonly Permission[]> {
  const response = await api.call<WithHeader & { readonly perm?: readonly WirePermission[] }>("auth/role/get", {
    role,
  });
  return (response.perm ?? []).map(readPermission);
}

export async function rightsOf(api: Api, user: string): Promise<Rights> {
  const roles = await rolesOf(api, user);
  if (roles.includes("root")) return allRights;
  const permissions = (await Promise.all(roles.map((role) => permissionsOf(api, role)))).flat();
  return rightsFrom(permissions);
}

export function isUnknownUser(error: unknown): boolean {
  return messageOf(error) === "user name not found";
}

export function rightsFrom(permissions: readonly Permission[]): Rights {
  const rangesBut = (excluded: Permission["type"]): readonly KeyRange[] =>
    mergeRanges(permissions.filter(({ type }) => type !== excluded).map(({ range }) => range));
  return { readable: rangesBut("WRITE"), writable: rangesBut("READ"), isRoot: false };
}

/** Whether all of a range may be written. Reading it is needed, too: nothing is written unseen. */
export function mayWrite({ readable, writable }: Rights, range: KeyRange): boolean {
  return covers(writable, range) && covers(readable, range);
}

/** The parts of a range that may be read. */
export function readableIn({ readable }: Rights, range: KeyRange): readonly KeyRange[] {
  return intersect(readable, range);
}
