import { expect, test, vi } from "vitest";
import { settle } from "../peers/testing/fake-clock.js";
import { FakeLogger } from "../peers/testing/fake-network.js";
import { withWebSockets } from "./websocket.js";

test("a WebSocket library that cannot be loaded fails only the request", async () => {
  const error = new Error("Cannot find module 'ws'");
  const exchange = { headers: { upgrade: "websocket", connection: "Upgrade" }, upgrade: () => ({}), fail: vi.fn() };
  withWebSockets(expect.unreachable, () => Promise.reject(error), new FakeLogger())(exchange);
  await settle();
  expect(exchange.fail.mock.calls).toEqual([[error]]);
});
