/** Clusters whose members hold data as a release without checksums leaves them, with a wrong value in some. */

import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { BatchWriter, BufferedBackend, createNodeEnv, openLmdbDatabase, tableNames } from "@etcd-ts/server/internal";
import { Cluster, type ClusterMember, until } from "../cluster/cluster.js";
import { databaseFile } from "./damage.js";

export const [rightValue, wrongValue] = ["balance=100", "balance=101"] as const;

/** A cluster that has `rightValue` under the key `victim`. */
export async function startWithValue(size: number, flags: readonly string[] = []): Promise<Cluster> {
  const cluster = await Cluster.start({ kinds: Array.from({ length: size }, () => "ours"), flags });
  await cluster.members[0]?.client.kv.put("victim", rightValue);
  await cluster.caughtUp();
  return cluster;
}

export async function stopAll(members: readonly ClusterMember[]): Promise<void> {
  await Promise.all(members.map(({ process }) => process.stop()));
}

export async function bootAll(members: readonly ClusterMember[]): Promise<void> {
  await Promise.all(members.map(({ process }) => process.boot()));
}

/** Gives a stopped member a database in data format 1, without checksums, of which nothing is recorded. */
export async function makeFormatOne({ process }: ClusterMember): Promise<void> {
  const directory = dirname(databaseFile(process.dataDirectory));
  const source = await createNodeEnv({ logLevel: "error" }).openDatabase(directory);
  const batch = new BatchWriter();
  for (const table of tableNames.keys()) {
    source.scan(table, new Uint8Array(), undefined, (key, value) => {
      batch.add(table, key, value);
      return true;
    });
  }
  await source.close();
  for (const name of readdirSync(directory)) rmSync(join(directory, name));
  const raw = await openLmdbDatabase(directory, { format: 1 });
  await raw.commit(batch.upTo(batch.place));
  await raw.close();
  writeFileSync(join(dirname(directory), "CURRENT"), `${basename(directory)}\n`);
}

/** Turns `rightValue` into `wrongValue` in a stopped member, where no checksum notices it. */
export async function changeValue({ process }: ClusterMember): Promise<void> {
  const { clock, digest, openDatabase } = createNodeEnv({ logLevel: "error" });
  const database = await openDatabase(dirname(databaseFile(process.dataDirectory)));
  const onFailure = (error: Error): void => {
    throw error;
  };
  const backend = new BufferedBackend({ clock, digest, database, onFailure });
  let record = Buffer.alloc(0);
  backend.scanRecords(2, 0, 3, (_main, _sub, _tombstone, value) => {
    record = Buffer.from(value);
    return false;
  });
  record.write(wrongValue, record.indexOf(rightValue));
  backend.putRecord(2, 0, false, record);
  const term = Buffer.from(backend.get("meta", Buffer.from("term")) ?? []).readBigUInt64BE();
  backend.sealEntry(backend.durableIndex, Number(term));
  await backend.close();
}

export function loseDatabase({ process }: ClusterMember): void {
  rmSync(databaseFile(process.dataDirectory));
}

/** Whether the database that was converted from data format 1 is still beside the live one. */
export function keepsFormatOne({ process }: ClusterMember): boolean {
  const directory = dirname(databaseFile(process.dataDirectory));
  const { convertedFrom } = JSON.parse(readFileSync(join(directory, "STATE"), "utf8")) as { convertedFrom?: string };
  return convertedFrom !== undefined && existsSync(join(dirname(directory), convertedFrom, "data.mdb"));
}

/** What the member has made durable. */
export function recordedState({ process }: ClusterMember): string | undefined {
  try {
    const text = readFileSync(join(dirname(databaseFile(process.dataDirectory)), "STATE"), "utf8");
    return (JSON.parse(text) as { readonly state: string }).state;
  } catch {
    return undefined;
  }
}

export async function valueAt({ client }: ClusterMember): Promise<string> {
  return Buffer.from((await client.kv.get("victim", { serializable: true })).kvs[0]?.value ?? []).toString();
}

export async function eventually(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
  await until(what, 60_000, async () => (await holds()) || undefined);
}

/** `sample`: a whole line of `/metrics`. */
export function untilMetric({ name, process }: ClusterMember, sample: string): Promise<void> {
  return eventually(
    `${sample} at ${name}`,
    async () => (await process.get("/metrics"))?.body.includes(`\n${sample}\n`) === true,
  );
}

export function untilLogged({ name, process }: ClusterMember, text: string): Promise<void> {
  return eventually(`"${text}" at ${name}`, () => readFileSync(process.logFile, "utf8").includes(text));
}
