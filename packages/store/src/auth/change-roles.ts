/** What entries do to roles. Source: etcd server/auth/{store,range_perm_cache}.go. */

import { compareBytes, encodeUtf8, equalBytes, type Reason } from "@etcd-ts/api";
import type { Permission } from "@etcd-ts/api/authpb";
import type {
  AuthRoleAddRequest,
  AuthRoleDeleteRequest,
  AuthRoleGrantPermissionRequest,
  AuthRoleRevokePermissionRequest,
} from "@etcd-ts/api/etcdserverpb";
import type { AuthRows } from "./auth-rows.js";
import { type Change, root } from "./change-users.js";

export function addRole(rows: AuthRows, { name }: AuthRoleAddRequest): Reason | Change {
  if (name === "") return "roleEmpty";
  if (rows.role(name) !== undefined) return "roleAlreadyExist";
  rows.putRole({ name: encodeUtf8(name) });
  return "something";
}

/** Deletes the role, and revokes it from all users. */
export function deleteRole(rows: AuthRows, { role }: AuthRoleDeleteRequest): Reason | Change {
  if (rows.isEnabled && role === root) return "invalidAuthMgmt";
  if (rows.role(role) === undefined) return "roleNotFound";
  rows.deleteRole(role);
  for (const user of rows.users()) {
    if (!user.roles.includes(role)) continue;
    rows.putUser({ ...user, roles: user.roles.filter((held) => held !== role) });
  }
  return "something";
}

export function grantPermission(rows: AuthRows, request: AuthRoleGrantPermissionRequest): Reason | Change {
  const { perm } = request;
  if (perm === undefined) return "permissionNotGiven";
  if (!isValidRange(perm)) return "invalidAuthMgmt";
  const role = rows.role(request.name);
  if (role === undefined) return "roleNotFound";
  rows.putRole({ ...role, keyPermission: withPermission(role.keyPermission, perm) });
  return "something";
}

export function revokePermission(rows: AuthRows, request: AuthRoleRevokePermissionRequest): Reason | Change {
  const role = rows.role(request.role);
  if (role === undefined) return "roleNotFound";
  const keyPermission = role.keyPermission.filter((perm) => !isSameRange(perm, request));
  if (keyPermission.length === role.keyPermission.length) return "permissionNotGranted";
  rows.putRole({ ...role, keyPermission });
  return "something";
}

type Range = Pick<Permission, "key" | "rangeEnd">;

function isSameRange(left: Range, right: Range): boolean {
  return equalBytes(left.key, right.key) && equalBytes(left.rangeEnd, right.rangeEnd);
}

/** A valid range is a single key or a non-empty interval, whose end may be "\0" for no upper bound. */
function isValidRange({ key, rangeEnd }: Range): boolean {
  if (key.length === 0) return false;
  return rangeEnd.length === 0 || isOpenEnd(rangeEnd) || compareBytes(key, rangeEnd) < 0;
}

function isOpenEnd(rangeEnd: Uint8Array): boolean {
  return rangeEnd.length === 1 && rangeEnd[0] === 0;
}

/**
 * Permissions are sorted by key. As in etcd, only the first one with the same key is compared, so a range that is
 * granted again may be stored twice. The stored bytes must be the same on all members.
 */
function withPermission(permissions: readonly Permission[], granted: Permission): Permission[] {
  const at = permissions.findIndex(({ key }) => compareBytes(key, granted.key) >= 0);
  const first = permissions[at];
  if (first !== undefined && isSameRange(first, granted)) return permissions.with(at, granted);
  return [...permissions, granted].sort((left, right) => compareBytes(left.key, right.key));
}
