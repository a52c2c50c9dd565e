/** Judges what retrying clients are told by the committed log, in which each write has a value or a lease id of its own. */

import { InternalField, InternalRequestSpan, scanInternalRequest } from "@etcd-ts/api";
import { decodeLeaseGrantRequest, decodeLeaseRevokeRequest } from "@etcd-ts/api/etcdserverpb";
import type { StateModel } from "../model.js";

/** Counts how often each write is applied, by its value. */
export class WriteChecker {
  readonly #model: StateModel;
  readonly #violation: (reason: string) => void;
  readonly #revisions = new Map<string, number>();
  /** Values whose clients were told that they were not written. */
  readonly #denied = new Map<string, string>();
  /** The lease calls that are counted, by the names that stand for their values. */
  readonly #leaseCalls = new Set<string>();
  readonly #span = new InternalRequestSpan();
  #checkedRevision = 0;

  constructor(model: StateModel, violation: (reason: string) => void) {
    this.#model = model;
    this.#violation = violation;
  }

  /** Begins to count the entries of a lease call, which nobody else may make. Returns the name that stands for its value. */
  countLeaseCall(kind: "grant" | "revoke", id: bigint): string {
    this.#leaseCalls.add(`${kind} ${id}`);
    return `${kind} ${id}`;
  }

  /** A client has got the result of applying its lease call. */
  leaseCallDone(name: string): void {
    if (!this.#revisions.has(name)) this.#violation(`${name} has a result, and is not in the log`);
  }

  /** To be called after each committed entry. */
  committed(data: Uint8Array | undefined): void {
    const leaseCall = this.#leaseCallIn(data);
    if (leaseCall !== undefined && this.#leaseCalls.has(leaseCall)) this.#applied(leaseCall);
    const { revision } = this.#model;
    if (revision === this.#checkedRevision) return;
    this.#checkedRevision = revision;
    for (const { key, value, version } of this.#model.changes(revision)) {
      // The values of the other clients count too, since their members may propose them again. Only recovery.ts repeats one.
      if (version !== 0 && key !== "z") this.#applied(value);
    }
  }

  /** A client was told that its write made this revision, and replaced that value. */
  done(key: string, value: string, revision: number, previous: string | undefined): void {
    const applied = this.#revisions.get(value);
    if (applied !== revision) this.#violation(`write ${value} was applied at ${applied}, and reported at ${revision}`);
    this.read(key, previous, revision - 1);
  }

  /** A response to a write showed this value. */
  read(key: string, value: string | undefined, revision: number): void {
    const stored = this.#model.get(key, revision)?.value;
    if (value !== stored) this.#violation(`a response shows ${key} at ${revision} as ${value}, and it was ${stored}`);
  }

  notDone(value: string, why: string): void {
    this.#denied.set(value, why);
    this.#checkDenial(value);
  }

  #leaseCallIn(data: Uint8Array | undefined): string | undefined {
    if (data === undefined || data.length === 0 || this.#leaseCalls.size === 0) return undefined;
    scanInternalRequest(data, 0, data.length, this.#span);
    const { field, start, end } = this.#span;
    if (field === InternalField.leaseGrant) return `grant ${decodeLeaseGrantRequest(data, start, end).id}`;
    return field === InternalField.leaseRevoke ? `revoke ${decodeLeaseRevokeRequest(data, start, end).id}` : undefined;
  }

  #applied(value: string): void {
    const { revision } = this.#model;
    const first = this.#revisions.get(value);
    if (first !== undefined) this.#violation(`write ${value} was applied twice, at ${first} and ${revision}`);
    this.#revisions.set(value, revision);
    this.#checkDenial(value);
  }

  #checkDenial(value: string): void {
    const why = this.#denied.get(value);
    if (why !== undefined && this.#revisions.has(value)) this.#violation(`write ${value} was applied, but ${why}`);
  }
}
