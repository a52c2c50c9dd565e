/** HTTP/1.1 connections live as long as they do on Go's server. */
import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { type AddressInfo, connect, Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import type { HttpExchange } from "../http.js";
import { Http1Connection } from "./http1-connection.js";
import { GrpcServer, type GrpcServerOptions } from "./server.js";

/** Responds with the target and the size of the body. */
function echo(exchange: HttpExchange): void {
  let size = 0;
  if (exchange.target === "/early") return exchange.respond(200, {}, "[early]");
  exchange.receive({
    isStream: exchange.target === "/stream",
    onData: (bytes) => {
      size += bytes.length;
    },
    onEnd: () => exchange.respond(200, {}, `[${exchange.target} ${size}]`),
  });
}

async function start(options: Partial<GrpcServerOptions> = {}) {
  const server = new GrpcServer({ services: new Map(), http: echo, ...options });
  const { port } = (await server.listen({ host: "127.0.0.1", port: 0 })) as AddressInfo;
  onTestFinished(() => server.close(0));
  return { server, port };
}

function dial(port: number) {
  const socket = connect({ port, host: "127.0.0.1", noDelay: true }).on("error", () => undefined);
  const client = {
    socket,
    text: "",
    closed: new Promise((resolve) => socket.on("close", resolve)),
    async sees(wanted: string) {
      while (!client.text.includes(wanted)) {
        expect(socket.destroyed, client.text).toBe(false);
        await sleep(2);
      }
    },
  };
  socket.on("data", (chunk) => {
    client.text += chunk;
  });
  return client;
}

const get = (target: string, more = "") => `GET ${target} HTTP/1.1\r\nhost: a\r\n${more}\r\n`;
const limits = { prefaceTimeoutMs: 20, headersTimeoutMs: 20, bodyTimeoutMs: 20 };

test("an idle connection stays open, before its first request and after any", async () => {
  const client = dial((await start({ limits })).port);
  for (const [bytes, response] of [
    [get("/1"), "[/1 0]"],
    ["\r\n", ""],
    [get("/early", "content-length: 4\r\n"), "[early]"],
    ["body", ""],
    [get("/2"), "[/2 0]"],
  ] as const) {
    await sleep(60);
    client.socket.write(bytes);
    await client.sees(response);
  }
  // Node announces its idle timeout when it has one.
  expect(client.text).not.toMatch(/keep-alive: timeout/i);
});

test("accepted sockets have TCP keepalive", async () => {
  const setKeepAlive = vi.spyOn(Socket.prototype, "setKeepAlive");
  onTestFinished(() => setKeepAlive.mockRestore());
  const client = dial((await start()).port);
  client.socket.write(get("/"));
  await client.sees("[/ 0]");
  expect(setKeepAlive).toHaveBeenCalledWith(true, 30_000);
});

test("an idle connection gives way when the connection limit is reached", async () => {
  const { port } = await start({ connectionsMax: 1 });
  const first = dial(port);
  first.socket.write(get("/1"));
  await first.sees("[/1 0]");
  const second = dial(port);
  second.socket.write(get("/2"));
  await second.sees("[/2 0]");
  await first.closed;
});

test("a stream of requests may be silent for any time, over HTTP/1.1 and HTTP/2", async () => {
  const { port } = await start({ limits: { bodyTimeoutMs: 20 } });
  const client = dial(port);
  client.socket.write(get("/stream", "transfer-encoding: chunked\r\n"));
  const session = connectHttp2(`http://127.0.0.1:${port}`);
  onTestFinished(() => session.destroy());
  const stream = session.request({ ":method": "POST", ":path": "/stream" });
  await sleep(150);
  client.socket.write("1\r\nx\r\n0\r\n\r\n");
  expect(String(await once(stream.end("x"), "data"))).toBe("[/stream 1]");
  await client.sees("[/stream 1]");
});

test("a later request whose headers stop gets 408, and the limit is reported", async () => {
  const onLimit = vi.fn();
  const client = dial((await start({ limits, onLimit })).port);
  client.socket.write(get("/1"));
  await client.sees("[/1 0]");
  client.socket.write("GET /2 HT");
  await client.closed;
  expect(client.text).toContain("HTTP/1.1 408 ");
  expect(onLimit.mock.calls).toEqual([["request-timeout", "127.0.0.1"]]);
});

test("large headers, and the offer of an upgrade to HTTP/2, are served", async () => {
  const client = dial((await start()).port);
  client.socket.write(get("/large", `cookie: ${"c".repeat(900_000)}\r\n`));
  await client.sees("[/large 0]");
  client.socket.write(`${get("/h2c", "connection: upgrade\r\nupgrade: h2c\r\ncontent-length: 2\r\n")}{}`);
  await client.sees("[/h2c 2]");
  client.socket.write(get("/next"));
  await client.sees("[/next 0]");
});

test("a pipeline of any depth is served in order", async () => {
  const client = dial((await start()).port);
  const targets = Array.from({ length: 500 }, (_, i) => `/${i}`);
  client.socket.write(targets.map((target) => get(target)).join(""));
  await client.sees("[/499 0]");
  expect(client.text.match(/(?<=\[)\S+/g)).toEqual(targets);
});

test("a pipeline is not parsed far ahead of the request in progress", async () => {
  const enqueue = vi.spyOn(Http1Connection.prototype, "enqueue");
  onTestFinished(() => enqueue.mockRestore());
  const client = dial((await start({ http: () => undefined })).port);
  client.socket.write(get("/").repeat(5000));
  while (enqueue.mock.calls.length === 0) await sleep(2);
  await sleep(20);
  expect(enqueue.mock.calls.length).toBeLessThan(100);
});
