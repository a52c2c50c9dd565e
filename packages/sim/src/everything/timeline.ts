/**
 * One cluster, from its founding until it is lost. A restore, a recovery or a forced start begins another timeline,
 * whose model begins with a state of an earlier one.
 */

import { decodeKeyValue } from "@etcd-ts/api/mvccpb";
import { decodeLeaseRow, decodeRevisionKey } from "@etcd-ts/store";
import { Auditor, difference } from "../auditor.js";
import { seenKey } from "../client.js";
import type { Fact, SeenKey } from "../history.js";
import type { StateModel } from "../model.js";
import { RaftAuditor } from "../raft-auditor.js";
import { textOf } from "../text.js";
import type { World } from "../world.js";

/** The model after one of its entries. */
export interface Moment {
  readonly timeline: Timeline;
  readonly index: number;
}

export interface TimelineStart {
  /** Undefined for a cluster that begins empty. */
  readonly from?: Moment;
  /** It is set for a restore, a recovery and a forced start. */
  readonly jump?: {
    readonly revision: number;
    readonly removed: readonly bigint[];
    /** The data of the entries that are applied above the new revision. */
    readonly applied: readonly (Uint8Array | undefined)[];
  };
  /** Entries of the log that are there at the start. */
  readonly firstEntries: number;
  readonly clusterId: bigint;
}

const clockRateMax = 1.06;
const allKeys = { key: "", rangeEnd: "\0" };

export class Timeline {
  readonly auditor: Auditor;
  readonly raft: RaftAuditor;
  readonly clusterId: bigint;
  /** The model's index of an entry, less its index in the log. */
  readonly indexOffset: number;
  /** The index at which a jump has begun it, or 0. A survivor that has applied less still has the earlier timeline's data. */
  readonly recoveryIndex: number;
  /** What changes without a revision, by the model's index. */
  readonly #unversioned: Unversioned[];
  /** The highest revision that a leader has reported as backed up. */
  shippedRevision = 0;

  constructor(start: TimelineStart, world: World, violation: (reason: string) => void) {
    const { from, firstEntries, jump } = start;
    this.clusterId = start.clusterId;
    this.auditor = new Auditor({ clockRateMax, violation });
    const { model } = this;
    this.#unversioned =
      from === undefined ? [unversionedOf(model)] : from.timeline.#unversioned.slice(0, from.index + 1);
    if (from !== undefined) model.replay(from.timeline.model, from.index);
    if (jump !== undefined) {
      model.bump(jump.revision, jump.removed);
      this.#noteUnversioned();
    }
    for (const data of jump?.applied ?? []) {
      model.apply(data);
      this.#noteUnversioned();
    }
    this.recoveryIndex = jump === undefined ? 0 : firstEntries;
    this.indexOffset = model.index - this.recoveryIndex;
    this.raft = new RaftAuditor(firstEntries, {
      committed: ({ index, term, data, type }) =>
        this.observe({ kind: "commit", index, term, data: type === 0 ? data : undefined, at: world.now }),
      revisionAt: (index) => (index < firstEntries ? undefined : model.revisionAt(index + this.indexOffset)),
      violation,
    });
    if (jump !== undefined) this.raft.beginRecovered();
  }

  get model(): StateModel {
    return this.auditor.model;
  }

  observe(fact: Fact): void {
    this.auditor.observe(fact);
    if (fact.kind === "commit") this.#noteUnversioned();
  }

  /** When the cluster had this state at a revision, or why it never had it. */
  find(
    state: StoredState,
    revision: number,
    options: { readonly isExact: boolean; readonly except: string },
  ): Moment | string {
    const { model } = this;
    const indexes = this.#unversioned.flatMap((_, index) => (model.revisionAt(index) === revision ? [index] : []));
    if (indexes.length === 0) return `there was no revision ${revision}`;
    const isCompared = ({ key }: SeenKey): boolean => key !== options.except;
    const wrong = difference(model.range(allKeys, revision).filter(isCompared), state.keys.filter(isCompared));
    if (wrong !== undefined) return wrong;
    const described = indexes.map((each) => describe(this.#unversioned[each] as Unversioned));
    const index = options.isExact ? indexes[described.lastIndexOf(state.unversioned)] : indexes.at(-1);
    if (index !== undefined) return { timeline: this, index };
    return `${state.unversioned} instead of ${[...new Set(described)].join(" or ")}`;
  }

  #noteUnversioned(): void {
    this.#unversioned[this.model.index] = unversionedOf(this.model);
  }
}

/** What the rows of a database hold. Those of keys must come in order. */
export class StoredState {
  readonly #keys = new Map<string, SeenKey>();
  readonly #leases: bigint[] = [];
  readonly #alarms: string[] = [];
  readonly #auth = { isOn: false, revision: 1 };

  readonly add = (bucket: string, key: Uint8Array, value: Uint8Array): undefined => {
    if (bucket === "lease") this.#leases.push(decodeLeaseRow(value).id);
    if (bucket === "alarm") this.#alarms.push(textOf(key));
    if (bucket === "auth" && textOf(key) === "authEnabled") this.#auth.isOn = value[0] === 1;
    if (bucket === "auth" && textOf(key) === "authRevision")
      this.#auth.revision = Number(Buffer.from(value).readBigUInt64BE());
    if (bucket !== "key" || value.length === 0) return;
    const seen = seenKey(decodeKeyValue(value));
    if (decodeRevisionKey(key).tombstone) this.#keys.delete(seen.key);
    else this.#keys.set(seen.key, seen);
  };

  get keys(): readonly SeenKey[] {
    return [...this.#keys.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
  }

  get unversioned(): string {
    return describe({ leaseIds: this.#leases, alarmCount: this.#alarms.length, ...this.#auth });
  }
}

interface Unversioned {
  readonly leaseIds: readonly bigint[];
  readonly alarmCount: number;
  /** Of authentication. */
  readonly isOn: boolean;
  readonly revision: number;
}

function unversionedOf(model: StateModel): Unversioned {
  const { isOn, revision } = model.permissions;
  return { leaseIds: model.leaseIds(), alarmCount: model.alarms.length, isOn, revision };
}

function describe({ leaseIds, alarmCount, isOn, revision }: Unversioned): string {
  const leases = leaseIds.map(String).sort();
  return `leases [${leases}], ${alarmCount} alarms, authentication ${isOn ? "on" : "off"} at revision ${revision}`;
}
