import { once } from "node:events";
import { type AddressInfo, connect, type Socket } from "node:net";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { BoundPort, type BoundPortOptions } from "./bound-port.js";
import { loopBudget } from "./loop-budget.js";

const ports: BoundPort[] = [];

async function bound(options?: BoundPortOptions): Promise<{ port: BoundPort; client: () => Socket }> {
  const port = await BoundPort.bind({ host: "127.0.0.1", port: 0 }, options);
  ports.push(port);
  return { port, client: () => connect({ host: "127.0.0.1", port: (port.address as AddressInfo).port }) };
}

afterEach(async () => {
  for (const port of ports.splice(0)) await port.close();
});

test("who connects early waits until somebody serves", async () => {
  const { port, client } = await bound();
  const early = client();
  await once(early, "connect");
  port.serve((socket) => socket.end("served"));
  expect(String((await once(early, "data"))[0])).toBe("served");
});

test("a port that closes early lets nobody wait", async () => {
  const { port, client } = await bound({ closesEarly: true });
  await once(client().resume(), "close");
  port.serve((socket) => socket.end("served"));
  expect(String((await once(client(), "data"))[0])).toBe("served");
});

test("each accepted connection is reported to the event loop's scheduler", async () => {
  const accepted = vi.spyOn(loopBudget, "accepted");
  onTestFinished(() => accepted.mockRestore());
  const { port, client } = await bound();
  port.serve((socket) => socket.destroy());
  await Promise.all([client(), client()].map((socket) => once(socket.resume(), "close")));
  expect(accepted).toHaveBeenCalledTimes(2);
});
