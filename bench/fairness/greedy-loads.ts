/** What the greedy client does, all on one connection. */

import { randomBytes } from "node:crypto";
import { setMaxListeners } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { kv, lease, lock, messageBytes, watch } from "@etcd-ts/api";
import type { RequestOpInit } from "@etcd-ts/api/etcdserverpb";
import { bytes, sendOn, type Wire } from "./wire.js";

export interface Run {
  readonly wire: Wire;
  /** True once no more work is to be begun. */
  isOver(): boolean;
  /** Counts finished work, in the unit of the load. */
  done(units: number): void;
  failed(error: unknown): void;
}

export interface GreedyLoad {
  readonly unit: string;
  readonly prepare?: (wire: Wire) => Promise<void>;
  readonly run: (run: Run) => Promise<void>;
}

const watchedKeys = 1000;
const eventsPerKey = 5;

/** `scale` multiplies the numbers of callers, keys, watchers and waiters. */
export function greedyLoads(scale = 1): Readonly<Record<string, GreedyLoad>> {
  const n = (count: number): number => Math.ceil(count * scale);
  return {
    "large lists": {
      unit: "lists of 40 MB",
      prepare: (wire) => times(n(10_000), (i) => wire.send(kv.put.path, put(`list/${i}`, 4000))),
      run: (run) => {
        const list = messageBytes(kv.range.request, prefix("list"));
        return callers(run, n(32), kv.range.path, () => list);
      },
    },
    "large puts": {
      unit: "puts of 100 kB",
      run: (run) => callers(run, n(256), kv.put.path, (i) => put(`large/${i}`, 1e5)),
    },
    "small puts": { unit: "puts", run: (run) => callers(run, n(1000), kv.put.path, (i) => put(`small/${i}`, 256)) },
    "transactions of large values": {
      unit: "txns of 1.4 MB",
      run: (run) => callers(run, n(8), kv.txn.path, () => txn(tree([100], "v", 14_000))),
    },
    "transactions of many operations": {
      unit: "txns of 1.4 MB",
      run: (run) => {
        const request = txn(tree([42, 42, 42], "t", 0));
        return callers(run, n(2), kv.txn.path, () => request);
      },
    },
    "watchers catching up": {
      unit: "events",
      prepare: (wire) =>
        times(watchedKeys * eventsPerKey, (i) => wire.send(kv.put.path, put(`watched/${i % watchedKeys}`, 64))),
      run: async (run) => {
        while (!run.isOver()) await Promise.all(Array.from({ length: 10 }, () => catchUp(run, n(10_000))));
      },
    },
    "lock waiters": {
      unit: "waiters queued",
      prepare: (wire) => times(n(5000), (i) => wire.call(lease.leaseGrant, { id: BigInt(i + 1), ttl: 3600 })),
      run: async (run) => {
        while (!run.isOver()) await queueForLock(run, `lock-${randomBytes(4).toString("hex")}`, n(5000));
      },
    },
  };
}

/** Each caller repeats its request. */
async function callers(run: Run, count: number, path: string, requestOf: (i: number) => Uint8Array): Promise<void> {
  const caller = async (request: Uint8Array): Promise<void> => {
    while (!run.isOver()) await run.wire.send(path, request).then(() => run.done(1), run.failed);
  };
  await Promise.all(Array.from({ length: count }, (_, i) => requestOf(i)).map(caller));
}

/** Creates watchers at revision 1 on one stream, and ends it when they have all their events. */
async function catchUp(run: Run, count: number): Promise<void> {
  let created = 0;
  let eventsLeft = count * eventsPerKey;
  const create = (): void => {
    while (created < count) {
      const value = { key: bytes(`watched/${created++ % watchedKeys}`), startRevision: 1 };
      if (!sendOn(call, messageBytes(watch.watch.request, { requestUnion: { kind: "createRequest", value } }))) return;
    }
  };
  const call = run.wire.channel.open(
    watch.watch.path,
    {},
    {
      onMessage: (message) => {
        const { length } = watch.watch.response.decode(message).events;
        eventsLeft -= length;
        run.done(length);
      },
      onDrain: create,
      onEnd: (status) => {
        if (eventsLeft > 0 && !run.isOver()) run.failed(status.message);
      },
    },
  );
  create();
  while (eventsLeft > 0 && !call.ended && !run.isOver()) await sleep(20);
  call.cancel();
}

/** All waiters ask for one lock, and give up when the last is in its queue. */
async function queueForLock(run: Run, name: string, lockWaiters: number): Promise<void> {
  const controller = new AbortController();
  const { signal } = controller;
  setMaxListeners(0, signal);
  let failures = 0;
  const waiting = Array.from({ length: lockWaiters }, (_, i) =>
    run.wire.call(lock.lock, { name: bytes(name), lease: BigInt(i + 1) }, { signal }).catch((error: unknown) => {
      if (signal.aborted) return;
      failures++;
      run.failed(error);
    }),
  );
  for (let queued = 0; queued + failures < lockWaiters && !run.isOver(); await sleep(50)) {
    const { count } = await run.wire.call(kv.range, { ...prefix(name), countOnly: true, serializable: true });
    run.done(count - queued);
    queued = count;
  }
  controller.abort();
  await Promise.all(waiting);
}

async function times(count: number, call: (i: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  const caller = async (): Promise<void> => {
    while (next < count) await call(next++);
  };
  await Promise.all(Array.from({ length: 100 }, caller));
}

function prefix(name: string): { readonly key: Uint8Array; readonly rangeEnd: Uint8Array } {
  return { key: bytes(`${name}/`), rangeEnd: bytes(`${name}0`) };
}

function put(key: string, valueBytes: number): Uint8Array {
  return messageBytes(kv.put.request, { key: bytes(key), value: randomBytes(valueBytes) });
}

function txn(success: RequestOpInit[]): Uint8Array {
  return messageBytes(kv.txn.request, { success });
}

/** Puts in nested transactions, with so many operations at each level. `--max-txn-ops` limits their sum. */
function tree([width = 0, ...below]: readonly number[], key: string, valueBytes: number): RequestOpInit[] {
  return Array.from({ length: width }, (_, i): RequestOpInit => {
    const name = `${key}/${String(i).padStart(2, "0")}`;
    if (below.length > 0) return { request: { kind: "requestTxn", value: { success: tree(below, name, valueBytes) } } };
    return { request: { kind: "requestPut", value: { key: bytes(name), value: randomBytes(valueBytes + 1) } } };
  });
}
