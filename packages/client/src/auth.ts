/** Users, roles and permissions. Source: etcd client/v3/auth.go. */

import { auth } from "@etcd-ts/api";
import { Permission_Type } from "@etcd-ts/api/authpb";
import type {
  AuthDisableResponse,
  AuthEnableResponse,
  AuthenticateResponse,
  AuthRoleAddResponse,
  AuthRoleDeleteResponse,
  AuthRoleGetResponse,
  AuthRoleGrantPermissionResponse,
  AuthRoleListResponse,
  AuthRoleRevokePermissionResponse,
  AuthStatusResponse,
  AuthUserAddResponse,
  AuthUserChangePasswordResponse,
  AuthUserDeleteResponse,
  AuthUserGetResponse,
  AuthUserGrantRoleResponse,
  AuthUserListResponse,
  AuthUserRevokeRoleResponse,
} from "@etcd-ts/api/etcdserverpb";
import type { Caller, CallOptions, WithHeader } from "./caller.js";
import { type Bytes, type RangeOptions, wireRange } from "./keys.js";

const repeatable = { repeatable: true };
const once = { repeatable: false };
/** A login needs no token, and can safely be repeated. */
const login = { repeatable: true, anonymous: true };

/** The service Auth: users, roles and their permissions. Source: etcd rpc.proto, service Auth. */
export class AuthClient {
  readonly #caller: Caller;

  constructor(caller: Caller) {
    this.#caller = caller;
  }

  /** Turns authentication on. Needs a user `root` with the role `root`. */
  enable(options: CallOptions = {}): Promise<WithHeader<AuthEnableResponse>> {
    return this.#caller.unary(auth.authEnable, {}, once, options);
  }

  /** Turns authentication off; users and roles stay. */
  disable(options: CallOptions = {}): Promise<WithHeader<AuthDisableResponse>> {
    return this.#caller.unary(auth.authDisable, {}, once, options);
  }

  /** Whether authentication is on, and the revision of the users and roles. */
  status(options: CallOptions = {}): Promise<WithHeader<AuthStatusResponse>> {
    return this.#caller.unary(auth.authStatus, {}, once, options);
  }

  /** A token for a user. The client does this by itself when it is given credentials. */
  authenticate(name: string, password: string, options: CallOptions = {}): Promise<WithHeader<AuthenticateResponse>> {
    return this.#caller.unary(auth.authenticate, { name, password }, login, options);
  }

  /** Without a password the user can only be known by a client certificate. */
  userAdd(
    name: string,
    password: string | undefined,
    options: CallOptions = {},
  ): Promise<WithHeader<AuthUserAddResponse>> {
    const request = { name, password, options: { noPassword: password === undefined } };
    return this.#caller.unary(auth.userAdd, request, once, options);
  }

  /** The names of a user's roles. Rejects when there is no such user. */
  userGet(name: string, options: CallOptions = {}): Promise<WithHeader<AuthUserGetResponse>> {
    return this.#caller.unary(auth.userGet, { name }, repeatable, options);
  }

  /** The names of all users. */
  userList(options: CallOptions = {}): Promise<WithHeader<AuthUserListResponse>> {
    return this.#caller.unary(auth.userList, {}, repeatable, options);
  }

  /** Deletes a user. Rejects when there is none, and for `root` while authentication is on. */
  userDelete(name: string, options: CallOptions = {}): Promise<WithHeader<AuthUserDeleteResponse>> {
    return this.#caller.unary(auth.userDelete, { name }, once, options);
  }

  /** Gives a user another password; tokens made with the old one are no longer accepted. */
  userChangePassword(
    name: string,
    password: string,
    options: CallOptions = {},
  ): Promise<WithHeader<AuthUserChangePasswordResponse>> {
    return this.#caller.unary(auth.userChangePassword, { name, password }, once, options);
  }

  /** Gives a user a role. Rejects when there is no such user or role. */
  userGrantRole(user: string, role: string, options: CallOptions = {}): Promise<WithHeader<AuthUserGrantRoleResponse>> {
    return this.#caller.unary(auth.userGrantRole, { user, role }, once, options);
  }

  /** Revokes a role from a user. Rejects when the user does not have it. */
  userRevokeRole(
    user: string,
    role: string,
    options: CallOptions = {},
  ): Promise<WithHeader<AuthUserRevokeRoleResponse>> {
    return this.#caller.unary(auth.userRevokeRole, { name: user, role }, once, options);
  }

  /** Creates a role without permissions. Rejects if it already exists. */
  roleAdd(name: string, options: CallOptions = {}): Promise<WithHeader<AuthRoleAddResponse>> {
    return this.#caller.unary(auth.roleAdd, { name }, once, options);
  }

  /** The permissions of a role. Rejects when there is no such role. */
  roleGet(role: string, options: CallOptions = {}): Promise<WithHeader<AuthRoleGetResponse>> {
    return this.#caller.unary(auth.roleGet, { role }, repeatable, options);
  }

  /** The names of all roles. */
  roleList(options: CallOptions = {}): Promise<WithHeader<AuthRoleListResponse>> {
    return this.#caller.unary(auth.roleList, {}, repeatable, options);
  }

  /** Deletes a role, also from the users that have it. */
  roleDelete(role: string, options: CallOptions = {}): Promise<WithHeader<AuthRoleDeleteResponse>> {
    return this.#caller.unary(auth.roleDelete, { role }, once, options);
  }

  /** Lets a role read, write or both: one key, or with a range option many. */
  roleGrantPermission(
    role: string,
    permission: { readonly type: keyof typeof Permission_Type; readonly key: Bytes } & RangeOptions,
    options: CallOptions = {},
  ): Promise<WithHeader<AuthRoleGrantPermissionResponse>> {
    const perm = { permType: Permission_Type[permission.type], ...wireRange(permission.key, permission) };
    return this.#caller.unary(auth.roleGrantPermission, { name: role, perm }, once, options);
  }

  /** Revokes a permission, named by exactly the key and range it was granted for. */
  roleRevokePermission(
    role: string,
    key: Bytes,
    options: RangeOptions & CallOptions = {},
  ): Promise<WithHeader<AuthRoleRevokePermissionResponse>> {
    return this.#caller.unary(auth.roleRevokePermission, { role, ...wireRange(key, options) }, once, options);
  }
}
