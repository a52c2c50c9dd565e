/** All users and roles, as somebody with the root role may read them. */

import type { Api, WithHeader } from "../gateway/api.js";
import { messageOf } from "../gateway/gateway.js";
import { WriteError } from "../gateway/write-error.js";
import {
  type AuthStatus,
  allRights,
  type Permission,
  permissionsOf,
  type Rights,
  readAuthStatus,
  rightsFrom,
  rolesOf,
} from "./rights.js";

export interface Role {
  readonly name: string;
  readonly permissions: readonly Permission[];
}

export interface User {
  readonly name: string;
  readonly roles: readonly string[];
  /** What all of the roles together permit. */
  readonly rights: Rights;
}

export interface Directory extends AuthStatus {
  readonly users: readonly User[];
  readonly roles: readonly Role[];
  /** Users and roles that there are besides those above. */
  readonly moreUsers: number;
  readonly moreRoles: number;
}

/** Each is asked for by itself. */
const shownMax = 200;

/** Sorted. */
export async function userNames(api: Api, signal?: AbortSignal): Promise<readonly string[]> {
  const list = await api.call<WithHeader & { readonly users?: readonly string[] }>("auth/user/list", {}, signal);
  return (list.users ?? []).toSorted();
}

/** Returns `before` if nothing has changed since it was read. */
export async function readDirectory(api: Api, before: Directory | undefined, signal: AbortSignal): Promise<Directory> {
  const status = await readAuthStatus(api, signal);
  const isSame = status.revision !== undefined && status.revision === before?.revision;
  if (isSame && status.isEnabled === before.isEnabled) return before;
  const [allUsers, roleList] = await Promise.all([
    userNames(api, signal),
    api.call<WithHeader & { readonly roles?: readonly string[] }>("auth/role/list", {}, signal),
  ]);
  const roleNames = [...(roleList.roles ?? [])].sort();
  const roles = await Promise.all(
    roleNames.slice(0, shownMax).map(async (name) => ({ name, permissions: await permissionsOf(api, name) })),
  );
  const byName = new Map(roles.map(({ name, permissions }) => [name, permissions]));
  const permissionsIn = async (name: string): Promise<readonly Permission[]> =>
    byName.get(name) ?? (roleNames.includes(name) ? await permissionsOf(api, name) : []);
  const users = await Promise.all(
    allUsers.slice(0, shownMax).map(async (name) => {
      const names = await rolesOf(api, name);
      const permissions = (await Promise.all(names.map(permissionsIn))).flat();
      return { name, roles: names, rights: names.includes("root") ? allRights : rightsFrom(permissions) };
    }),
  );
  return {
    ...status,
    users,
    roles,
    moreUsers: allUsers.length - users.length,
    moreRoles: roleNames.length - roles.length,
  };
}

/** Granting a role that a user has changes nothing, so this can be repeated. */
export async function grantRootRole(api: Api, users: readonly string[]): Promise<void> {
  const { roles = [] } = await api.call<WithHeader & { readonly roles?: readonly string[] }>("auth/role/list");
  if (!roles.includes("root")) await api.write("auth/role/add", { name: "root" });
  for (const user of new Set(users)) await api.write("auth/user/grant", { user, role: "root" });
}

/**
 * Returns false, and changes nothing, for a user that was added with `--no-password`. etcd accepts a new password for such
 * a user and ignores it, and no call tells the two kinds apart. But it decodes a hash only for a user with a password, so
 * only for such a user is a malformed hash refused. Source: etcd server/auth/store.go, UserChangePassword.
 */
export async function changePassword(api: Api, name: string, password: string): Promise<boolean> {
  try {
    await api.write("auth/user/changepw", { name, hashedPassword: "!" });
    return false;
  } catch (error) {
    if (!/password was given for no password user/.test(messageOf(error))) throw new WriteError(error, "notDone");
  }
  await api.write("auth/user/changepw", { name, password });
  return true;
}
