import { etcdError, kv } from "@etcd-ts/api";
import { retries } from "@etcd-ts/api/services";
import type { Status } from "@etcd-ts/grpc";
import { describe, expect, it } from "vitest";
import { EtcdClient } from "./client.js";
import { ScriptedServer } from "./testing/scripted-server.js";
import type { Transport } from "./transport.js";

/** Two members that deduplicate writes. The first responds to a put after `delayMs`. */
function slowMemberAndAnother(delayMs: number) {
  const [slow, other] = [new ScriptedServer(), new ScriptedServer()];
  const { clock } = slow;
  for (const server of [slow, other])
    server.unary(retries.position, { position: "1.1.1", keyPrefix: "p", headersMatch: true });
  slow.unary(kv.range, "never");
  slow.handle(kv.put, (respond) => void clock.setTimer(delayMs, () => respond({ header: { revision: 7 } })));
  let calls = 0;
  const transport: Transport = {
    ...slow.transport,
    endpoints: ["slow", "other"],
    connect: (...wait) => (calls++ % 2 === 0 ? slow : other).transport.connect(...wait),
  };
  const client = new EtcdClient({ transport, clock, retryWrites: true });
  const put = async (value: string) => {
    const result = client.kv.put("k", value).then(
      ({ header }) => header.revision,
      (error: unknown) => error,
    );
    for (let step = 0; step < 101; step++) await clock.advance(100);
    return result;
  };
  return { slow, other, put };
}

describe("a write to a slow member", () => {
  const notKept = "etcdserver: a request with this idempotency key was processed before, and its response was not kept";

  it.each<[string, Status]>([
    ["has not kept the response", { code: 6, message: notKept }],
    ["is over a rate limit", { code: 8, message: 'etcdserver: quota "writes" exceeded: 1 write per second' }],
    ["has no space", { code: 8, message: etcdError("noSpace").message }],
  ])("succeeds although the member that gets its copy %s", async (_, status) => {
    const { other, put } = slowMemberAndAnother(8_000);
    const copies = other.unary(kv.put, { status });
    expect(await put("v")).toBe(7);
    expect(copies).toHaveLength(1);
  });

  it.each<[string, Status]>([
    ["finds the response not kept", { code: 6, message: notKept }],
    ["loses its connection", { code: 14, message: "connection reset" }],
  ])("gets the slow response of its copy although the first attempt %s", async (_, status) => {
    const { slow, other, put } = slowMemberAndAnother(0);
    const attempts = slow.stream(kv.put);
    slow.clock.setTimer(1_500, () => attempts[0]!.end(status));
    const copies = other.stream(kv.put);
    slow.clock.setTimer(5_000, () => {
      copies[0]!.send({ header: { revision: 8 } });
      copies[0]!.end({ code: 0, message: "" });
    });
    expect(await put("v")).toBe(8);
  });

  it("gets another copy after one that met an election", async () => {
    const { other, put } = slowMemberAndAnother(60_000);
    other.unary(kv.put, { status: { code: 14, message: etcdError("noLeader").message } }, { header: { revision: 8 } });
    expect(await put("v")).toBe(8);
  });

  it("fails with the refusal of its copy", async () => {
    const { other, put } = slowMemberAndAnother(60_000);
    other.unary(kv.put, { status: { code: 5, message: etcdError("leaseNotFound").message } });
    expect(await put("v")).toMatchObject({ reason: "leaseNotFound", outcome: "unknown" });
  });

  it("gets no copy while a slow link may still be carrying it", async () => {
    const { other, put } = slowMemberAndAnother(4_000);
    const copies = other.unary(kv.put, {});
    expect(await put("v".repeat(500_000))).toBe(7);
    expect(copies).toHaveLength(0);
  });

  it("gets one after that", async () => {
    const { other, put } = slowMemberAndAnother(60_000);
    other.unary(kv.put, { header: { revision: 8 } });
    expect(await put("v".repeat(500_000))).toBe(8);
  });
});
