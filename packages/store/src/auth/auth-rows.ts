/**
 * What the buckets `auth`, `authUsers` and `authRoles` hold, in etcd's bytes: a snapshot must work for both Go members
 * and ours.
 *  Source: etcd server/storage/schema/{auth,auth_users,auth_roles}.go.
 */

import { assert, bytesFromLatin1, emptyBytes, encodeUtf8, messageBytes } from "@etcd-ts/api";
import {
  decodeRole,
  decodeUser,
  encodeRole,
  encodeUser,
  type Role,
  type RoleInit,
  sizeRole,
  sizeUser,
  type User,
  type UserInit,
} from "@etcd-ts/api/authpb";
import type { Backend } from "../backend.js";

const enabledKey = bytesFromLatin1("authEnabled");
const revisionKey = bytesFromLatin1("authRevision");
const userCodec = { size: sizeUser, encode: encodeUser };
const roleCodec = { size: sizeRole, encode: encodeRole };

export class AuthRows {
  readonly #backend: Backend;

  constructor(backend: Backend) {
    this.#backend = backend;
  }

  get isEnabled(): boolean {
    return this.#backend.get("auth", enabledKey)?.[0] === 1;
  }

  set isEnabled(isEnabled: boolean) {
    this.#backend.put("auth", enabledKey, Uint8Array.of(isEnabled ? 1 : 0));
    this.#backend.requestCommit();
  }

  /** 0 = none is stored. */
  get revision(): number {
    const bytes = this.#backend.get("auth", revisionKey);
    if (bytes === undefined) return 0;
    assert(bytes.length === 8, "a stored auth revision has 8 bytes");
    const revision = Number(new DataView(bytes.buffer, bytes.byteOffset, 8).getBigUint64(0));
    assert(Number.isSafeInteger(revision), "a stored auth revision fits 53 bits");
    return revision;
  }

  set revision(revision: number) {
    const bytes = new Uint8Array(8);
    new DataView(bytes.buffer).setBigUint64(0, BigInt(revision));
    this.#backend.put("auth", revisionKey, bytes);
  }

  /** Returns the size of all users and roles. */
  storedBytes(): number {
    let sum = 0;
    for (const bucket of ["authUsers", "authRoles"] as const) {
      this.#backend.scan(bucket, emptyBytes, undefined, (_name, bytes) => {
        sum += bytes.length;
        return true;
      });
    }
    return sum;
  }

  user(name: string): User | undefined {
    const bytes = this.#backend.get("authUsers", encodeUtf8(name));
    return bytes === undefined ? undefined : decodeUser(bytes.slice());
  }

  /** Sorted by the bytes of their names, as the roles are. */
  users(): User[] {
    const users: User[] = [];
    this.#backend.scan("authUsers", emptyBytes, undefined, (_name, bytes) => users.push(decodeUser(bytes.slice())) > 0);
    return users;
  }

  putUser(user: UserInit & Pick<User, "name">): void {
    this.#backend.put("authUsers", user.name, messageBytes(userCodec, user));
  }

  deleteUser(name: string): void {
    this.#backend.delete("authUsers", encodeUtf8(name));
  }

  role(name: string): Role | undefined {
    const bytes = this.#backend.get("authRoles", encodeUtf8(name));
    return bytes === undefined ? undefined : decodeRole(bytes.slice());
  }

  roles(): Role[] {
    const roles: Role[] = [];
    this.#backend.scan("authRoles", emptyBytes, undefined, (_name, bytes) => roles.push(decodeRole(bytes.slice())) > 0);
    return roles;
  }

  putRole(role: RoleInit & Pick<Role, "name">): void {
    this.#backend.put("authRoles", role.name, messageBytes(roleCodec, role));
  }

  deleteRole(name: string): void {
    this.#backend.delete("authRoles", encodeUtf8(name));
  }
}
