/** All users and roles, as somebody with the root role may read them. */

import type { Api, WithHeader } from "../gateway/api.js";
import { allRights, type Permission, permissionsOf, type Rights, rightsFrom, rolesOf } from "./rights.js";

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

export interface Directory {
  readonly isEnabled: boolean;
  readonly users: readonly User[];
  readonly roles: readonly Role[];
  /** Users and roles that there are besides those above. */
  readonly moreUsers: number;
  readonly moreRoles: number;
}

/** Each is asked for by itself. */
const shownMax = 200;

export async function readDirectory(api: Api, signal: AbortSignal): Promise<Directory> {
  const [status, userList, roleList] = await Promise.all([
    api.call<WithHeader & { readonly enabled?: boolean }>("auth/status", {}, signal),
    api.call<WithHeader & { readonly users?: readonly string[] }>("auth/user/list", {}, signal),
    api.call<WithHeader & { readonly roles?: readonly string[] }>("auth/role/list", {}, signal),
  ]);
  const userNames = [...(userList.users ?? [])].sort();
  const roleNames = [...(roleList.roles ?? [])].sort();
  const roles = await Promise.all(
    roleNames.slice(0, shownMax).map(async (name) => ({ name, permissions: await permissionsOf(api, name) })),
  );
  const byName = new Map(roles.map(({ name, permissions }) => [name, permissions]));
  const permissionsIn = async (name: string): Promise<readonly Permission[]> =>
    byName.get(name) ?? (roleNames.includes(name) ? await permissionsOf(api, name) : []);
  const users = await Promise.all(
    userNames.slice(0, shownMax).map(async (name) => {
      const names = await rolesOf(api, name);
      const permissions = (await Promise.all(names.map(permissionsIn))).flat();
      return { name, roles: names, rights: names.includes("root") ? allRights : rightsFrom(permissions) };
    }),
  );
  return {
    isEnabled: status.enabled === true,
    users,
    roles,
    moreUsers: userNames.length - users.length,
    moreRoles: roleNames.length - roles.length,
  };
}

/** Sees to it that there is a user `root` with the role of that name, as authentication needs. */
export async function ensureRoot(api: Api, password: string): Promise<void> {
  const { users = [] } = await api.call<WithHeader & { readonly users?: readonly string[] }>("auth/user/list");
  const { roles = [] } = await api.call<WithHeader & { readonly roles?: readonly string[] }>("auth/role/list");
  if (!users.includes("root")) await api.write("auth/user/add", { name: "root", password });
  if (!roles.includes("root")) await api.write("auth/role/add", { name: "root" });
  if (!(await rolesOf(api, "root")).includes("root")) {
    await api.write("auth/user/grant", { user: "root", role: "root" });
  }
}
