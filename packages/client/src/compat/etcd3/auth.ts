/** Roles and users. */

import type { CallOptions } from "./calls.js";
import type { AuthClient, Permission } from "./gen/rpc.js";
import { Range } from "./range.js";

/** A right on a range of keys, or on one key. */
export type IPermissionRequest =
  { permission: keyof typeof Permission; range: Range } | { permission: keyof typeof Permission; key: Buffer | string };

export interface IPermissionResult {
  permission: keyof typeof Permission;
  range: Range;
}

function rangeOf(request: IPermissionRequest): Range {
  return "key" in request ? new Range(request.key) : request.range;
}

function nameOf(named: string | { readonly name: string }): string {
  return typeof named === "string" ? named : named.name;
}

/** A role: a name for permissions that users may have. */
export class Role {
  readonly name: string;
  readonly #client: AuthClient;

  constructor(client: AuthClient, name: string) {
    this.#client = client;
    this.name = name;
  }

  /** Creates the role. Rejects with `EtcdRoleExistsError` if it already exists. */
  async create(options?: CallOptions): Promise<this> {
    await this.#client.roleAdd({ name: this.name }, options);
    return this;
  }

  /** Deletes the role, also from the users that have it. */
  async delete(options?: CallOptions): Promise<this> {
    await this.#client.roleDelete({ role: this.name }, options);
    return this;
  }

  /** Revokes permissions, named by exactly the ranges they were granted for. */
  async revoke(req: IPermissionRequest | IPermissionRequest[], options?: CallOptions): Promise<this> {
    const revokeOne = (one: IPermissionRequest) => {
      const { start, end } = rangeOf(one);
      return this.#client.roleRevokePermission({ role: this.name, key: start, range_end: end }, options);
    };
    await Promise.all([req].flat().map(revokeOne));
    return this;
  }

  /** Lets the role's users read or write ranges of keys. */
  async grant(req: IPermissionRequest | IPermissionRequest[], options?: CallOptions): Promise<this> {
    const grantOne = (one: IPermissionRequest) => {
      const { start, end } = rangeOf(one);
      const perm = { permType: one.permission, key: start, range_end: end };
      return this.#client.roleGrantPermission({ name: this.name, perm }, options);
    };
    await Promise.all([req].flat().map(grantOne));
    return this;
  }

  /** Lists the role's permissions. */
  async permissions(options?: CallOptions): Promise<IPermissionResult[]> {
    const { perm } = await this.#client.roleGet({ role: this.name }, options);
    return perm.map(({ permType, key, range_end: end }) => ({ permission: permType, range: new Range(key, end) }));
  }

  /** Gives a user the role. */
  async addUser(user: string | User, options?: CallOptions): Promise<this> {
    await this.#client.userGrantRole({ user: nameOf(user), role: this.name }, options);
    return this;
  }

  /** Revokes the role from a user. */
  async removeUser(user: string | User, options?: CallOptions): Promise<this> {
    await this.#client.userRevokeRole({ name: nameOf(user), role: this.name }, options);
    return this;
  }
}

export class User {
  readonly name: string;
  readonly #client: AuthClient;

  constructor(client: AuthClient, name: string) {
    this.#client = client;
    this.name = name;
  }

  /** Creates the user. Rejects with `EtcdUserExistsError` if it already exists. */
  async create(password: string, options?: CallOptions): Promise<this> {
    await this.#client.userAdd({ name: this.name, password }, options);
    return this;
  }

  /** Gives the user another password. */
  async setPassword(password: string, options?: CallOptions): Promise<this> {
    await this.#client.userChangePassword({ name: this.name, password }, options);
    return this;
  }

  /** Deletes the user. */
  async delete(options?: CallOptions): Promise<this> {
    await this.#client.userDelete({ name: this.name }, options);
    return this;
  }

  /** The roles of the user. */
  async roles(options?: CallOptions): Promise<Role[]> {
    const { roles } = await this.#client.userGet({ name: this.name }, options);
    return roles.map((role) => new Role(this.#client, role));
  }

  /** Gives the user a role. */
  async addRole(role: string | Role, options?: CallOptions): Promise<this> {
    await this.#client.userGrantRole({ user: this.name, role: nameOf(role) }, options);
    return this;
  }

  /** Revokes a role from the user. */
  async removeRole(role: string | Role, options?: CallOptions): Promise<this> {
    await this.#client.userRevokeRole({ name: this.name, role: nameOf(role) }, options);
    return this;
  }
}
