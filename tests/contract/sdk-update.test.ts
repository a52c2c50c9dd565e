/** Updates of one client that compete for a key, against our member and Go etcd. */

import { Etcd, EtcdClient, json, nodeClock, SocketTransport } from "@etcd-ts/client";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { subject } from "../../harness/contract/client-servers.js";

const times = (length, make) => Promise.all(Array.from({ length }, make));
const increment = (value = 0) => value + 1;

describe(`competing updates with ${subject.name}`, () => {
  let server;
  let count = 0;

  beforeAll(async () => {
    server = await subject.start();
  });
  afterAll(() => server?.close());

  /** `attemptMs` replaces the times that an attempt may hold up the others. They are constant, because the clock stands still. */
  function counters(attemptMs, callbackMs = attemptMs) {
    const setTimer = (delayMs, callback) =>
      nodeClock.setTimer({ 20: callbackMs, 250: attemptMs }[delayMs] ?? delayMs, callback);
    const transport = new SocketTransport({ endpoints: [server.endpoint], clock: nodeClock, dialTimeoutMs: 60_000 });
    const etcd = new Etcd(new EtcdClient({ transport, clock: { ...nodeClock, setTimer, now: () => 0 }, timeoutMs: 0 }));
    onTestFinished(() => etcd.close());
    const prefix = `${count++}/`;
    return { etcd, keys: () => etcd.keyspace(prefix, json()) };
  }

  /** Starts an update whose first attempt conflicts, and resolves when its second holds up the queue for ever. */
  function hang(keys) {
    let attempts = 0;
    return new Promise((isHanging) => {
      const change = async () => {
        if (attempts++ === 0) return (await keys.put("a", 0)).value;
        isHanging();
        await new Promise(() => {});
      };
      void keys.update("a", change);
    });
  }

  it("100 calls make at most 250 attempts, also when some throw", async () => {
    const { keys } = counters(Number.POSITIVE_INFINITY);
    let attempts = 0;
    const results = await times(100, (_, index) => {
      let own = 0;
      const change = (value) => {
        attempts++;
        if (index % 10 === 9 && own++ > 0) throw new Error("mine");
        return increment(value);
      };
      return keys()
        .update("a", change)
        .catch(({ message }) => message);
    });
    expect((await keys().get("a")).value).toBe(results.filter((result) => result !== "mine").length);
    expect(attempts).toBeLessThanOrEqual(250);
  });

  it("a callback that hangs holds up no other call", async () => {
    const keys = counters(20).keys();
    await hang(keys);
    const hanging = times(50, () => keys.update("a", () => new Promise(() => {})));
    await Promise.race([hanging, times(5, () => keys.update("a", increment))]);
    expect((await keys.get("a")).value).toBe(5);
  });

  it("many callbacks that hang do not end the turns of the others", async () => {
    const keys = counters(Number.POSITIVE_INFINITY, 20).keys();
    for (let i = 0; i < 12; i++) {
      let own = 0;
      // Those that still wait for their turn fail when the client closes.
      keys.update("a", (value) => (own++ === 0 ? increment(value) : new Promise(() => {}))).catch(() => {});
    }
    let attempts = 0;
    await times(100, () =>
      keys.update("a", (value) => {
        attempts++;
        return increment(value);
      }),
    );
    expect((await keys.get("a")).value).toBeGreaterThanOrEqual(100);
    expect(attempts).toBeLessThanOrEqual(250);
  });

  /** Its first attempt conflicts, so its second has to wait. */
  function afterConflict(keys, change) {
    let attempts = 0;
    return async (value) => (attempts++ === 0 ? (await keys.put("a", 0)).value : change(value));
  }

  it("a first attempt never waits", async () => {
    const keys = counters(Number.POSITIVE_INFINITY).keys();
    await hang(keys);
    expect((await keys.update("a", increment)).value).toBe(1);
  });

  it("a caller that updates in a loop does not starve the others", async () => {
    const keys = counters(Number.POSITIVE_INFINITY).keys();
    const counts = Array(10).fill(0);
    let total = 0;
    await times(counts.length, async (_, worker) => {
      while (total++ < 200) {
        await keys.update("a", increment);
        counts[worker]++;
      }
    });
    // The last call of each succeeds in any case.
    expect(counts.filter((count) => count > 1).length).toBeGreaterThan(5);
  });

  it("retries that write nothing do not take turns", async () => {
    const keys = counters(Number.POSITIVE_INFINITY).keys();
    let [running, runningMax] = [0, 0];
    const keep = async () => {
      runningMax = Math.max(runningMax, ++running);
      await keys.get("a");
      running--;
    };
    await times(60, () => keys.update("a", (value) => (value === undefined ? 1 : keep())));
    expect(runningMax).toBeGreaterThan(1);
  });

  it("a waiting call keeps its deadline and its signal, and ends with the client", async () => {
    const { etcd, keys } = counters(Number.POSITIVE_INFINITY);
    await hang(keys());
    const aborting = new AbortController();
    const update = (options) => keys().update("a", afterConflict(keys(), increment), options);
    const [aborted, closed] = [{ signal: aborting.signal }, {}].map((options) =>
      update(options).catch((error) => error),
    );
    aborting.abort();
    expect(await aborted).toBe(aborting.signal.reason);
    const { setTimer } = etcd.client.clock;
    etcd.client.clock.setTimer = (delayMs, callback) => setTimer(delayMs === 500_000 ? 0 : delayMs, callback);
    expect((await update({ timeoutMs: 1_000_000 })).value).toBe(1);
    etcd.close();
    expect(await closed).toMatchObject({ code: 1 });
  });

  it("callbacks can update their own key and each other's", async () => {
    const keys = counters(20).keys();
    const nested = (key, inner) => {
      let attempts = 0;
      return keys.update(key, async (value) => {
        if (attempts++ < 2) await keys.update(inner, (same = 0) => same);
        return increment(value);
      });
    };
    await times(3, () => Promise.all([nested("a", "a"), nested("a", "b"), nested("b", "a")]));
    expect((await keys.getMany(["a", "b"])).map(({ value }) => value)).toEqual([6, 3]);
  });
});
