import { expect, it, vi } from "vitest";
import * as ours from "./index.js";

it("errors of another copy of the package pass instanceof", async () => {
  vi.resetModules();
  const other = await import("./index.js");
  expect(other.EtcdError).not.toBe(ours.EtcdError);
  const compacted = new other.CompactedError(3);
  expect(compacted instanceof ours.CompactedError && compacted instanceof ours.EtcdError).toBe(true);
  expect(new other.ConcurrencyError("locked") instanceof ours.ConcurrencyError).toBe(true);
  class Own extends ours.EtcdError {}
  const classes = [ours.UnreachableError, ours.HistoryChangedError, ours.ConcurrencyError, Own];
  expect(classes.filter((type) => compacted instanceof type)).toEqual([]);
  expect(new Own({ code: 2, message: "" }) instanceof Own).toBe(true);
});

it("so do the errors of the etcd3 API", async () => {
  const load = () => vi.resetModules() && import("./compat/etcd3/errors.js");
  const [one, other] = [await load(), await load()];
  const names = Object.keys(one).filter((name) => one[name].prototype instanceof Error);
  expect(names.filter((name) => !(new other[name]("") instanceof one[name]))).toEqual([]);
  const error = new other.GRPCUnavailableError("");
  expect([error instanceof one.GRPCGenericError, error instanceof one.GRPCAbortedError]).toEqual([true, false]);
  expect(one.RecoverableError).toBe(other.RecoverableError);
});
