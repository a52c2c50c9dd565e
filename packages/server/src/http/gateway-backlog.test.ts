import type { AddressInfo } from "node:net";
import { connect } from "node:net";
import { kv, messageBytes, writeBase64 } from "@etcd-ts/api";
import { GrpcServer, type MethodHandler, ResponseGate, responseBudget } from "@etcd-ts/grpc";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Clock } from "../env.js";
import { createNodeEnv } from "../platform/env.js";
import { LogLines } from "../rpc/testing/fake-call.js";
import { createGateway } from "./gateway.js";
import { guarding } from "./guarded-exchange.js";

test("a client that does not read its JSON response is disconnected when others wait for the budget", async () => {
  // A hundred times as fast, so that three samples of the clients' progress take 30 ms.
  const clock = {
    now: () => performance.now(),
    defer: (callback: () => void) => void setImmediate(callback),
    setTimer(delayMs: number, callback: () => void) {
      const timer = setTimeout(callback, delayMs / 100);
      return { cancel: () => clearTimeout(timer) };
    },
  } as Clock;
  const responseGate = new ResponseGate(clock, responseBudget(0), (error) => expect.fail(String(error)));
  const response = messageBytes(kv.range.response, { kvs: [{ value: new Uint8Array(40_000_000) }] });
  const handler: MethodHandler = { kind: "unary", handle: (call) => call.respondPieces([response]) };
  const unread: string[] = [];
  const budget = { responseGate, reportUnread: ({ address }: { address: string }) => void unread.push(address) };
  const services = new Map([[kv.range.path, handler]]);
  const gateway = createGateway({ services, requestBytesMax: 1000, clock, writeBase64, budget });
  const server = new GrpcServer({ services: new Map(), http: guarding(gateway, new LogLines()), responseGate });
  const { port } = (await server.listen({ host: "127.0.0.1", port: 0 })) as AddressInfo;
  const socket = connect(port, "127.0.0.1").on("error", () => undefined);
  try {
    socket.write("POST /v3/kv/range HTTP/1.1\r\nhost: x\r\ncontent-length: 2\r\n\r\n{}");
    await expect.poll(() => responseGate.admits({ ended: false }), { timeout: 120_000 }).toBe(false);
    await new Promise<void>((read, refuse) => responseGate.wait({ ended: false }, 0, { read, refuse }));
    expect(unread).toEqual([`127.0.0.1:${socket.localPort}`]);
    expect([responseGate.heldBytes, responseGate.holders.size]).toEqual([0, 0]);
  } finally {
    socket.destroy();
    await server.close(0);
  }
});

test("a call tells how much its client has read, so that a slow reader is not taken for a stalled one", async () => {
  const { clock } = createNodeEnv();
  const responseGate = new ResponseGate(clock, responseBudget(0), (error) => expect.fail(String(error)));
  const response = messageBytes(kv.range.response, { kvs: [{ value: new Uint8Array(6_000_000) }] });
  const handle = vi.fn((call) => call.respondPieces([response]));
  const services = new Map([[kv.range.path, { kind: "unary", handle }]]);
  const gateway = createGateway({ services, requestBytesMax: 1000, clock, writeBase64, budget: { responseGate } });
  const server = new GrpcServer({ services: new Map(), http: guarding(gateway, new LogLines()), responseGate });
  onTestFinished(() => server.close(0));
  const { port } = (await server.listen({ host: "127.0.0.1", port: 0 })) as AddressInfo;
  const body = await (await fetch(`http://127.0.0.1:${port}/v3/kv/range`, { method: "POST", body: "{}" })).text();
  const [[call]] = handle.mock.calls;
  expect(call.connectionSentBytes).toBeGreaterThan(0);
  expect(call.connectionSentBytes).toBeLessThanOrEqual(body.length);
});
