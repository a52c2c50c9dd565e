import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { createServer } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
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

const waits = "it runs without usable data, and waits to found or join a cluster";

test.each([
  ["old-log", "any words", "old-log"],
  ["identity-in-doubt", waits, "identity-in-doubt"],
  ["a-later-code", waits, undefined],
])("a peer port that refuses with the code %s and %j has the code %s", async (sent, error, code) => {
  const headers = { connection: "close", "x-etcd-ts-absence": sent };
  const server = createHttpServer((_, response) => response.writeHead(503, headers).end(`${error}\n`));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const probe = await probeEndpoint(`http://127.0.0.1:${server.address().port}`, { timed: { timeoutMs: 120_000 } });
  expect(probe).toMatchObject({ isPeerPort: true, code, error });
});

test.each([
  ["at once", (socket) => socket.destroy(), true],
  ["after the request, as one for TLS does", (socket) => socket.once("data", () => socket.destroy()), undefined],
])("a port that closes connections %s", async (_, onConnection, closesConnections) => {
  // The connection must be seen to close, however slow the machine is.
  const timeout = vi.spyOn(AbortSignal, "timeout");
  if (closesConnections) timeout.mockImplementation(() => new AbortController().signal);
  onTestFinished(() => timeout.mockRestore());
  const server = createServer((socket) => onConnection(socket.on("error", () => {})));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const probe = await probeEndpoint(`http://127.0.0.1:${server.address().port}`, { timed: { timeoutMs: 120_000 } });
  expect(probe.closesConnections).toBe(closesConnections);
});
