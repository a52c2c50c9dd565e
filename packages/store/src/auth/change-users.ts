/** What entries do to users. Source: etcd server/auth/store.go. */

import { bytesFromLatin1, decodeBase64, emptyBytes, encodeUtf8, latin1FromBytes, type Reason } from "@etcd-ts/api";
import type {
  AuthUserAddRequest,
  AuthUserChangePasswordRequest,
  AuthUserDeleteRequest,
  AuthUserGrantRoleRequest,
  AuthUserRevokeRoleRequest,
} from "@etcd-ts/api/etcdserverpb";
import { lowerBound } from "../lower-bound.js";
import type { AuthRows } from "./auth-rows.js";

/** The name of the user and of the role that may do everything. */
export const root = "root";

/**
 * What an accepted request has changed; every change raises the auth revision. `loggedOut` names the user whose tokens
 * it invalidates.
 */
export type Change = "nothing" | "something" | { readonly loggedOut: string };

export function addUser(rows: AuthRows, request: AuthUserAddRequest): Reason | Change {
  if (request.name === "") return "userEmpty";
  if (rows.user(request.name) !== undefined) return "userAlreadyExist";
  const options = request.options ?? { noPassword: false };
  const password = options.noPassword ? emptyBytes : hashOf(request);
  if (password === undefined) return "noPasswordUser";
  rows.putUser({ name: encodeUtf8(request.name), password, options });
  return "something";
}

export function deleteUser(rows: AuthRows, { name }: AuthUserDeleteRequest): Reason | Change {
  if (rows.isEnabled && name === root) return "invalidAuthMgmt";
  if (rows.user(name) === undefined) return "userNotFound";
  rows.deleteUser(name);
  return { loggedOut: name };
}

export function changePassword(rows: AuthRows, request: AuthUserChangePasswordRequest): Reason | Change {
  const user = rows.user(request.name);
  if (user === undefined) return "userNotFound";
  const password = user.options?.noPassword ? emptyBytes : hashOf(request);
  if (password === undefined) return "noPasswordUser";
  rows.putUser({ ...user, password });
  return { loggedOut: request.name };
}

export function grantRole(rows: AuthRows, request: AuthUserGrantRoleRequest): Reason | Change {
  const user = rows.user(request.user);
  if (user === undefined) return "userNotFound";
  if (request.role !== root && rows.role(request.role) === undefined) return "roleNotFound";
  if (user.roles.includes(request.role)) return "nothing";
  const at = lowerBound(user.roles.map(inByteOrder), inByteOrder(request.role));
  rows.putUser({ ...user, roles: user.roles.toSpliced(at, 0, request.role) });
  return "something";
}

export function revokeRole(rows: AuthRows, request: AuthUserRevokeRoleRequest): Reason | Change {
  if (rows.isEnabled && request.name === root && request.role === root) return "invalidAuthMgmt";
  const user = rows.user(request.name);
  if (user === undefined) return "userNotFound";
  if (!user.roles.includes(request.role)) return "roleNotGranted";
  rows.putUser({ ...user, roles: user.roles.filter((role) => role !== request.role) });
  return "something";
}

/** Base64 as Go's standard encoding takes it, line breaks left out. */
const base64 = /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/;

/**
 * The bcrypt hash that the proposer made. Undefined when it is not base64, which a client can cause. Members before 3.5
 * proposed plain passwords, whose salted hashes would differ between members, so such a user has no password until it
 * is set again.
 */
function hashOf(request: { readonly hashedPassword: string }): Uint8Array | undefined {
  const digits = request.hashedPassword.replace(/[\r\n]/g, "");
  return base64.test(digits) ? decodeBase64(bytesFromLatin1(digits), 0, digits.length) : undefined;
}

/** A string that sorts in the byte order of the UTF-8 encoding of `name`. */
function inByteOrder(name: string): string {
  return latin1FromBytes(encodeUtf8(name));
}
