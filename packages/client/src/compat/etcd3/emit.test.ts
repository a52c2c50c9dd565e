import { EventEmitter } from "node:events";
import { expect, it, onTestFinished, vi } from "vitest";
import { emit } from "./emit.js";

it("throws a handler's exception later, and not into the connection's work", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const emitter = new EventEmitter().on("put", () => {
    throw new Error("the program's bug");
  });
  emit(emitter, "put");
  expect(() => vi.runAllTimers()).toThrow("the program's bug");
});
