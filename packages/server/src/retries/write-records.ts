/**
 * The results of recently applied writes, by id, within a limit of age and of memory. When memory is full, the flows that
 * hold the most lose their large responses, and then their oldest records. The table remembers how far it has forgotten, so that it
 * can tell an id that is new from one that may be lost.
 */

import type { WriteId } from "@etcd-ts/api";
import { responseNotKept, type WriteResult } from "./results.js";
import { hashText } from "./write-id.js";

export interface WriteRecord extends WriteResult {
  readonly user: string;
  readonly fingerprint: number;
  readonly canonicalFingerprint: number;
  readonly digest: number;
  /** The index of the write's entry. */
  readonly index: number;
}

interface Stored extends WriteRecord {
  readonly name: string;
  readonly hasPosition: boolean;
  /** The monotonic time in whole seconds, so that V8 needs no heap number for it. */
  readonly seconds: number;
  readonly flow: FlowRecords;
  older: Stored | undefined;
  newer: Stored | undefined;
}

/** The records of one flow, as a list from the oldest to the newest. */
interface FlowRecords {
  readonly hash: number;
  bytes: number;
  oldest: Stored | undefined;
  newest: Stored | undefined;
  /** The records with a large response, oldest first. Most flows never have one. */
  large: Set<Stored> | undefined;
}

export const recordSecondsMax = 600;
/** What the objects of a record take beside its texts, and those of a response beside its bytes. */
const recordBytes = 200;
const fieldsBytes = 200;
const flowBytes = 150;
/** A response above this size takes the room of several ids. */
const smallResponseBytesMax = 1024;
const clientCounters = 4096;
/** A full table frees this part of its memory at once. */
const evictedPart = 1 / 64;
const expiredPerCallMax = 5000;

export class WriteRecords {
  readonly #bytesMax: number;
  /** The oldest record comes first. */
  readonly #records = new Map<string, Stored>();
  readonly #flows = new Map<number, FlowRecords>();
  /** The flows by the number of binary digits in their size. */
  readonly #bySize: Set<FlowRecords>[] = [];
  /** The highest index that was forgotten, for the clients that hash to each counter. */
  #forgottenIndexes: Float64Array | undefined;
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get bytes(): number {
    return this.#bytes + this.#flows.size * flowBytes;
  }

  get(name: string): WriteRecord | undefined {
    return this.#records.get(name);
  }

  /** No record with a position and a later index has been dropped for the client of this id. */
  forgottenIndex(name: string): number {
    return this.#forgottenIndexes?.[counterOf(name)] ?? 0;
  }

  /** Replaces an earlier record of the same name. Returns how many records were evicted to make room. */
  add(id: WriteId, index: number, { revision, fields, refusal }: WriteResult, nowMs: number): number {
    const { name, user, fingerprint, canonicalFingerprint, digest } = id;
    const replaced = this.#records.get(name);
    if (replaced !== undefined) this.#drop(replaced);
    const flow = this.#flowOf(id.flow);
    const record: Stored = {
      name,
      user,
      fingerprint,
      canonicalFingerprint,
      digest,
      index,
      revision,
      fields,
      refusal,
      hasPosition: id.positionIndex > 0,
      seconds: Math.ceil(nowMs / 1000),
      flow,
      older: flow.newest,
      newer: undefined,
    };
    if (flow.newest === undefined) flow.oldest = record;
    else flow.newest.newer = record;
    flow.newest = record;
    if (fields.length > smallResponseBytesMax) flow.large = (flow.large ?? new Set()).add(record);
    this.#records.set(name, record);
    this.#resize(flow, bytesOf(record));
    return this.bytes > this.#bytesMax ? this.#evict() : 0;
  }

  /** Call this at every tick. */
  expire(nowMs: number): void {
    let left = expiredPerCallMax;
    for (const record of this.#records.values()) {
      if (record.seconds + recordSecondsMax > nowMs / 1000 || left-- === 0) return;
      this.#drop(record);
    }
  }

  dropWithoutPosition(): void {
    for (const record of this.#records.values()) if (!record.hasPosition) this.#drop(record);
  }

  #flowOf(hash: number): FlowRecords {
    let flow = this.#flows.get(hash);
    if (flow === undefined) {
      flow = { hash, bytes: 0, oldest: undefined, newest: undefined, large: undefined };
      this.#flows.set(hash, flow);
    }
    return flow;
  }

  #evict(): number {
    const before = this.#records.size;
    const target = this.#bytesMax * (1 - evictedPart);
    while (this.bytes > target) {
      for (const flow of this.#bySize.findLast((flows) => flows !== undefined && flows.size > 0) ?? []) {
        const [large] = flow.large ?? [];
        if (large === undefined) this.#drop(flow.oldest as Stored);
        else this.#dropResponse(large);
        if (this.bytes <= target) break;
      }
    }
    return before - this.#records.size;
  }

  #dropResponse(record: Stored): void {
    const before = bytesOf(record);
    Object.assign(record, responseNotKept);
    record.flow.large?.delete(record);
    this.#resize(record.flow, bytesOf(record) - before);
  }

  #drop(record: Stored): void {
    const { name, flow, older, newer } = record;
    this.#records.delete(name);
    flow.large?.delete(record);
    if (older === undefined) flow.oldest = newer;
    else older.newer = newer;
    if (newer === undefined) flow.newest = older;
    else newer.older = older;
    this.#resize(flow, -bytesOf(record));
    if (!record.hasPosition) return;
    this.#forgottenIndexes ??= new Float64Array(clientCounters);
    this.#forgottenIndexes[counterOf(name)] = Math.max(this.forgottenIndex(name), record.index);
  }

  #resize(flow: FlowRecords, bytes: number): void {
    const from = sizeClass(flow.bytes);
    flow.bytes += bytes;
    this.#bytes += bytes;
    const to = sizeClass(flow.bytes);
    if (to === from) return;
    this.#bySize[from]?.delete(flow);
    if (flow.bytes === 0) return void this.#flows.delete(flow.hash);
    this.#bySize[to] ??= new Set();
    this.#bySize[to].add(flow);
  }
}

function bytesOf({ name, user, fields }: Stored): number {
  return recordBytes + name.length + user.length + (fields.length === 0 ? 0 : fieldsBytes + fields.length);
}

function sizeClass(bytes: number): number {
  return 32 - Math.clz32(bytes);
}

/** The keys of one client are alike up to their last dot. */
function counterOf(name: string): number {
  const dot = name.lastIndexOf(".");
  return hashText(name, dot < 0 ? name.length : dot) % clientCounters;
}
