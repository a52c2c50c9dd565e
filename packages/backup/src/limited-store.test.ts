import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { LimitedStore } from "./limited-store.js";

beforeEach(() => vi.useFakeTimers());
afterEach(() => vi.useRealTimers());

const never = () => new Promise(() => {});
const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
const hanging = {
  location: "/mnt",
  list: never,
  put: never,
  remove: never,
  async *get() {
    yield await never();
  },
};

test.each([
  ["list /mnt", (store) => store.list()],
  ["read a in /mnt", (store) => store.get("a").next()],
  ["write a in /mnt", (store) => store.put("a", [])],
  ["remove a in /mnt", (store) => store.remove("a")],
])("a call that hangs fails: %s", async (action, call) => {
  const failure = call(new LimitedStore(hanging, 10_000)).catch(({ message }) => message);
  await vi.advanceTimersByTimeAsync(41_000);
  expect(await failure).toBe(`cannot ${action}: no response within 40 s`);
});

test("a listing may take any time while it makes progress", async () => {
  const list = async (_, progressed) => {
    for (let i = 0; i < 100; i++) await pause(1000).then(progressed);
    return [];
  };
  const objects = new LimitedStore({ ...hanging, list }, 10_000).list();
  await vi.runAllTimersAsync();
  expect(await objects).toEqual([]);
});

test("an upload may take any time while it makes progress or waits for its content", async () => {
  const put = async (_, content) => {
    for await (const _ of content) await pause(9000);
    // Syncing and renaming are eight calls, on a mount that takes 2 s for each.
    await pause(16_000);
    return 3;
  };
  async function* content() {
    for (let i = 0; i < 3; i++) yield await pause(60_000).then(() => new Uint8Array(1));
  }
  const size = new LimitedStore({ ...hanging, put }, 10_000).put("a", content());
  await vi.runAllTimersAsync();
  expect(await size).toBe(3);
});
