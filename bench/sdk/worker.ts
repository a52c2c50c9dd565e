/**
 * One client in a process of its own, which does a row whenever it is asked to: what the others have left to the garbage
 * collector, or taught the compiler, does not count for it.
 */

import { EtcdClient } from "@etcd-ts/client";
import { openEtcd3, openGrpcJs, openOurs, type SdkClient } from "./clients.js";

export const clients = { ours: openOurs, etcd3: openEtcd3, "grpc-js": openGrpcJs };

/** What to do, and against what. */
export interface Order {
  readonly client: keyof typeof clients;
  readonly row: string;
  readonly endpoint: string;
  readonly seconds: number;
  /** Revision of the first event that is watched. */
  readonly revision: number;
}

const callers = 100;
export const key = "sdk/key";
export const value = "x".repeat(256);
export const eventCount = 50_000;
/** One takes less time than some collections of garbage. */
const pastReadings = 4;
const liveWatches = 1_000;
const watcherCount = 1_000;

interface Subject extends Pick<Order, "seconds" | "revision"> {
  readonly client: SdkClient;
  /** Another one of ours. */
  readonly writer: EtcdClient;
  /** What was done so far was preparation. */
  readonly begin: () => void;
}

/** What is done, and how often it was in one run. */
export const rows: Readonly<Record<string, (subject: Subject) => Promise<number>>> = {
  "SDK: gets, 100 callers": getAgainAndAgain,
  "SDK: events as they happen, 1000 watches": watchLive,
  "SDK: events of the past, 1000 in an answer": async ({ client, revision }) => {
    for (let i = 0; i < pastReadings; i++) await watchPast(client, revision);
    return pastReadings * eventCount;
  },
  "SDK: 1000 watchers created": async ({ client }) => {
    await client.createWatchers(Array.from({ length: watcherCount }, (_, i) => `sdk/watched/${i}`));
    return watcherCount;
  },
};

/** Returns how often it was done in a second of CPU time. */
async function measureRun({ client: name, row, endpoint, ...subject }: Order): Promise<number> {
  const work = rows[row];
  if (work === undefined) throw new TypeError(`there is no row ${row}`);
  const client = clients[name](endpoint);
  const writer = new EtcdClient({ endpoints: [endpoint] });
  try {
    // Connected before it is measured.
    await client.get(key);
    let cpu = process.cpuUsage();
    const begin = (): void => {
      cpu = process.cpuUsage();
    };
    const count = await work({ ...subject, client, writer, begin });
    const { user, system } = process.cpuUsage(cpu);
    return (count * 1e6) / (user + system);
  } finally {
    writer.close();
    await client.close();
  }
}

/** Each caller gets a key again as soon as it has it. */
async function getAgainAndAgain({ client, seconds }: Subject): Promise<number> {
  let calls = 0;
  const endMs = performance.now() + seconds * 1000;
  const call = async (): Promise<void> => {
    while (performance.now() < endMs) {
      if ((await client.get(key)) !== value) throw new Error("the SDK read another value than it had put");
      calls++;
    }
  };
  await Promise.all(Array.from({ length: callers }, call));
  return calls;
}

function watchPast(client: SdkClient, revision: number): Promise<void> {
  return new Promise((resolve) => {
    let seen = 0;
    client.watch("sdk/events/", revision, 1, () => {
      if (++seen === eventCount) resolve();
    });
  });
}

/**
 * Each event is an answer of its own: the next key is put when all watches have seen the last. The puts cost the same beside
 * all clients, and little.
 */
async function watchLive({ client, writer, begin }: Subject): Promise<number> {
  let seen = 0;
  let onAllSeen = (): void => {};
  const putAndSee = async (): Promise<void> => {
    const allSeen = new Promise<void>((resolve) => {
      onAllSeen = resolve;
    });
    await writer.kv.put("sdk/live/key", value);
    await allSeen;
  };
  const { header } = await writer.kv.put(key, value);
  client.watch("sdk/live/", header.revision + 1, liveWatches, () => {
    if (++seen % liveWatches === 0) onAllSeen();
  });
  await putAndSee();
  begin();
  for (let i = 0; i < eventCount; i += liveWatches) await putAndSee();
  return eventCount;
}

// Also imported by who gives the orders, without a channel.
if (process.send !== undefined) {
  process.on("message", (order: Order) => {
    measureRun(order).then(
      (rate) => process.send?.(rate),
      (error: unknown) => {
        console.error(error);
        process.exit(1);
      },
    );
  });
}
