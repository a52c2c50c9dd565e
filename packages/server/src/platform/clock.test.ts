import { expect, test } from "vitest";
import { asOwnIteration, nodeClock } from "./clock.js";

test("what is put off runs in its order; what that puts off waits for the turn after", async () => {
  const order: string[] = [];
  nodeClock.defer(() => {
    order.push("one");
    nodeClock.defer(() => order.push("later"));
  });
  nodeClock.defer(() => order.push("two"));
  expect(order).toEqual([]);
  await new Promise((resolve) => setImmediate(resolve));
  expect(order).toEqual(["one", "two"]);
  await new Promise((resolve) => setImmediate(resolve));
  expect(order).toEqual(["one", "two", "later"]);
});

test("an event with a turn of its own: what it puts off runs right behind it, unless others wait already", async () => {
  const order: string[] = [];
  const handle = (name: string): void => {
    nodeClock.defer(() => {
      order.push(`after ${name}`);
      if (name === "one") nodeClock.defer(() => order.push("later"));
    });
    order.push(name);
  };
  asOwnIteration(handle, "one");
  asOwnIteration(handle, "two");
  expect(order.splice(0)).toEqual(["one", "after one", "two"]);
  await new Promise((resolve) => setImmediate(resolve));
  expect(order).toEqual(["later", "after two"]);
});

test("what such an event has put off before it threw still runs", async () => {
  const fail = (callback: () => void): void => {
    nodeClock.defer(callback);
    throw new Error("of the event");
  };
  await new Promise<void>((resolve) => expect(() => asOwnIteration(fail, resolve)).toThrow("of the event"));
});

test("an exception keeps nothing else from running", async () => {
  const thrown: unknown[] = [];
  const others = process.listeners("uncaughtException");
  process.removeAllListeners("uncaughtException");
  process.once("uncaughtException", (error) => thrown.push(error));
  const error = new Error("of the first");
  await new Promise<void>((resolve) => {
    nodeClock.defer(() => {
      throw error;
    });
    nodeClock.defer(resolve);
  });
  for (const listener of others) process.on("uncaughtException", listener);
  expect(thrown).toEqual([error]);
});
