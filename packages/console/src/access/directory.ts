/** All users and roles, as somebody with the root role may read them. */

import type { Api, WithHeader } from "../gateway/api.js";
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

/**
 * Makes sure that there is a user `root` with the role of that name, as authentication needs. Without a `password`, root
 * must exist and keeps its own.
 */
export async function ensureRoot(api: Api, password: string | undefined): Promise<void> {
  const users = await userNames(api);
  const { roles = [] } = await api.call<WithHeader & { readonly roles?: readonly string[] }>("auth/role/list");
  const held = users.includes("root") ? await rolesOf(api, "root") : [];
  if (password !== undefined) {
    // No call tells whether a user was added with `--no-password`, and changing such a user's password has no effect.
    if (users.includes("root")) await api.write("auth/user/delete", { name: "root" });
    await api.write("auth/user/add", { name: "root", password });
  }
  if (!roles.includes("root")) await api.write("auth/role/add", { name: "root" });
  // Granting a role that the user has changes nothing.
  for (const role of new Set(["root", ...held])) await api.write("auth/user/grant", { user: "root", role });
}
