/**
 * Users, roles and whether authentication is on: the state that the `auth…` and `authenticate` entries change. It lives
 * in the backend, and what every request needs is cached in memory.
 *  The auth revision counts the changes. Each request carries the revision at which its user was authenticated, and is
 *  refused if there has been a change since.
 *  Source: etcd server/auth/store.go, server/etcdserver/apply/auth.go.
 */

import {
  auth,
  decodeUtf8,
  emptyBytes,
  InternalField,
  latin1FromBytes,
  type MessageCodec,
  messageBytes,
  type Reason,
} from "@etcd-ts/api";
import { Permission_Type } from "@etcd-ts/api/authpb";
import { decodeInternalAuthenticateRequest, type TxnRequest } from "@etcd-ts/api/etcdserverpb";
import type {
  Access,
  AuthEntry,
  AuthPort,
  AuthResult,
  LeaseKeys,
  Operation,
  PutAsked,
  Sender,
} from "../apply/ports.js";
import type { Backend } from "../backend.js";
import type { Budget, Task } from "../budget.js";
import { AuthRows } from "./auth-rows.js";
import {
  eachLeaseOnce,
  refuseKey,
  refuseLease,
  refuseOperation,
  refusePut,
  refuseRange,
  refuseTxnTask,
  type Standing,
} from "./authorize.js";
import { addRole, deleteRole, grantPermission, revokePermission } from "./change-roles.js";
import { addUser, type Change, changePassword, deleteUser, grantRole, revokeRole, root } from "./change-users.js";
import { type Grants, grantsOf } from "./grants.js";

/** The simple tokens that apply hands out, on every member alike. They are in memory only. */
export interface AssignedTokens {
  assign(token: string, username: string): void;
  forgetUser(username: string): void;
  forgetAll(): void;
}

type Changing = (rows: AuthRows, entry: AuthEntry) => Reason | Change;

/** The requests that change users and roles; all require the root role when authentication is on. */
const changes: ReadonlyMap<InternalField, Changing> = new Map([
  [InternalField.authUserAdd, changing(auth.userAdd.request, addUser)],
  [InternalField.authUserDelete, changing(auth.userDelete.request, deleteUser)],
  [InternalField.authUserChangePassword, changing(auth.userChangePassword.request, changePassword)],
  [InternalField.authUserGrantRole, changing(auth.userGrantRole.request, grantRole)],
  [InternalField.authUserRevokeRole, changing(auth.userRevokeRole.request, revokeRole)],
  [InternalField.authRoleAdd, changing(auth.roleAdd.request, addRole)],
  [InternalField.authRoleDelete, changing(auth.roleDelete.request, deleteRole)],
  [InternalField.authRoleGrantPermission, changing(auth.roleGrantPermission.request, grantPermission)],
  [InternalField.authRoleRevokePermission, changing(auth.roleRevokePermission.request, revokePermission)],
]);

function changing<Request>(
  codec: Pick<MessageCodec<Request, never>, "decode">,
  change: (rows: AuthRows, request: Request) => Reason | Change,
): Changing {
  return (rows, { bytes, start, end }) => change(rows, codec.decode(bytes, start, end));
}

const done: AuthResult = { kind: "done", response: emptyBytes };
/** What the role `root` allows, whatever is stored for it. */
const everything = [{ permType: Permission_Type.READWRITE, key: emptyBytes, rangeEnd: Uint8Array.of(0) }];

export class AuthTable implements AuthPort {
  readonly #tokens: AssignedTokens | undefined;
  #rows: AuthRows;
  #isEnabled = false;
  #revision = 1;
  /** Cached by user name, on first use after a change. */
  readonly #grants = new Map<string, Grants>();

  /** Without `tokens`, an `authenticate` entry returns an empty token. */
  constructor(backend: Backend, tokens?: AssignedTokens) {
    this.#rows = new AuthRows(backend);
    this.#tokens = tokens;
  }

  restore(backend: Backend): void {
    this.#rows = new AuthRows(backend);
    this.#grants.clear();
    this.#isEnabled = this.#rows.isEnabled;
    this.#revision = this.#rows.revision;
    if (!this.#isEnabled) this.#tokens?.forgetAll();
    // A new database stores its initial revision 1, because a member that receives it as a snapshot continues from the
    // stored value.
    if (this.#revision === 0) this.#raiseRevision();
  }

  get isEnabled(): boolean {
    return this.#isEnabled;
  }

  /** A number that changes whenever a user may have lost a permission. It is 0 while authentication is off. */
  get permissions(): number {
    return this.#isEnabled ? this.#revision : 0;
  }

  get revision(): number {
    return this.#revision;
  }

  /** Reads all users and roles, and returns their size. */
  storedBytes(): number {
    return this.#rows.storedBytes();
  }

  /** The user's bcrypt hash; "none" for a user created without a password, undefined when there is no such user. */
  passwordHash(username: string): Uint8Array | "none" | undefined {
    const user = this.#rows.user(username);
    return user?.options?.noPassword ? "none" : user?.password;
  }

  /** Changes with the keys that a user may read. Empty for root, and while authentication is off. */
  readDigest(username: string): string {
    if (!this.#isEnabled) return "";
    const grants = this.#grantsOf(username);
    if (grants === undefined) return "unknown user";
    return grants.isRoot ? "" : grants.read.digest;
  }

  refuse(sender: Sender, operation: Operation, leases: LeaseKeys): Reason | undefined {
    if (!this.#isEnabled) return undefined;
    return refuseOperation(
      this.#standingOf(sender),
      operation,
      operation.kind === "requestTxn" ? eachLeaseOnce(leases) : leases,
    );
  }

  *refuseTxnTask(sender: Sender, txn: TxnRequest, leases: LeaseKeys, budget: Budget): Task<Reason | undefined> {
    if (!this.#isEnabled) return undefined;
    return yield* refuseTxnTask(this.#standingOf(sender), txn, eachLeaseOnce(leases, budget), budget);
  }

  refusePut(sender: Sender, key: string, put: PutAsked, leases: LeaseKeys): Reason | undefined {
    return this.#isEnabled ? refusePut(this.#standingOf(sender), key, put, leases) : undefined;
  }

  refuseRange(sender: Sender, key: string, rangeEnd: string): Reason | undefined {
    return this.#isEnabled ? refuseRange(this.#standingOf(sender), "read", key, rangeEnd) : undefined;
  }

  refuseLease(sender: Sender, access: Access, id: bigint, leases: LeaseKeys): Reason | undefined {
    if (this.refuseAdmin(sender) === undefined) return undefined;
    return refuseLease(this.#standingOf(sender), access, id, leases);
  }

  *refuseKeysTask(sender: Sender, access: Access, keys: readonly string[], budget: Budget): Task<Reason | undefined> {
    if (this.refuseAdmin(sender) === undefined) return undefined;
    for (const key of keys) {
      const reason = refuseKey(this.#standingOf(sender), access, key);
      if (reason !== undefined) return reason;
      budget.left--;
      if (budget.spent) yield;
    }
    return undefined;
  }

  refuseStranger({ username, authRevision }: Sender): Reason | undefined {
    return this.#isEnabled && username === "" && authRevision === 0 ? "userEmpty" : undefined;
  }

  refuseAdmin({ username }: Sender): Reason | undefined {
    if (!this.#isEnabled) return undefined;
    if (username === "") return "userEmpty";
    const grants = this.#grantsOf(username);
    if (grants === undefined) return "userNotFound";
    return grants.isRoot ? undefined : "permissionDenied";
  }

  /** Why authentication cannot be enabled. There must be a root user that can disable it again. */
  refuseEnable(): Reason | undefined {
    const user = this.#rows.user(root);
    if (user === undefined) return "rootUserNotExist";
    return user.roles.includes(root) ? undefined : "rootRoleNotExist";
  }

  apply(entry: AuthEntry): AuthResult {
    const change = changes.get(entry.field);
    if (change !== undefined) return this.#change(entry, change);
    switch (entry.field) {
      case InternalField.authEnable:
        return this.#asAdmin(entry, () => this.#enable());
      case InternalField.authDisable:
        return this.#asAdmin(entry, () => this.#disable());
      case InternalField.authStatus:
        return encodedResult(auth.authStatus.response, { enabled: this.#isEnabled, authRevision: this.#revision });
      case InternalField.authenticate:
        return this.#authenticate(entry);
      case InternalField.authUserGet:
        return this.#getUser(entry);
      case InternalField.authRoleGet:
        return this.#getRole(entry);
      case InternalField.authUserList:
        return this.#asAdmin(entry, () =>
          encodedResult(auth.userList.response, { users: this.#rows.users().map(nameOf) }),
        );
      case InternalField.authRoleList:
        return this.#asAdmin(entry, () =>
          encodedResult(auth.roleList.response, { roles: this.#rows.roles().map(nameOf) }),
        );
      default:
        throw new Error(`assertion failed: request ${entry.field} is one of authentication`);
    }
  }

  #asAdmin({ sender }: AuthEntry, apply: () => AuthResult): AuthResult {
    const reason = this.refuseAdmin(sender);
    return reason === undefined ? apply() : refused(reason);
  }

  #change(entry: AuthEntry, change: Changing): AuthResult {
    return this.#asAdmin(entry, () => {
      const changed = change(this.#rows, entry);
      if (isReason(changed)) return refused(changed);
      if (changed === "nothing") return done;
      if (changed !== "something") this.#tokens?.forgetUser(changed.loggedOut);
      this.#grants.clear();
      this.#raiseRevision();
      return done;
    });
  }

  #enable(): AuthResult {
    if (this.#isEnabled) return done;
    const reason = this.refuseEnable();
    if (reason !== undefined) return refused(reason);
    this.#rows.isEnabled = true;
    this.#isEnabled = true;
    return done;
  }

  #disable(): AuthResult {
    if (!this.#isEnabled) return done;
    this.#rows.isEnabled = false;
    this.#isEnabled = false;
    this.#raiseRevision();
    this.#tokens?.forgetAll();
    return done;
  }

  /** The proposer has compared the password; this gives the user the same token on every member. */
  #authenticate({ bytes, start, end, index }: AuthEntry): AuthResult {
    if (!this.#isEnabled) return refused("authNotEnabled");
    const { name, simpleToken } = decodeInternalAuthenticateRequest(bytes, start, end);
    const user = this.#rows.user(name);
    if (user === undefined || user.options?.noPassword) return refused("authFailed");
    if (this.#tokens === undefined) return done;
    // The index is that of the entry before, as in etcd: a mixed cluster depends on identical tokens.
    const token = `${simpleToken}.${index - 1}`;
    this.#tokens.assign(token, name);
    return encodedResult(auth.authenticate.response, { token });
  }

  #getUser({ bytes, start, end, sender }: AuthEntry): AuthResult {
    const { name } = auth.userGet.request.decode(bytes, start, end);
    const reason = this.refuseAdmin(sender);
    if (reason !== undefined && name !== sender.username) return refused(reason);
    const user = this.#rows.user(name);
    return user === undefined ? refused("userNotFound") : encodedResult(auth.userGet.response, { roles: user.roles });
  }

  #getRole({ bytes, start, end, sender }: AuthEntry): AuthResult {
    const { role: name } = auth.roleGet.request.decode(bytes, start, end);
    const reason = this.refuseAdmin(sender);
    const holds = (): boolean => this.#rows.user(sender.username)?.roles.includes(name) ?? false;
    if (reason !== undefined && !holds()) return refused(reason);
    const role = this.#rows.role(name);
    if (role === undefined) return refused("roleNotFound");
    return encodedResult(auth.roleGet.response, { perm: name === root ? everything : role.keyPermission });
  }

  #standingOf({ username, authRevision }: Sender): Standing {
    if (authRevision === 0) return "userEmpty";
    if (authRevision < this.#revision) return "authOldRevision";
    return this.#grantsOf(username) ?? "permissionDenied";
  }

  #grantsOf(username: string): Grants | undefined {
    const known = this.#grants.get(username);
    if (known !== undefined) return known;
    const user = this.#rows.user(username);
    if (user === undefined) return undefined;
    const grants = grantsOf(user, this.#rows);
    this.#grants.set(username, grants);
    return grants;
  }

  #raiseRevision(): void {
    this.#revision++;
    this.#rows.revision = this.#revision;
  }
}

function isReason(changed: Reason | Change): changed is Reason {
  return typeof changed === "string" && changed !== "nothing" && changed !== "something";
}

function refused(reason: Reason): AuthResult {
  return { kind: "refused", reason };
}

function encodedResult<Init>(codec: Pick<MessageCodec<unknown, Init>, "size" | "encode">, response: Init): AuthResult {
  return { kind: "done", response: messageBytes(codec, response) };
}

function nameOf({ name }: { readonly name: Uint8Array }): string {
  return decodeUtf8(name, 0, name.length) ?? latin1FromBytes(name);
}
