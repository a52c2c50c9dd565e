/**
 * Traces of a member as a process, at a collector that is gRPC's own server and reads OpenTelemetry's messages by their
 * published fields.
 */

import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { EtcdClient } from "@etcd-ts/client";
import { Metadata, Server, ServerCredentials, type ServerUnaryCall, type sendUnaryData } from "@grpc/grpc-js";
import protobuf from "protobufjs";
import { afterAll, beforeAll, expect, test } from "vitest";
import { subjectCommand } from "../../harness/contract/subject-process.js";
import { Member } from "../../harness/member.js";
import { repository } from "../../harness/repository.js";

/** Of opentelemetry-proto 1.x: names and numbers of the fields that are looked at. */
const { root } = protobuf.parse(`
  syntax = "proto3";
  message AnyValue { oneof value { string string_value = 1; bool bool_value = 2; int64 int_value = 3; double double_value = 4; } }
  message KeyValue { string key = 1; AnyValue value = 2; }
  message Resource { repeated KeyValue attributes = 1; }
  message Scope { string name = 1; }
  message Event { fixed64 time_unix_nano = 1; string name = 2; }
  message Status { string message = 2; int32 code = 3; }
  message Span {
    bytes trace_id = 1; bytes span_id = 2; string trace_state = 3; bytes parent_span_id = 4; string name = 5; int32 kind = 6;
    fixed64 start_time_unix_nano = 7; fixed64 end_time_unix_nano = 8; repeated KeyValue attributes = 9;
    repeated Event events = 11; Status status = 15;
  }
  message ScopeSpans { Scope scope = 1; repeated Span spans = 2; }
  message ResourceSpans { Resource resource = 1; repeated ScopeSpans scope_spans = 2; }
  message Duration { int64 seconds = 1; int32 nanos = 2; }
  message RetryInfo { Duration retry_delay = 1; }
  message Any { string type_url = 1; bytes value = 2; }
  message CallStatus { int32 code = 1; repeated Any details = 3; }
  message Request { repeated ResourceSpans resource_spans = 1; }
`);

interface Span {
  readonly traceId: string;
  readonly spanId: string;
  readonly parentSpanId: string;
  readonly name: string;
  readonly kind: number;
  readonly startTimeUnixNano: string;
  readonly endTimeUnixNano: string;
  readonly attributes: readonly { readonly key: string; readonly value: Readonly<Record<string, unknown>> }[];
  readonly events: readonly { readonly name: string }[];
}

const collector = new Server();
const resources: unknown[] = [];
const spans: Span[] = [];
let member: Member;
let collectorPort: number;
/** Calls with the header `tenant` are recorded here instead, and get these errors in turn. */
const attempts: { readonly atMs: number; readonly request: string }[] = [];
const errors: { readonly code: number; readonly metadata?: Metadata }[] = [];

function take(call: ServerUnaryCall<Buffer, Buffer>, done: sendUnaryData<Buffer>): void {
  const type = root.lookupType("Request");
  const request = type.toObject(type.decode(call.request), { bytes: String, longs: String, defaults: true });
  if (call.metadata.get("tenant")[0] === "a b") {
    attempts.push({ atMs: performance.now(), request: JSON.stringify(request) });
    done(errors.shift() ?? null, Buffer.alloc(0));
    return;
  }
  for (const { resource, scopeSpans } of request["resourceSpans"]) {
    resources.push(resource);
    for (const { spans: some } of scopeSpans) spans.push(...some);
  }
  done(null, Buffer.alloc(0));
}

const traceId = "0af7651916cd43dd8448eb211c80319c";
const callerSpanId = "b7ad6b7169203331";

beforeAll(async () => {
  const same = (bytes: Buffer): Buffer => bytes;
  const path = "/opentelemetry.proto.collector.trace.v1.TraceService/Export";
  const codec = {
    requestSerialize: same,
    requestDeserialize: same,
    responseSerialize: same,
    responseDeserialize: same,
  };
  collector.addService({ export: { path, requestStream: false, responseStream: false, ...codec } }, { export: take });
  const port = await new Promise<number>((resolve, reject) => {
    collector.bindAsync("127.0.0.1:0", ServerCredentials.createInsecure(), (error, bound) => {
      if (error === null) resolve(bound);
      else reject(error);
    });
  });
  collectorPort = port;
  member = await Member.start({
    name: "traced",
    command: ["node", join(repository, "bin/etcd")],
    flags: [
      ...["--enable-distributed-tracing", `--distributed-tracing-address=127.0.0.1:${port}`],
      ...["--distributed-tracing-service-name=store", "--distributed-tracing-instance-id=m1"],
    ],
  });
  const client = new EtcdClient({ endpoints: [`http://${member.endpoint}`] });
  const sampled = { metadata: [["traceparent", `00-${traceId}-${callerSpanId}-01`]] } as const;
  const unsampled = { metadata: [["traceparent", `00-${traceId}-${callerSpanId}-00`]] } as const;
  await client.kv.put("a", "v4lue", sampled);
  await client.kv.get("a", sampled);
  await client.kv.put("b", "", unsampled);
  await client.kv.put("c", "");
  client.close();
  // What waits is sent before the end.
  await member.stop();
});

afterAll(async () => {
  collector.forceShutdown();
  await member?.close();
});

const hex = (base64: string): string => Buffer.from(base64, "base64").toString("hex");
const named = (name: string): Span => spans.find((span) => span.name === name) ?? expect.fail(`no span ${name}`);

test("the calls that their caller samples are traced, and by a rate of 0 no others", () => {
  expect(spans.filter(({ kind }) => kind === 2).map(({ name }) => name)).toEqual([
    "etcdserverpb.KV/Put",
    "etcdserverpb.KV/Range",
  ]);
  expect(new Set(spans.map((span) => hex(span.traceId)))).toEqual(new Set([traceId]));
  expect(JSON.stringify(resources[0])).toMatch(/service.name.*store.*service.instance.id.*m1/);
  expect(JSON.stringify(spans)).not.toContain("v4lue");
});

test("with examples/tracing.ts, the member's span is a child of the client's", async ({ onTestFinished }) => {
  const flags = ["--enable-distributed-tracing", `--distributed-tracing-address=127.0.0.1:${collectorPort}`];
  const count = spans.length;
  const traced = await Member.start({ name: "child", command: subjectCommand("etcd"), flags });
  onTestFinished(() => traced.close());
  const program = `
    import { connect } from "@etcd-ts/client";
    import { propagation, trace } from "@opentelemetry/api";
    import { W3CTraceContextPropagator } from "@opentelemetry/core";
    import { TracerProvider } from "@opentelemetry/sdk-trace";
    import "./build/examples/tracing.js";
    const onEnd = (span) => console.log(span.name, span.status.code, span.spanContext().spanId, JSON.stringify(span.attributes));
    trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [{ onStart() {}, onEnd }] }));
    propagation.setGlobalPropagator(new W3CTraceContextPropagator());
    const { client } = connect(process.argv[1], { timeoutMs: 0 });
    await client.kv.delete("a");
    await client.lease.revoke(1n).catch(() => {});
  `;
  const args = ["--input-type=module", "--eval", program, traced.endpoint];
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: repository });
  await traced.stop();
  const calls = spans.splice(count).filter(({ kind }) => kind === 2);
  const server = { "server.address": "127.0.0.1", "server.port": Number(traced.endpoint.split(":").at(-1)) };
  const attributes = [{}, { "error.type": "leaseNotFound" }].map((error) =>
    JSON.stringify({ "db.system.name": "etcd", ...error, ...server }),
  );
  expect(stdout).toBe(
    calls.map((span, index) => `${span.name} ${2 * index} ${hex(span.parentSpanId)} ${attributes[index]}\n`).join(""),
  );
  expect(calls).toHaveLength(2);
});

test("a put goes from the door through log and agreement to apply", () => {
  const door = named("etcdserverpb.KV/Put");
  const put = named("put");
  expect(hex(door.parentSpanId)).toBe(callerSpanId);
  expect(put.parentSpanId).toBe(door.spanId);
  expect(put.attributes).toMatchObject([{ key: "key", value: { stringValue: "a" } }]);
  expect(put.events.map(({ name }) => name)).toEqual(["Send raft proposal", "Receive raft result"]);
  const steps = spans.filter(({ parentSpanId }) => parentSpanId === put.spanId);
  expect(steps.map(({ name }) => name)).toEqual([
    "wait for the log",
    "write and sync of the log",
    "agreement among raft nodes",
    "wait for earlier entries",
    "apply",
  ]);
  for (const [at, step] of steps.entries()) {
    expect(step.startTimeUnixNano).toBe(at === 0 ? put.startTimeUnixNano : steps[at - 1]?.endTimeUnixNano);
  }
});

test("a read has its confirmation and the reading itself", () => {
  const range = named("range");
  expect(range.attributes.map(({ key }) => key)).toEqual([
    ...["range_begin", "range_end", "rev", "limit", "count_only", "keys_only"],
  ]);
  expect(spans.filter(({ parentSpanId }) => parentSpanId === range.spanId)).toHaveLength(2);
});

function retryAfter(nanos: number): Metadata {
  const encoded = (name: string, message: object) => Buffer.from(root.lookupType(name).encode(message).finish());
  const value = encoded("RetryInfo", { retryDelay: { seconds: 1, nanos } });
  const details = [{ typeUrl: "type.googleapis.com/google.rpc.RetryInfo", value }];
  const metadata = new Metadata();
  metadata.set("grpc-status-details-bin", encoded("CallStatus", { code: 8, details }));
  return metadata;
}

test("the OTEL variables apply, and only transient failures are retried, as late as the collector asks", async () => {
  // RESOURCE_EXHAUSTED is transient only with a delay; 14 is UNAVAILABLE.
  errors.push({ code: 8 }, { code: 8, metadata: retryAfter(100_000_000) }, { code: 14 });
  const other = await Member.start({
    name: "retrying",
    command: ["node", join(repository, "bin/etcd")],
    flags: ["--enable-distributed-tracing"],
    environment: {
      OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${collectorPort}`,
      OTEL_EXPORTER_OTLP_HEADERS: "tenant=a%20b",
      OTEL_EXPORTER_OTLP_COMPRESSION: "gzip",
      OTEL_SERVICE_NAME: "named-by-variable",
      OTEL_RESOURCE_ATTRIBUTES: "zone=west",
      OTEL_BSP_SCHEDULE_DELAY: "1",
    },
  });
  const client = new EtcdClient({ endpoints: [`http://${other.endpoint}`] });
  try {
    const sampled = { metadata: [["traceparent", `00-${traceId}-${callerSpanId}-01`]] } as const;
    await client.kv.put("dropped", "", sampled);
    await expect.poll(() => attempts.length, { timeout: 30_000 }).toBe(1);
    await client.kv.put("retried", "", sampled);
    await expect.poll(() => attempts.length, { timeout: 30_000 }).toBe(4);
  } finally {
    client.close();
    await other.close();
  }
  expect(attempts.map(({ request }) => /"(dropped|retried)"/.exec(request)?.[1])).toEqual([
    ...["dropped", "retried", "retried", "retried"],
  ]);
  expect((attempts[2]?.atMs ?? 0) - (attempts[1]?.atMs ?? 0)).toBeGreaterThan(1090);
  expect(attempts[0]?.request).toMatch(/named-by-variable/);
  expect(attempts[0]?.request).toMatch(/"zone".*"west"/);
});
