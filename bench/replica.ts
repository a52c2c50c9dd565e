/**
 * The rows `--only replica`: what the clients of a replica cost the voters. Three voters take the same steady writes while
 * the replica has no clients, and while it serves watchers of the written keys and one linearizable list after another.
 */

import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { kv, messageBytes, watch } from "@etcd-ts/api";
import { EtcdClient } from "@etcd-ts/client";
import { addReplica } from "../harness/cluster/replica.js";
import { Trio } from "../harness/measurement/trio.js";
import { Member } from "../harness/member.js";
import { bytes, sendOn, Wire } from "./fairness/wire.js";
import { columnsOf, printFigure } from "./servers.js";
import { type Line, median } from "./table.js";

export interface ReplicaOptions {
  readonly command: readonly string[];
  readonly runs: number;
  readonly seconds: number;
  readonly directory: string;
  /** Multiplies the watchers and the size of the list. */
  readonly scale: number;
}

const listedKeys = 10_000;
const listedValueBytes = 4500;
const watchers = 10_000;
const watchConnections = 10;
/** Each put reaches a hundredth of the watchers. */
const writtenKeys = 100;
const putsPerSecond = 200;

const rows = [
  { name: "3 voters: CPU, their replica idle", unit: "%", lessIsBetter: true },
  { name: "3 voters: CPU, their replica under watchers and lists", unit: "%", lessIsBetter: true },
  {
    name: "3 voters: CPU with the replica under load, of that with it idle",
    unit: "%",
    lessIsBetter: true,
    limit: 120,
  },
  { name: "the replica under load: lists", unit: "/s", lessIsBetter: false },
  { name: "the replica under load: events", unit: "/s", lessIsBetter: false },
] as const;

export async function measureReplica(options: ReplicaOptions): Promise<readonly Line[]> {
  const { command, directory, runs, seconds, scale } = options;
  const trio = await Trio.start({ name: "voter", command, directory });
  const writer = new EtcdClient({ endpoints: [trio.leader.endpoint] });
  let replica: Member | undefined;
  try {
    replica = await Member.start({ ...(await addReplica(writer)), command, directory });
    for (let key = 0; key < listedKeys * scale; key += 100) {
      const put = (_: unknown, n: number) => writer.kv.put(`list/${key + n}`, randomBytes(listedValueBytes));
      await Promise.all(Array.from({ length: 100 }, put));
    }
    const phase = (): Promise<number> => votersCpuPercent(trio, writer, seconds * 10);
    // V8 compiles during the first writes.
    await phase();
    const figures: (readonly number[])[] = [];
    for (let run = 0; run < runs; run++) {
      const before = await phase();
      const loaded = await underLoad(replica, scale, phase);
      // The voters' cost drifts as their history grows, so the load lies between two idle phases.
      const idle = (before + (await phase())) / 2;
      const values = [idle, loaded.result, (100 * loaded.result) / idle, loaded.listRate, loaded.eventRate];
      for (const [column, row] of rows.entries()) printFigure("ours", { ...row, value: values[column] ?? Number.NaN });
      figures.push(values);
    }
    return rows.map((row, column) => {
      const value = median(figures.map((each) => each[column] ?? Number.NaN));
      return { ...row, ...columnsOf({ ours: { value } }) };
    });
  } finally {
    writer.close();
    await Promise.all([replica?.close(), trio.close()]);
  }
}

/** The CPU time of all voters for a fixed number of puts, as a share of the time that those are spread over. */
async function votersCpuPercent(trio: Trio, writer: EtcdClient, seconds: number): Promise<number> {
  const [beganMs, cpuSeconds, value] = [performance.now(), trio.cpuSeconds(), randomBytes(256)];
  for (let n = 0; n < seconds * putsPerSecond; n++) {
    const earlyMs = beganMs + (n * 1000) / putsPerSecond - performance.now();
    if (earlyMs > 0) await sleep(earlyMs);
    await writer.kv.put(`written/${n % writtenKeys}`, value);
  }
  return (100 * (trio.cpuSeconds() - cpuSeconds)) / seconds;
}

async function underLoad(
  replica: Member,
  scale: number,
  phase: () => Promise<number>,
): Promise<{ readonly result: number; readonly listRate: number; readonly eventRate: number }> {
  const lister = await Wire.open(replica);
  const wires = await Promise.all(Array.from({ length: watchConnections }, () => Wire.open(replica)));
  const counts = { lists: 0, events: 0 };
  const count = Math.ceil((watchers * scale) / watchConnections);
  try {
    await Promise.all(wires.map((wire, n) => openWatchers(wire, { first: n * count, count }, counts)));
    const beganMs = performance.now();
    const list = messageBytes(kv.range.request, { key: bytes("list/"), rangeEnd: bytes("list0") });
    let isOver = false;
    const listing = async (): Promise<void> => {
      for (; !isOver; counts.lists++) await lister.send(kv.range.path, list);
    };
    const writing = phase().finally(() => {
      isOver = true;
    });
    const [result] = await Promise.all([writing, listing()]);
    const seconds = (performance.now() - beganMs) / 1000;
    if (counts.events === 0) throw new Error("the watchers got no event");
    return { result, listRate: counts.lists / seconds, eventRate: counts.events / seconds };
  } finally {
    for (const wire of [lister, ...wires]) wire.channel.close();
  }
}

/** Resolves when all are created. From then on their events are counted. */
function openWatchers(
  wire: Wire,
  { first, count }: { readonly first: number; readonly count: number },
  counts: { events: number },
): Promise<void> {
  return new Promise((resolve, reject) => {
    let [requested, created] = [0, 0];
    const request = (): void => {
      while (requested < count) {
        const value = { key: bytes(`written/${(first + requested++) % writtenKeys}`) };
        if (!sendOn(call, messageBytes(watch.watch.request, { requestUnion: { kind: "createRequest", value } })))
          return;
      }
    };
    const onMessage = (message: Uint8Array): void => {
      const response = watch.watch.response.decode(message);
      counts.events += response.events.length;
      if (response.created && ++created === count) resolve();
    };
    const onEnd = ({ message }: { readonly message: string }): void => reject(new Error(message));
    const call = wire.channel.open(watch.watch.path, {}, { onMessage, onDrain: request, onEnd });
    request();
  });
}
