import { OTLPTraceExporter } from "@opentelemetry/exporter-trace-otlp-grpc";
import { afterEach, expect, test, vi } from "vitest";
import { FakeLogger } from "../../peers/testing/fake-network.js";
import { SpanExporter } from "./span-exporter.js";

afterEach(() => vi.restoreAllMocks());

test("the connection to the collector is closed although the last export fails", async () => {
  const failure = { code: 1, error: Object.assign(new Error("unavailable"), { code: 14 }) };
  const send = vi.spyOn(OTLPTraceExporter.prototype, "export").mockImplementation((_, done) => done(failure));
  const shutdown = vi.spyOn(OTLPTraceExporter.prototype, "shutdown");
  const exporter = new SpanExporter(
    { address: "collector.invalid:1", serviceName: "etcd", instanceId: "" },
    new FakeLogger(),
  );
  const ids = {
    traceId: new Uint8Array(16).fill(1),
    spanId: new Uint8Array(8).fill(1),
    parentSpanId: new Uint8Array(0),
  };
  exporter.add([
    { ...ids, traceState: "", name: "put", kind: 1, startMs: 1, endMs: 2, attributes: {}, events: [], error: "" },
  ]);
  await exporter.close();
  expect(send).toHaveBeenCalled();
  expect(shutdown).toHaveBeenCalledOnce();
});
