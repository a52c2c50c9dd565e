import { kv } from "@etcd-ts/api";
import { EtcdClient, singleConnection } from "@etcd-ts/client";
import { connectInProcess, type MethodHandler } from "@etcd-ts/grpc";
import { nodeClock, type ResponseBudget } from "@etcd-ts/server/internal";
import { expect, it, vi } from "vitest";
import { forwardingServices } from "./forward.js";
import { RangePacer } from "./range-pacer.js";

/** A client of a proxy whose response budget is used up. The member returns as many bytes as the key says. */
function exhausted() {
  const waiting: Parameters<ResponseBudget["waitForRoom"]>[2][] = [];
  const budget: ResponseBudget = {
    hasRoomFor: () => false,
    waitForRoom: (_call, _bytes, then) => void waiting.push(then),
  };
  const range: MethodHandler = {
    kind: "request",
    handle: (call, request) => {
      const size = Number(new TextDecoder().decode(kv.range.request.decode(request).key));
      const response = { header: {}, kvs: [{ value: new Uint8Array(size) }] };
      call.respond(
        kv.range.response.size(response),
        (target, at) => void kv.range.response.encode(response, target, at),
      );
    },
  };
  const transport = singleConnection(connectInProcess(new Map([[kv.range.path, range]]), nodeClock));
  const services = forwardingServices({ transport, order: undefined, pacer: new RangePacer(budget) });
  const client = new EtcdClient({ transport: singleConnection(connectInProcess(services, nodeClock)), attemptsMax: 1 });
  const get = async (size: number, options = {}) => (await client.kv.get(String(size), options)).kvs[0]?.value.length;
  const next = async () => {
    await vi.waitFor(() => expect(waiting).toHaveLength(1), { timeout: 120_000, interval: 2 });
    return waiting.pop();
  };
  return { get, next };
}

it("passes small responses on, and repeats large ranges one at a time as room is made", async () => {
  const { get, next } = exhausted();
  const large = Promise.all([get(100_000), get(200_000)]);
  expect(await get(10)).toBe(10);
  for (let i = 0; i < 2; i++) (await next())?.goOn();
  expect(await large).toEqual([100_000, 200_000]);
});

it("goes on behind a range that was cancelled or refused", async () => {
  const { get, next } = exhausted();
  const controller = new AbortController();
  const results = Promise.allSettled([get(100_000, { signal: controller.signal }), get(200_000), get(300_000)]);
  await next();
  controller.abort();
  (await next())?.refuse();
  (await next())?.goOn();
  expect(await results).toMatchObject([
    { status: "rejected" },
    { reason: { reason: "requestTooManyRequests" } },
    { value: 300_000 },
  ]);
});
