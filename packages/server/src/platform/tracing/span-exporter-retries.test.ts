import { ExportResultCode } from "@opentelemetry/core";
import { expect, test, vi } from "vitest";
import { settle } from "../../peers/testing/fake-clock.js";
import { RetryingExporter } from "./span-exporter-retries.js";

const failure = { code: ExportResultCode.FAILED, error: Object.assign(new Error("unavailable"), { code: 14 }) };

function exportWith(send) {
  const exporter = new RetryingExporter({ export: send }, 3_600_000, { log: () => {} });
  return { exporter, result: new Promise((resolve) => exporter.export([], resolve)) };
}

test("a batch that waits for the collector gets one last attempt when the member stops", async () => {
  const send = vi.fn((_spans, done) => done(failure));
  const { exporter, result } = exportWith(send);
  await settle();
  const attempts = send.mock.calls.length;
  exporter.stopRetrying();
  expect(await result).toEqual(failure);
  expect(send).toHaveBeenCalledTimes(attempts + 1);
});

test("an exception in the library fails only the batch", async () => {
  const { result } = exportWith(() => {
    throw failure.error;
  });
  expect(await result).toEqual(failure);
});
