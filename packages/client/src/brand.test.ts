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
