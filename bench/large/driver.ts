/** Runs etcd's own Go client (tests/interop/go/largeload) and feeds it the same generated records for either server. */

import { spawn } from "node:child_process";
import { createCipheriv } from "node:crypto";
import { once } from "node:events";
import { Readable, type Writable } from "node:stream";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { goProgram } from "../go-program.js";
import { type Pod, pod, podKey, podPrefix } from "./pods.js";

export interface Dataset {
  readonly name: string;
  readonly prefix: string;
  /** Of key and value together. */
  readonly meanBytes: number;
  key(number: number): Buffer;
  record(number: number, version: number): Pod;
}

export interface Driven {
  readonly failed: number;
  readonly firstError: string;
  readonly failedUpdates: number;
  /** When each failed call began, by the wall clock. */
  readonly failedBeganMs: readonly number[];
  /** Of the updates. */
  readonly p99Ms: number;
  readonly getP99Ms: number;
  /** What each list took, until its end or its failure. */
  readonly listsMs: readonly number[];
  /** How often a long list went on at a newer revision. */
  readonly continued: number;
  /** Of `saturate`. */
  readonly callsPerSecond: number;
  readonly ms: number;
}

export const pods: Dataset = { name: "pods", prefix: podPrefix, meanBytes: 14_850, key: podKey, record: pod };
export const randomValues: Dataset = randomDataset("random 2 kB values", "/random/", 2048);
export const largeValues: Dataset = randomDataset("random 15 kB values", "/large/", 15_000);
export const smallWrites: Dataset = randomDataset("small writes", "/writes/", 224);
export const smallKeys: Dataset = randomDataset("small keys", "/small/", 16);

/** Smaller values that compress: the first bytes of each pod. */
export function podHeads(valueBytes: number): Dataset {
  const record = (number: number, version: number): Pod => {
    const { key, value } = pod(number, version);
    return { key, value: value.subarray(0, valueBytes) };
  };
  return { name: `${valueBytes} B of each pod`, prefix: podPrefix, meanBytes: 65 + valueBytes, key: podKey, record };
}

/** Keys have 45 bytes and come in no order. Values cannot be compressed. */
function randomDataset(name: string, prefix: string, valueBytes: number): Dataset {
  const zeros = Buffer.alloc(valueBytes);
  const stream = (): ReturnType<typeof createCipheriv> =>
    createCipheriv("aes-128-ctr", Buffer.alloc(16), Buffer.alloc(16));
  let random = stream();
  const key = (number: number): Buffer => {
    const id = (Math.imul(number, 0x9e3779b1) >>> 0).toString(16).padStart(8, "0");
    return Buffer.from(`${prefix}tenant-${id.slice(0, 3)}/objects/${id}-`.padEnd(45, String(number)));
  };
  return {
    name,
    prefix,
    meanBytes: 45 + valueBytes,
    key,
    record: (number, version) => {
      // Each server's data begins with this record, so that both get the same bytes.
      if (number === 0 && version === 0) random = stream();
      return { key: key(number), value: random.update(zeros) };
    },
  };
}

/** Go keeps up to 15,000 entries in memory and in its WAL, so larger transactions would exhaust the machine. */
const largeTxnPuts = 4;

/** Writes records 0 to `count`, `versions` times over. */
export function fill(
  endpoint: string,
  data: Dataset,
  count: number,
  { versions = 1, txnPuts = data === largeValues || data === pods ? largeTxnPuts : 100 } = {},
): Promise<Driven> {
  return drive([endpoint, "fill", String(txnPuts)], allRecords(data, count, versions));
}

export function* allRecords(data: Dataset, count: number, versions: number): Generator<Pod> {
  for (let version = 0; version < versions; version++) {
    for (let number = 0; number < count; number++) yield data.record(number, version);
  }
}

/** Updates and gets in turn, all over the keys. They are made beforehand, since making a pod costs as much as storing it. */
export function loadRecords(data: Dataset, count: number, updates: number): readonly Pod[] {
  return Array.from({ length: updates }, (_, i) => {
    const read = (i * 7_368_787 + 1) % count;
    return [
      data.record((i * 1_000_003) % count, 2 + Math.floor(i / count)),
      { key: data.key(read), value: Buffer.alloc(0) },
    ];
  }).flat();
}

/**
 * Sends `records` at `rate` updates and as many gets a second, beside paged lists and a watch: once, or over and over
 * while `goesOn`.
 */
export function load(
  endpoint: string,
  data: Dataset,
  records: readonly Pod[],
  { rate = 1000, goesOn }: { readonly rate?: number; readonly goesOn?: () => boolean } = {},
): Promise<Driven> {
  function* repeated(): Generator<Pod> {
    for (let at = 0; goesOn?.() ?? at < records.length; at++) yield records[at % records.length] as Pod;
  }
  return drive([endpoint, "load", data.prefix, String(2 * rate)], repeated());
}

export interface MixedLoad {
  /** How many keys there are. */
  readonly count: number;
  /** The part of the full load: of its updates, its gets and the keys of its lists. */
  readonly share: number;
  /** Gets the seconds of load that have been sent. */
  goesOn(seconds: number): boolean;
}

/** Continues from one load to the next, so that none reads just the keys that the one before has brought into memory. */
let mixedUpdates = 0;

const madeValues = new Map<Dataset, readonly Buffer[]>();

/** They are made once, since making a pod costs as much as storing it. They repeat too seldom to compress any better. */
function updateValues(data: Dataset): readonly Buffer[] {
  const values = madeValues.get(data) ?? Array.from({ length: 4000 }, (_, number) => data.record(number, 2).value);
  madeValues.set(data, values);
  return values;
}

/**
 * 1,000 updates and 1,000 gets a second all over the keys, a watch with previous values, a list of 20,000 keys every 5 s
 * and a compaction every 14 s.
 */
export function mixedLoad(endpoints: string, data: Dataset, { count, share, goesOn }: MixedLoad): Promise<Driven> {
  const rate = Math.ceil(1000 * share);
  const values = updateValues(data);
  function* records(): Generator<Pod> {
    for (let sent = 0; goesOn(sent / rate); sent++) {
      const i = mixedUpdates++;
      yield { key: data.key((i * 1_000_003) % count), value: values[i % values.length] as Buffer };
      yield { key: data.key((i * 7_368_787 + 1) % count), value: Buffer.alloc(0) };
    }
  }
  const listKeys = Math.min(count, Math.ceil(20_000 * share));
  return drive([endpoints, "mixed", data.prefix, String(2 * rate), String(listKeys)], records());
}

/** 100 gets a second of four keys. Their first reads, which may be cold, are less than 1 % of 5 s or more. */
export function hotGets(endpoints: string, data: Dataset, seconds: number): Promise<Driven> {
  const rate = 100;
  const hot = [0, 1, 2, 3].map((number) => ({ key: data.key(number), value: Buffer.alloc(0) }));
  const gets = Array.from({ length: Math.ceil((seconds * rate) / hot.length) }, () => hot).flat();
  return drive([endpoints, "send", String(rate)], gets);
}

/** Reads the first keys in pages of 500. */
export function list(endpoint: string, data: Dataset, keys: number): Promise<Driven> {
  return drive([endpoint, "list", data.prefix, String(keys)], []);
}

/** The same, for a list that outlasts the history. After a compaction it goes on at the current revision. */
export function longList(endpoint: string, data: Dataset, keys: number): Promise<Driven> {
  return drive([endpoint, "long-list", data.prefix, String(keys)], []);
}

/** Repeats the records from 64 callers. */
export function saturate(endpoint: string, records: readonly Pod[], seconds: number): Promise<Driven> {
  return drive([endpoint, "saturate", String(seconds)], records);
}

export async function compact(endpoint: string): Promise<number> {
  const { failed, firstError, ms } = await drive([endpoint, "compact"], []);
  if (failed > 0) throw new Error(`the compaction failed: ${firstError}`);
  return ms;
}

async function drive(args: readonly string[], records: Iterable<Pod>): Promise<Driven> {
  const child = spawn(goProgram("largeload"), args, { stdio: ["pipe", "pipe", "inherit"] });
  const input = sendRecords(records, child.stdin);
  const [output, [code]] = await Promise.all([text(child.stdout), once(child, "close"), input]);
  if (code !== 0) throw new Error(`largeload ${args.join(" ")} exited with ${code}`);
  const driven = JSON.parse(output) as Driven;
  console.error(`  largeload ${args.slice(1).join(" ")} took ${(driven.ms / 1000).toFixed(1)} s`);
  return driven;
}

/** Writes records as tests/interop/go/records reads them, and ends the input. */
export function sendRecords(records: Iterable<Pod>, input: Writable): Promise<void> {
  return pipeline(Readable.from(framed(records), { highWaterMark: 1 }), input);
}

function* framed(records: Iterable<Pod>): Generator<Buffer> {
  let parts: Buffer[] = [];
  let bytes = 0;
  for (const { key, value } of records) {
    const sizes = Buffer.allocUnsafe(8);
    sizes.writeUInt32BE(key.length, 0);
    sizes.writeUInt32BE(value.length, 4);
    parts.push(sizes, key, value);
    bytes += key.length + value.length;
    if (bytes < 32 * 1024) continue;
    yield Buffer.concat(parts);
    parts = [];
    bytes = 0;
  }
  if (parts.length > 0) yield Buffer.concat(parts);
}
