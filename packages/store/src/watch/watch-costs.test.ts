/** The memory that stalled watchers hold, and the rows that resuming watchers read, on the real store. */

import { crc32c } from "@etcd-ts/api";
import { decodeWatchResponse } from "@etcd-ts/api/etcdserverpb";
import { describe, expect, it, vi } from "vitest";
import { MemoryBackend } from "../memory-backend.js";
import { Mvcc } from "../mvcc/mvcc.js";
import { whole } from "../testing/store-fixture.js";
import { EventMemory } from "./event-memory.js";
import { ResponseHeaders } from "./response-headers.js";
import { take, takeAll } from "./testing/client.js";
import { mvccStore, runScenarios } from "./testing/run-scenarios.js";
import { WatchHub } from "./watch-hub.js";

const headers = new ResponseHeaders({ clusterId: 1n, memberId: 1n, raftTerm: () => 1 });
const heldBytesMax = 256 * 1024;

class CountingBackend extends MemoryBackend {
  rowsRead = 0;

  getRecord(main, sub) {
    this.rowsRead++;
    return super.getRecord(main, sub);
  }

  scanRecords(loMain, loSub, hiMain, visit) {
    super.scanRecords(loMain, loSub, hiMain, (...row) => ++this.rowsRead > 0 && visit(...row));
  }
}

class World {
  backend = new CountingBackend();
  leases = { leaseOf: () => 0n, attach: () => false, detach: () => {} };
  mvcc = new Mvcc({ backend: this.backend, leases: this.leases, crc32c, ringSizeBytes: 256, ringBufferBytes: 128 });
  hub = new WatchHub(this.mvcc, { heldBytesMax });

  constructor() {
    this.hub.follow(this.mvcc);
  }

  /** Without a size, the key is deleted. */
  write(key, sizeBytes?, byte = 0) {
    const txn = this.mvcc.begin();
    if (sizeBytes === undefined) txn.deleteKey(key);
    else txn.put(key, new Uint8Array(sizeBytes).fill(byte), 0n);
    this.mvcc.publish(txn);
  }

  open(specs) {
    const stream = this.hub.openStream({ nowMs: 0, progressIntervalMs: 1000, fragmentBytes: 2 ** 21 });
    for (const [id, spec] of specs.entries()) {
      this.hub.watch(stream, { id: BigInt(id), kind: "key", startRevision: 0, ...spec });
    }
    return stream;
  }

  sync() {
    while (this.hub.syncStep());
  }

  /** Reads until nothing is left, and returns the revisions of each watcher's events. */
  read(stream, first?) {
    const revisions = [];
    const next = () => {
      const response = stream.next(headers);
      if (response === undefined) this.sync();
      return response ?? stream.next(headers);
    };
    for (let response = first ?? next(); response !== undefined; response = next()) {
      const bytes = new Uint8Array(response.sizeBytes);
      response.write(bytes, 0);
      const { watchId, events } = decodeWatchResponse(bytes, 0, bytes.length);
      revisions[Number(watchId)] ??= [];
      revisions[Number(watchId)].push(...events.map(({ kv }) => kv.modRevision));
    }
    return revisions;
  }
}

const times = (count, make) => Array.from({ length: count }, (_, index) => make(index));

it.each([false, true])("a large event of many watchers counts once, so each keeps it: prevKv %s", (prevKv) => {
  const world = new World();
  world.write("a", 20_000);
  const stream = world.open(times(50, () => ({ key: "a", prevKv })));
  world.write("a", 20_000);
  expect(world.hub.heldBytes).toBeLessThan(50_000);
  expect(stream.parked.size).toBe(0);
  world.hub.closeStream(stream);
  expect(world.hub.heldBytes).toBe(0);
});

describe("streams whose clients have stopped reading", () => {
  it.each([
    { name: "large values", sizeBytes: 40_000, writes: 30, keys: 1 },
    { name: "small values", sizeBytes: 1000, writes: 400, keys: 1 },
    { name: "previous values", sizeBytes: 20_000, writes: 30, keys: 1, prevKv: true },
    { name: "a watcher for each of many keys", sizeBytes: 40_000, writes: 40, keys: 20 },
    { name: "a start in the past", sizeBytes: 40_000, writes: 30, keys: 1, startRevision: 2 },
    { name: "small values from the past", sizeBytes: 1000, writes: 400, keys: 1, startRevision: 2 },
  ])("share one budget, delay nobody and miss nothing: $name", ({ sizeBytes, writes, keys, ...spec }) => {
    const world = new World();
    const specs = times(keys, (key) => ({ ...spec, key: `k${key}` }));
    const writeAll = () => times(writes, (write) => world.write(`k${write % keys}`, sizeBytes));
    if (spec.startRevision !== undefined) writeAll();
    const streams = times(12, () => {
      const stream = world.open(specs);
      world.sync();
      return stream;
    });
    const reader = world.open(specs);
    if (spec.startRevision === undefined) writeAll();
    const taken = streams.map((stream) => stream.next(headers));
    world.sync();
    // The last batch may pass the budget, and each stream has a small allowance and one batch beyond it.
    expect(world.hub.heldBytes).toBeLessThan(2 * heldBytesMax + 13 * 75_000);
    const all = times(keys, (key) => times(writes / keys, (write) => 2 + key + write * keys));
    expect(world.read(reader)).toEqual(all);
    for (const [at, stream] of streams.entries()) expect(world.read(stream, taken[at])).toEqual(all);
    expect(world.hub.heldBytes).toBe(0);
  });

  it("share the bytes of a large event, also when they resume one after the other, until the last has sent it", () => {
    const world = new World();
    const live = world.open([{ key: "a" }]);
    world.write("a", 300_000);
    const bytesOf = (stream) => {
      world.sync();
      return stream.next(headers).pieces[1];
    };
    const shared = bytesOf(live);
    const resumed = world.open([{ key: "a", startRevision: 2 }]);
    expect(bytesOf(resumed) === shared).toBe(true);
    world.hub.closeStream(live);
    resumed.next(headers);
    expect(world.hub.heldBytes).toBe(0);
    expect(bytesOf(world.open([{ key: "a", startRevision: 2 }])) === shared).toBe(false);
  });
});

describe("the buffer of a large event", () => {
  const valuesOf = ({ events }) => events.map(({ kv, prevKv }) => [kv.value.at(-1), prevKv?.value.at(-1)]);

  it.each([
    [6000, false],
    [6000, true],
    [20_000, true],
  ])("is used again once the event is sent: %i bytes, prevKv %s", (sizeBytes, prevKv) => {
    const world = new World();
    world.hub = new WatchHub(world.mvcc, { syncBytesMax: 50_000, streamLimits: { bytesMax: 50_000 } });
    world.hub.follow(world.mvcc);
    const taken = vi.spyOn(EventMemory.prototype, "take");
    for (let byte = 1; byte <= 100; byte++) world.write("a", sizeBytes, byte);
    const stream = world.open([{ key: "a", startRevision: 2, prevKv }]);
    const values = [];
    for (let byte = 101; byte <= 200; byte++) {
      world.write("a", sizeBytes, byte);
      world.sync();
      values.push(...takeAll(stream).flatMap(valuesOf));
    }
    const buffers = new Set(taken.mock.results.map(({ value }) => value.buffer));
    taken.mockRestore();
    expect(values).toEqual(times(200, (at) => [at + 1, prevKv && at > 0 ? at : undefined]));
    expect(buffers.size).toBeLessThan(50);
  });

  /** Writes and reads events of another key, which take every free buffer. */
  function churn(world) {
    const stream = world.open([{ key: "b" }]);
    times(3, () => world.write("b", 20_000, 9));
    takeAll(stream);
  }

  it("is kept for a slower stream, and for a connection that has not sent all its pieces", () => {
    const world = new World();
    const [quick, slow] = times(2, () => world.open([{ key: "a" }]));
    world.write("a", 20_000, 1);
    takeAll(quick);
    churn(world);
    const { pieces, owner } = slow.next(headers);
    world.hub.closeStream(slow);
    owner.give();
    churn(world);
    expect(valuesOf(decodeWatchResponse(whole(pieces)))).toEqual([[1, undefined]]);
  });

  it("is kept while a watcher that resumes can find it", () => {
    const world = new World();
    world.write("a", 20_000, 1);
    const resume = () => {
      const stream = world.open([{ key: "a", startRevision: 2 }]);
      world.sync();
      return stream;
    };
    const [first, second] = [resume(), resume()];
    take(first);
    take(second);
    take(first);
    churn(world);
    expect(valuesOf(take(resume()))).toEqual([[1, undefined]]);
  });

  it("waits for its next use only within a limit, and sizes that are no longer needed make room", () => {
    const memory = new EventMemory({ pooledBytesMin: 1000, freeBytesMax: 10_000 });
    const reused = (count, sizeBytes) => {
      const given = times(count, () => memory.take(sizeBytes));
      for (const bytes of given) memory.give(bytes.fill(1));
      const again = times(count, () => memory.take(sizeBytes));
      for (const bytes of again) memory.give(bytes);
      return again.filter(([first]) => first === 1).length;
    };
    expect([reused(4, 2048), reused(2, 4096)]).toEqual([4, 2]);
    expect(reused(20, 1024)).toBeLessThan(10);
  });
});

describe("a watcher that resumes 2,000 revisions back", () => {
  const world = new World();
  for (let write = 0; write < 2000; write++) {
    const key = `/${write % 100}/${Math.floor(write / 100) % 4}`;
    world.write(key, write >= 400 && write < 800 ? undefined : 10);
  }

  it.each([
    ["a key", [{ key: "/7/0" }], [times(5, (at) => 9 + 400 * at)], 4],
    ["a key without changes", [{ key: "/7" }], [], 0],
    ["a prefix", [{ key: "/7/", end: "/70", kind: "range" }], [times(20, (at) => 9 + 100 * at)], 16],
    ["a key that two watch", [{ key: "/7/0" }, { key: "/7/0" }], times(2, () => times(5, (at) => 9 + 400 * at)), 4],
    ["all keys", [{ key: "", kind: "range" }], [times(2000, (at) => 2 + at)], 2010],
  ])("reads only its own rows: %s", (_name, specs, revisions, rowsMax) => {
    world.backend.rowsRead = 0;
    expect(world.read(world.open(specs.map((spec) => ({ ...spec, startRevision: 2 }))))).toEqual(revisions);
    expect(world.backend.rowsRead).toBeLessThanOrEqual(rowsMax);
  });
});

it("a watcher that catches up with previous values reads each row, and its previous one, about once", () => {
  const world = new World();
  world.hub = new WatchHub(world.mvcc, { syncBytesMax: 50_000 });
  for (let write = 0; write < 200; write++) world.write("a", 1000);
  world.backend.rowsRead = 0;
  expect(world.read(world.open([{ key: "a", startRevision: 2, prevKv: true }]))[0]).toHaveLength(200);
  expect(world.backend.rowsRead).toBeLessThan(440);
});

it("a watcher that catches up on large values does not search the index in every step", () => {
  const world = new World();
  world.hub = new WatchHub(world.mvcc, { syncBytesMax: 10_000 });
  for (let write = 0; write < 200; write++) world.write(`k${write}`, 1000);
  const searches = vi.spyOn(world.mvcc, "selectRows");
  const [revisions] = world.read(world.open([{ key: "", kind: "range", startRevision: 2 }]));
  expect(revisions).toHaveLength(200);
  expect(searches).toHaveBeenCalledTimes(1);
});

it("rows that are found through the index give every watcher every event or one cancellation", () => {
  runScenarios(mvccStore, { seed: 4, numRuns: 40, commandsMax: 100 });
});
