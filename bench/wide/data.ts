/** The keys and values of the wide benchmark. */

import { createWriteStream, readFileSync } from "node:fs";
import { join } from "node:path";
import { seededDraw } from "../../harness/random.js";
import { allRecords, type Dataset, pods, sendRecords } from "../large/driver.js";
import type { Pod } from "../large/pods.js";

export type DataName = "pods" | "values";

/** The small input of a row, and the one that is ten times as large. */
export const scales = [1, 10] as const;
export type Scale = (typeof scales)[number];

export interface Data extends Dataset {
  /** The records at scale 1. */
  readonly count: number;
  /** The puts in each of the transactions that store them. */
  readonly batch: number;
}

export interface User {
  readonly id: number;
  readonly name: string;
  readonly email: string;
  readonly plan: string;
  readonly active: boolean;
  logins: number;
  readonly tags: readonly string[];
  readonly createdAt: string;
}

const firstNames = ["Ada", "Bruno", "Chiara", "Dmitri", "Emeka", "Fatima", "Goran", "Hana", "Inés", "Jun"];
const lastNames = ["Almeida", "Becker", "Chowdhury", "Dubois", "Eriksen", "Fujita", "Garcia", "Haddad", "Ivanov"];

export const datasets: Readonly<Record<DataName, Data>> = {
  pods: { ...pods, name: "Pods", count: 350, batch: 10 },
  values: {
    name: "JSON values",
    prefix: "/users/",
    meanBytes: 190,
    count: 10_000,
    batch: 100,
    key: userKey,
    record: (number) => ({ key: userKey(number), value: Buffer.from(JSON.stringify(user(number))) }),
  },
};

/** About 170 bytes as JSON. */
export function user(id: number): User {
  const draw = seededDraw(id);
  const oneOf = (words: readonly string[]): string => words[Math.floor(draw() * words.length)] ?? "";
  const [first, last] = [oneOf(firstNames), oneOf(lastNames)];
  return {
    name: `${first} ${last}`,
    id,
    email: `${last.toLowerCase()}${id}@example.org`,
    plan: oneOf(["free", "team", "enterprise"]),
    active: draw() < 0.8,
    logins: Math.floor(draw() * 1000),
    tags: [oneOf(["eu", "us", "apac"]), oneOf(["beta", "stable"])],
    createdAt: new Date(1.6e12 + Math.floor(draw() * 1e11)).toISOString(),
  };
}

/** The keys sort in another order than they are written in. */
function userKey(number: number): Buffer {
  return Buffer.from(`/users/${(Math.imul(number, 0x9e3779b1) >>> 0).toString(16).padStart(8, "0")}`);
}

const made = new Map<DataName, readonly Pod[]>();

/** The first records, in the order in which they are written. */
export function recordsOf(name: DataName, count: number): readonly Pod[] {
  const all = made.get(name) ?? [...allRecords(datasets[name], datasets[name].count * scales[1], 1)];
  made.set(name, all);
  return all.slice(0, count);
}

/** The same in the order of their keys. */
export function sortedRecordsOf(name: DataName, count: number): readonly Pod[] {
  return recordsOf(name, count).toSorted((a, b) => Buffer.compare(a.key, b.key));
}

/** Writes all records to files, and returns the arguments with which `wideload` and sdk-worker.ts read them. */
export function writeDatasets(directory: string): Promise<string[]> {
  const written = (["pods", "values"] as const).map(async (name) => {
    const file = join(directory, `${name}.records`);
    await sendRecords(recordsOf(name, Number.POSITIVE_INFINITY), createWriteStream(file));
    return `${name}=${file}`;
  });
  return Promise.all(written);
}

/** Reads records as `wideload` does. Making Pods would leave 150 MB of templates on the heap, which each full collection visits. */
export function readDataset(files: readonly string[], name: DataName): Pod[] {
  const bytes = readFileSync(files.find((file) => file.startsWith(`${name}=`))?.slice(name.length + 1) ?? "");
  const records: Pod[] = [];
  for (let at = 0; at < bytes.length;) {
    const keyEnd = at + 8 + bytes.readUInt32BE(at);
    const end = keyEnd + bytes.readUInt32BE(at + 4);
    records.push({ key: bytes.subarray(at + 8, keyEnd), value: bytes.subarray(keyEnd, end) });
    at = end;
  }
  return records;
}
