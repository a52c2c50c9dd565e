import { kv, watch } from "@etcd-ts/api";
import { ResponseGate, responseBudget, UploadBudget } from "@etcd-ts/grpc";
import { expect, test, vi } from "vitest";
import { FakeClock, settle } from "../peers/testing/fake-clock.js";
import { nodeBase64Writer as writeBase64 } from "../platform/encoding/base64.js";
import { LogLines } from "../rpc/testing/fake-call.js";
import { createGateway } from "./gateway.js";
import { guarding } from "./guarded-exchange.js";
import { FakeExchange } from "./testing/fake-exchange.js";

test.each(["/v3/kv/put", "/v3/watch"])(
  "a stalled upload to %s gives way to another, and is never served",
  async (path) => {
    const [clock, served, reportLimit] = [new FakeClock(), vi.fn(), vi.fn()];
    const services = new Map([
      [kv.put.path, { kind: "request", handle: served }],
      [watch.watch.path, { kind: "stream", open: () => ({ onMessage: served, onHalfClose: () => {} }) }],
    ]);
    const responseGate = new ResponseGate(clock, responseBudget(0), expect.unreachable);
    const budget = { responseGate, partialMessages: new UploadBudget(clock, 40_000), reportLimit };
    const gateway = guarding(
      createGateway({ services, requestBytesMax: 1e6, clock, writeBase64, budget }),
      new LogLines(),
    );
    const exchanges = ["stalled", "other"].map(
      (address) => new FakeExchange(path, { method: "POST", peer: { address } }),
    );
    for (const exchange of exchanges) {
      gateway(exchange);
      exchange.receiver!.onData(Buffer.from(`{"key":"${"A".repeat(50_000)}`));
      await clock.advance(3000);
    }
    for (const { receiver } of exchanges) {
      receiver!.onData(Buffer.from('"}'));
      receiver!.onEnd();
    }
    await settle();
    expect(exchanges[0]).toMatchObject({ status: 429, body: expect.stringContaining("too many unfinished messages") });
    expect(reportLimit.mock.calls).toEqual([["partial-messages", "stalled"]]);
    expect(served).toHaveBeenCalledOnce();
  },
);
