/**
 * What a correct store holds, computed from the committed log alone and in the most obvious way: every version of every
 * key is kept for ever. It shares no code with the store, so that a mistake in one of them shows as a difference.
 */

import { InternalField, InternalRequestSpan, scanInternalRequest } from "@etcd-ts/api";
import {
  type Compare,
  type DeleteRangeRequest,
  decodeAlarmRequest,
  decodeCompactionRequest,
  decodeDeleteRangeRequest,
  decodeLeaseGrantRequest,
  decodeLeaseRevokeRequest,
  decodePutRequest,
  decodeTxnRequest,
  type PutRequest,
  type TxnRequest,
} from "@etcd-ts/api/etcdserverpb";
import { needsOfDelete, needsOfPut, needsOfTxn, PermissionModel } from "./permissions.js";
import { textOf } from "./text.js";

/** A version of a key; `version` 0 is its deletion. */
export interface Version {
  readonly key: string;
  readonly value: string;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: bigint;
}

interface ModelLease {
  readonly keys: Set<string>;
}

/** Told of what a revision cannot tell. */
export interface ModelEvents {
  /** `revision`: the one that deletes its keys; undefined when it has none. */
  leaseRevoked(id: bigint, revision: number | undefined): void;
  violation(reason: string): void;
}

/** Key range as in requests: `rangeEnd` "" is the key alone, "\0" all from the key on. */
export interface KeyRange {
  readonly key: string;
  readonly rangeEnd: string;
}

export function isInRange(key: string, range: KeyRange): boolean {
  if (range.rangeEnd === "") return key === range.key;
  return key >= range.key && (range.rangeEnd === "\0" || key < range.rangeEnd);
}

/** The revision at which a restored or recovered cluster begins, and the members whose alarms it has cleared. */
interface Bump {
  readonly revision: number;
  readonly removed: readonly bigint[];
}

/** An entry's data, or a bump. */
type Input = Uint8Array | undefined | Bump;

const [noSpace, corrupt] = [1, 2];
const refusedWhenCorrupt: readonly (InternalField | undefined)[] = [
  InternalField.put,
  InternalField.deleteRange,
  InternalField.txn,
  InternalField.compaction,
  InternalField.leaseGrant,
  InternalField.leaseRevoke,
];

export class StateModel {
  readonly #events: ModelEvents;
  readonly #keys = new Map<string, Version[]>();
  readonly #leases = new Map<bigint, ModelLease>();
  /** By revision, its changes and the index of the entry that made it. A recovery's revision is too high for an array. */
  readonly #made = new Map<number, { readonly changes: readonly Version[]; readonly index: number }>([
    [0, { changes: [], index: 0 }],
    [1, { changes: [], index: 0 }],
  ]);
  #revision = 1;
  readonly permissions: PermissionModel = new PermissionModel();
  /** Revision after each entry, by index. */
  readonly #revisions: number[] = [1];
  readonly #requestIds = new Set<bigint>();
  readonly #span = new InternalRequestSpan();
  readonly #inputs: Input[] = [];
  /** `type member`. */
  readonly #alarms = new Set<string>();
  /** By the revision before a restore, the one after it. */
  readonly #bumps = new Map<number, number>();
  #compactRevision = -1;
  #pending: Version[] = [];

  constructor(events: ModelEvents) {
    this.#events = events;
  }

  get revision(): number {
    return this.#revision;
  }

  get compactRevision(): number {
    return this.#compactRevision;
  }

  /** Index of the last entry. */
  get index(): number {
    return this.#revisions.length - 1;
  }

  revisionAt(index: number): number | undefined {
    return this.#revisions[index];
  }

  /** Whether the user was allowed to read the range at some time while the store had one of these revisions. */
  couldRead(username: string, range: KeyRange, revisions: { readonly from: number; readonly to: number }): boolean {
    const from = this.#made.get(revisions.from)?.index ?? 0;
    const to = (this.#made.get(revisions.to + 1)?.index ?? Number.POSITIVE_INFINITY) - 1;
    return this.permissions.couldRead(username, range, { from, to });
  }

  /** Those that exist, in order: a restore skips a billion. */
  *revisionsBetween(from: number, to: number): Generator<number> {
    let revision = from;
    for (const [before, after] of this.#bumps) {
      for (; revision <= Math.min(before, to); revision++) yield revision;
      revision = Math.max(revision, after);
    }
    for (; revision <= to; revision++) yield revision;
  }

  get alarms(): readonly string[] {
    return [...this.#alarms].sort();
  }

  /** Makes this new model what `source` was after an entry. */
  replay(source: StateModel, index: number): void {
    for (const input of source.#inputs.slice(0, index)) {
      if (input === undefined || input instanceof Uint8Array) this.apply(input);
      else this.bump(input.revision, input.removed);
    }
  }

  /** A restore or a recovery has raised the revision and compacted there. It counts as an entry. */
  bump(revision: number, removed: readonly bigint[] = []): void {
    this.#inputs.push({ revision, removed });
    for (const id of removed) for (const type of [noSpace, corrupt]) this.#alarms.delete(`${type} ${id}`);
    this.#bumps.set(this.revision, revision);
    this.#revision = revision;
    this.#made.set(revision, { changes: [], index: this.#revisions.length });
    this.#revisions.push(revision);
    this.#compactRevision = revision;
  }

  hasLease(id: bigint): boolean {
    return this.#leases.has(id);
  }

  leaseIds(): readonly bigint[] {
    return [...this.#leases.keys()];
  }

  /** The next entry; `data` undefined when it is not a request. */
  apply(data: Uint8Array | undefined): void {
    this.#inputs.push(data);
    if (data !== undefined && data.length > 0) this.#applyRequest(data);
    if (this.#pending.length > 0) {
      this.#made.set(++this.#revision, { changes: this.#pending, index: this.#revisions.length });
      this.#pending = [];
    }
    this.#revisions.push(this.revision);
  }

  /** What a revision changed, in order. */
  changes(revision: number): readonly Version[] {
    return this.#made.get(revision)?.changes ?? [];
  }

  changesIn(revision: number, range: KeyRange): readonly Version[] {
    return this.changes(revision).filter((change) => isInRange(change.key, range));
  }

  /** The key as of a revision; undefined when it does not exist then. */
  get(key: string, revision: number): Version | undefined {
    const versions = this.#keys.get(key) ?? [];
    for (let i = versions.length - 1; i >= 0; i--) {
      const version = versions[i] as Version;
      if (version.modRevision <= revision) return version.version === 0 ? undefined : version;
    }
    return undefined;
  }

  /** All keys of a range as of a revision, in order. */
  range(range: KeyRange, revision: number): readonly Version[] {
    if (range.rangeEnd === "") {
      const only = this.get(range.key, revision);
      return only === undefined ? [] : [only];
    }
    const found: Version[] = [];
    for (const key of this.#keys.keys()) {
      const version = isInRange(key, range) ? this.get(key, revision) : undefined;
      if (version !== undefined) found.push(version);
    }
    return found.sort((a, b) => (a.key < b.key ? -1 : 1));
  }

  #applyRequest(data: Uint8Array): void {
    const span = this.#span;
    scanInternalRequest(data, 0, data.length, span);
    if (this.#requestIds.has(span.id)) this.#events.violation(`request ${span.id} is in the log twice`);
    this.#requestIds.add(span.id);
    const { start, end } = span;
    if (this.#hasAlarm(corrupt) && refusedWhenCorrupt.includes(span.field)) return;
    if (this.#hasAlarm(noSpace) && takesSpace(span.field, data, span)) return;
    switch (span.field) {
      case InternalField.alarm: {
        const { action, alarm, memberId } = decodeAlarmRequest(data, start, end);
        if (action === 1) this.#alarms.add(`${alarm} ${memberId}`);
        if (action === 2) this.#alarms.delete(`${alarm} ${memberId}`);
        return;
      }
      case InternalField.put: {
        const put = decodePutRequest(data, start, end);
        if (this.permissions.allows(span, needsOfPut(put, this.#attachedTo(put.lease)))) this.#put(put);
        return;
      }
      case InternalField.deleteRange: {
        const request = decodeDeleteRangeRequest(data, start, end);
        if (this.permissions.allows(span, needsOfDelete(request))) this.#delete(request);
        return;
      }
      case InternalField.txn: {
        const txn = decodeTxnRequest(data, start, end);
        if (
          this.permissions.allows(
            span,
            needsOfTxn(txn, (id) => this.#attachedTo(id)),
          )
        )
          this.#txn(txn);
        return;
      }
      case InternalField.compaction: {
        const { revision } = decodeCompactionRequest(data, start, end);
        if (revision > this.#compactRevision && revision <= this.revision) this.#compactRevision = revision;
        return;
      }
      case InternalField.leaseGrant: {
        const { id } = decodeLeaseGrantRequest(data, start, end);
        if (!this.#leases.has(id)) this.#leases.set(id, { keys: new Set() });
        return;
      }
      case InternalField.leaseRevoke: {
        const { id } = decodeLeaseRevokeRequest(data, start, end);
        if (this.permissions.allowsRevocation(span, [...this.#attachedTo(id)])) this.#revoke(id);
        return;
      }
      default: {
        const { username, authRevision } = span;
        const index = this.#revisions.length;
        return this.permissions.apply(span.field, data, { start, end, username, authRevision, index });
      }
    }
  }

  #hasAlarm(type: number): boolean {
    return this.#alarms.size > 0 && this.alarms.some((alarm) => alarm.startsWith(`${type} `));
  }

  #attachedTo(lease: bigint): Iterable<string> {
    return this.#leases.get(lease)?.keys ?? [];
  }

  /** The revision that the entry under way makes. */
  get #nextRevision(): number {
    return this.#revision + 1;
  }

  #current(key: string): Version | undefined {
    return this.get(key, this.#nextRevision);
  }

  #put(request: PutRequest): void {
    if (request.lease !== 0n && !this.#leases.has(request.lease)) return;
    const key = textOf(request.key);
    const before = this.#current(key);
    if (before !== undefined) this.#leases.get(before.lease)?.keys.delete(key);
    this.#leases.get(request.lease)?.keys.add(key);
    this.#add({
      key,
      value: request.ignoreValue ? (before?.value ?? "") : textOf(request.value),
      createRevision: before?.createRevision ?? this.#nextRevision,
      modRevision: this.#nextRevision,
      version: (before?.version ?? 0) + 1,
      lease: request.lease,
    });
  }

  #delete(request: Pick<DeleteRangeRequest, "key" | "rangeEnd">): void {
    const range = { key: textOf(request.key), rangeEnd: textOf(request.rangeEnd) };
    for (const { key } of this.range(range, this.#nextRevision)) this.#deleteKey(key);
  }

  #deleteKey(key: string): void {
    const before = this.#current(key);
    if (before === undefined) return;
    this.#leases.get(before.lease)?.keys.delete(key);
    this.#add({ key, value: "", createRevision: 0, modRevision: this.#nextRevision, version: 0, lease: 0n });
  }

  #txn(request: TxnRequest): void {
    const succeeded = request.compare.every((compare) => this.#holds(compare));
    const operations = succeeded ? request.success : request.failure;
    // A transaction that puts under a lease that does not exist changes nothing.
    for (const { request: operation } of operations) {
      if (operation?.kind !== "requestPut") continue;
      const { lease } = operation.value;
      if (lease !== 0n && !this.#leases.has(lease)) return;
    }
    for (const { request: operation } of operations) {
      if (operation?.kind === "requestPut") this.#put(operation.value);
      else if (operation?.kind === "requestDeleteRange") this.#delete(operation.value);
      else if (operation?.kind === "requestTxn") this.#txn(operation.value);
    }
  }

  /** Nested transactions compare with the state before the outermost one, too. */
  #holds({ key, rangeEnd, result, targetUnion: target }: Compare): boolean {
    const found = this.range({ key: textOf(key), rangeEnd: textOf(rangeEnd) }, this.revision);
    if (target?.kind === "value" && found.length === 0) return false;
    const expected = target?.kind === "value" ? textOf(target.value) : (target?.value ?? 0);
    return (found.length === 0 ? [undefined] : found).every((version) => {
      const actual = version?.[target?.kind ?? "version"] ?? 0;
      const [isGreater, isLess] = [actual > expected, actual < expected];
      return [!isGreater && !isLess, isGreater, isLess, isGreater || isLess][result];
    });
  }

  #revoke(id: bigint): void {
    const lease = this.#leases.get(id);
    if (lease === undefined) return;
    this.#events.leaseRevoked(id, lease.keys.size > 0 ? this.#nextRevision : undefined);
    for (const key of [...lease.keys].sort()) this.#deleteKey(key);
    this.#leases.delete(id);
  }

  #add(version: Version): void {
    const versions = this.#keys.get(version.key);
    if (versions === undefined) this.#keys.set(version.key, [version]);
    else versions.push(version);
    this.#pending.push(version);
  }
}

function takesSpace(field: InternalField | undefined, data: Uint8Array, { start, end }: InternalRequestSpan): boolean {
  const puts = ({ success, failure }: TxnRequest): boolean =>
    [...success, ...failure].some(
      ({ request }) => request?.kind === "requestPut" || (request?.kind === "requestTxn" && puts(request.value)),
    );
  if (field === InternalField.txn) return puts(decodeTxnRequest(data, start, end));
  return field === InternalField.put || field === InternalField.leaseGrant;
}
