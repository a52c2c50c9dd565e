/**
 * Who may read and write what, computed from the committed log alone: the part of the model that is about authentication.
 * It knows the requests that the simulator's administrator makes. Unlike the store, it lists what a request needs and
 * looks for each need in the plain list of what was granted.
 */

import { InternalField } from "@etcd-ts/api";
import type { Permission_Type } from "@etcd-ts/api/authpb";
import {
  decodeAuthRoleAddRequest,
  decodeAuthRoleGrantPermissionRequest,
  decodeAuthRoleRevokePermissionRequest,
  decodeAuthUserAddRequest,
  decodeAuthUserChangePasswordRequest,
  decodeAuthUserGrantRoleRequest,
  decodeAuthUserRevokeRoleRequest,
  type TxnRequest,
} from "@etcd-ts/api/etcdserverpb";
import type { KeyRange } from "./model.js";
import { textOf } from "./text.js";

/** Who made an entry, and at which auth revision that was known. */
export interface Sender {
  readonly username: string;
  readonly authRevision: number;
}

export interface Need {
  readonly access: "read" | "write";
  readonly range: KeyRange;
}

interface Grant {
  readonly type: Permission_Type;
  readonly range: KeyRange;
}

/** What users could read from an entry on. */
interface Epoch {
  readonly fromIndex: number;
  readonly isOn: boolean;
  readonly readable: ReadonlyMap<string, readonly KeyRange[]>;
}

const everything: KeyRange = { key: "", rangeEnd: "\0" };
const typesOf = { read: [0, 2], write: [1, 2] } as const;

export class PermissionModel {
  readonly #users = new Map<string, Set<string>>();
  readonly #roles = new Map<string, Grant[]>();
  readonly #epochs: Epoch[] = [{ fromIndex: 0, isOn: false, readable: new Map() }];
  #revision = 1;
  #isOn = false;

  get revision(): number {
    return this.#revision;
  }

  get isOn(): boolean {
    return this.#isOn;
  }

  /** Whether an entry has an effect that needs all this. */
  allows({ username, authRevision }: Sender, needs: readonly Need[]): boolean {
    if (!this.#isOn) return true;
    if (authRevision === 0 || authRevision < this.#revision) return false;
    return needs.every(({ access, range }) => covers(this.#granted(username, access), range));
  }

  /** As `allows`, for a lease's keys: the administrator may always revoke. */
  allowsRevocation(sender: Sender, keys: readonly string[]): boolean {
    return this.#isAdministrator(sender.username) || keys.every((key) => this.allows(sender, [writing(key)]));
  }

  /** Whether the user could read the range at some time after an entry and not after another. */
  couldRead(username: string, range: KeyRange, span: { readonly from: number; readonly to: number }): boolean {
    for (let i = this.#epochs.length - 1; i >= 0; i--) {
      const { fromIndex, isOn, readable } = this.#epochs[i] as Epoch;
      if (fromIndex > span.to) continue;
      if (!isOn || covers(readable.get(username) ?? [], range)) return true;
      if (fromIndex <= span.from) return false;
    }
    return false;
  }

  /** Applies an entry that may be about users and roles. */
  apply(
    field: InternalField | undefined,
    data: Uint8Array,
    entry: Sender & { start: number; end: number; index: number },
  ): void {
    if (this.#isOn && !this.#isAdministrator(entry.username)) return;
    if (!this.#change(field, data, entry)) return;
    const names = [...this.#users.keys()];
    const readable = new Map(names.map((name) => [name, this.#granted(name, "read")]));
    this.#epochs.push({ fromIndex: entry.index, isOn: this.#isOn, readable });
  }

  #isAdministrator(username: string): boolean {
    return !this.#isOn || this.#users.get(username)?.has("root") === true;
  }

  #granted(username: string, access: Need["access"]): readonly KeyRange[] {
    const roles = [...(this.#users.get(username) ?? [])];
    if (roles.includes("root")) return [everything];
    const grants = roles.flatMap((role) => this.#roles.get(role) ?? []);
    return grants.filter(({ type }) => typesOf[access].some((one) => one === type)).map(({ range }) => range);
  }

  /** Returns whether anything has changed. */
  #change(field: InternalField | undefined, data: Uint8Array, { start, end }: { start: number; end: number }): boolean {
    switch (field) {
      case InternalField.authEnable:
        if (this.#isOn || this.#users.get("root")?.has("root") !== true) return false;
        this.#isOn = true;
        return true;
      case InternalField.authDisable:
        if (!this.#isOn) return false;
        this.#isOn = false;
        break;
      case InternalField.authUserAdd: {
        const { name } = decodeAuthUserAddRequest(data, start, end);
        if (this.#users.has(name)) return false;
        this.#users.set(name, new Set());
        break;
      }
      case InternalField.authUserChangePassword:
        if (!this.#users.has(decodeAuthUserChangePasswordRequest(data, start, end).name)) return false;
        break;
      case InternalField.authUserGrantRole: {
        const { user, role } = decodeAuthUserGrantRoleRequest(data, start, end);
        const held = this.#users.get(user);
        if (held === undefined || held.has(role) || (role !== "root" && !this.#roles.has(role))) return false;
        held.add(role);
        break;
      }
      case InternalField.authUserRevokeRole: {
        const { name, role } = decodeAuthUserRevokeRoleRequest(data, start, end);
        if (this.#users.get(name)?.delete(role) !== true) return false;
        break;
      }
      default:
        if (!this.#changeRole(field, data, start, end)) return false;
    }
    this.#revision++;
    return true;
  }

  #changeRole(field: InternalField | undefined, data: Uint8Array, start: number, end: number): boolean {
    switch (field) {
      case InternalField.authRoleAdd: {
        const { name } = decodeAuthRoleAddRequest(data, start, end);
        if (this.#roles.has(name)) return false;
        this.#roles.set(name, []);
        return true;
      }
      case InternalField.authRoleGrantPermission: {
        const { name, perm } = decodeAuthRoleGrantPermissionRequest(data, start, end);
        const grants = this.#roles.get(name);
        if (grants === undefined || perm === undefined) return false;
        const granted = { type: perm.permType, range: { key: textOf(perm.key), rangeEnd: textOf(perm.rangeEnd) } };
        this.#roles.set(name, [...grants.filter(({ range }) => !isSame(range, granted.range)), granted]);
        return true;
      }
      case InternalField.authRoleRevokePermission: {
        const { role, key, rangeEnd } = decodeAuthRoleRevokePermissionRequest(data, start, end);
        const revoked = { key: textOf(key), rangeEnd: textOf(rangeEnd) };
        const grants = this.#roles.get(role) ?? [];
        const left = grants.filter(({ range }) => !isSame(range, revoked));
        if (left.length === grants.length) return false;
        this.#roles.set(role, left);
        return true;
      }
      default:
        return false;
    }
  }
}

function isSame(left: KeyRange, right: KeyRange): boolean {
  return left.key === right.key && left.rangeEnd === right.rangeEnd;
}

/** Goes through the range from its first key, each time as far as one of the others reaches. */
function covers(granted: readonly KeyRange[], { key, rangeEnd }: KeyRange): boolean {
  const end = endOf({ key, rangeEnd });
  let at: string | undefined = key;
  while (at !== undefined && (end === undefined || at < end)) {
    const from: string = at;
    const ends = granted.filter((range) => range.key <= from && isBefore(from, endOf(range))).map(endOf);
    if (ends.length === 0) return false;
    at = ends.includes(undefined) ? undefined : ends.reduce((a, b) => ((a ?? "") > (b ?? "") ? a : b));
  }
  return true;
}

/** The first key behind the range; undefined when there is none. */
function endOf({ key, rangeEnd }: KeyRange): string | undefined {
  if (rangeEnd === "\0") return undefined;
  return rangeEnd === "" ? `${key}\0` : rangeEnd;
}

function isBefore(key: string, end: string | undefined): boolean {
  return end === undefined || key < end;
}

export function reading(key: string, rangeEnd = ""): Need {
  return { access: "read", range: { key, rangeEnd } };
}

export function writing(key: string, rangeEnd = ""): Need {
  return { access: "write", range: { key, rangeEnd } };
}

/** Needs of a put; `attached`: the keys of the lease that the key gets. */
export function needsOfPut(put: { key: Uint8Array; prevKv: boolean }, attached: Iterable<string>): Need[] {
  const key = textOf(put.key);
  return [writing(key), ...(put.prevKv ? [reading(key)] : []), ...Array.from(attached, (one) => writing(one))];
}

export function needsOfDelete(request: { key: Uint8Array; rangeEnd: Uint8Array; prevKv: boolean }): Need[] {
  const range = [textOf(request.key), textOf(request.rangeEnd)] as const;
  return [writing(...range), ...(request.prevKv ? [reading(...range)] : [])];
}

/** Needs of the comparisons, and of all operations of both branches. */
export function needsOfTxn(txn: TxnRequest, attachedTo: (lease: bigint) => Iterable<string>): Need[] {
  const needs = txn.compare.map(({ key, rangeEnd }) => reading(textOf(key), textOf(rangeEnd)));
  for (const { request } of [...txn.success, ...txn.failure]) {
    if (request?.kind === "requestRange")
      needs.push(reading(textOf(request.value.key), textOf(request.value.rangeEnd)));
    else if (request?.kind === "requestPut") needs.push(...needsOfPut(request.value, attachedTo(request.value.lease)));
    else if (request?.kind === "requestDeleteRange") needs.push(...needsOfDelete(request.value));
    else if (request?.kind === "requestTxn") needs.push(...needsOfTxn(request.value, attachedTo));
  }
  return needs;
}
