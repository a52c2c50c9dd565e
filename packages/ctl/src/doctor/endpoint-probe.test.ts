import { once } from "node:events";
import { createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { probeEndpoint } from "./endpoint-probe.js";

test.each([
  [45, "expired certificate"],
  [48, "unknown certificate authority"],
])("TLS alert %i is reported in Go's words", async (alert, words) => {
  const server = createServer((socket) => {
    socket.on("error", () => {}).once("data", () => socket.end(Buffer.of(21, 3, 3, 0, 2, 2, alert)));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const connected = { tls: {}, timed: { timeoutMs: 20_000 } };
  const { error } = await probeEndpoint(`https://127.0.0.1:${server.address().port}`, connected);
  expect(error).toBe(`remote error: tls: ${words}`);
});
