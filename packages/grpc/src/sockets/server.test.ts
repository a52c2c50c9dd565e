import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { request as httpRequest } from "node:http";
import { connect as connectHttp2 } from "node:http2";
import { connect, createServer, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { gzipSync } from "node:zlib";
import { afterEach, describe, expect, it } from "vitest";
import { serverLimits } from "../core/limits.js";
import { clientPreface } from "../core/protocol.js";
import type { HttpExchange } from "../http.js";
import { ResponseGate } from "../response-gate.js";
import { testCertificate } from "../testing/certificate.js";
import {
  concat,
  data,
  FrameDescriber,
  frame,
  headers,
  message,
  ping,
  request,
  requestPairs,
  settings,
  splitFrames,
} from "../testing/frames.js";
import { echoTable } from "../testing/tables.js";
import { BoundPort } from "./bound-port.js";
import { GrpcServer, type GrpcServerOptions } from "./server.js";

const closers: (() => Promise<void>)[] = [];
afterEach(async () => {
  for (const close of closers.splice(0).reverse()) await close();
});

async function start(
  options: Partial<GrpcServerOptions> = {},
  tls = false,
): Promise<{ server: GrpcServer; port: number }> {
  const server = new GrpcServer({ services: echoTable(), ...options });
  const where = { host: "127.0.0.1", port: 0 };
  const address = await server.listen(tls ? { ...where, tls: testCertificate() } : where);
  closers.push(() => server.close(100));
  return { server, port: (address as { port: number }).port };
}

/** A raw client: everything it was sent, and when it was closed. */
class RawClient {
  readonly socket: Socket;
  received: Uint8Array = new Uint8Array(0);
  readonly closed: Promise<void>;

  constructor(port: number) {
    this.socket = connect(port, "127.0.0.1");
    this.socket.on("error", () => undefined);
    this.socket.on("data", (chunk) => {
      this.received = concat(this.received, chunk);
    });
    this.closed = new Promise((resolve) => this.socket.on("close", () => resolve()));
    closers.push(async () => {
      this.socket.destroy();
    });
  }

  frames(): string[] {
    const describer = new FrameDescriber();
    return splitFrames(this.received).frames.map((one) => describer.describe(one));
  }
}

async function until(condition: () => boolean): Promise<void> {
  while (!condition()) await new Promise((resolve) => setTimeout(resolve, 2));
}

/** A whole HTTP/1.1 answer to raw bytes. */
async function ask(port: number, text: string): Promise<string> {
  const client = new RawClient(port);
  client.socket.write(text);
  await client.closed;
  return new TextDecoder().decode(client.received);
}

function collect(exchange: HttpExchange): void {
  let size = 0;
  exchange.receive({
    onData: (bytes) => {
      size += bytes.length;
    },
    onEnd: () =>
      exchange.respond(200, { "x-protocol": exchange.protocol }, `${exchange.method} ${exchange.target} ${size}`),
  });
}

function http1(port: number, method: string, path: string, body: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const request = httpRequest({ host: "127.0.0.1", port, method, path, agent: false }, (response) => {
      let text = "";
      response.on("data", (chunk) => {
        text += chunk;
      });
      response.on("error", reject);
      response.on("end", () => resolve(`${response.statusCode} ${response.headers["x-protocol"]} ${text}`));
    });
    request.on("error", reject);
    request.end(body);
  });
}

function http2(url: string, method: string, path: string, body: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const session = connectHttp2(url, { rejectUnauthorized: false });
    session.on("error", reject);
    const stream = session.request({ ":method": method, ":path": path }, { endStream: body === "" });
    let text = "";
    let head = "";
    stream.on("response", (fields) => {
      head = `${fields[":status"]} ${fields["x-protocol"]}`;
    });
    stream.on("data", (chunk) => {
      text += chunk;
    });
    stream.on("end", () => {
      session.close();
      resolve(`${head} ${text}`);
    });
    stream.on("error", reject);
    if (body !== "") stream.end(body);
  });
}

describe("one port for all protocols", () => {
  it("hands HTTP/1.1 and HTTP/2 requests to one handler", async () => {
    const { port } = await start({ http: collect });
    const tls = await start({ http: collect }, true);
    const body = "b".repeat(100_000);
    expect(await http1(port, "POST", "/a?b=1", body)).toBe("200 HTTP/1.1 POST /a?b=1 100000");
    expect(await http2(`http://127.0.0.1:${port}`, "POST", "/a", body)).toBe("200 HTTP/2.0 POST /a 100000");
    expect(await http2(`https://127.0.0.1:${tls.port}`, "GET", "/", "")).toBe("200 HTTP/2.0 GET / 0");
  });

  it("serves HTTP/1.1 over TLS by ALPN or by its first bytes", async () => {
    const { port } = await start({ http: collect }, true);
    for (const ALPNProtocols of [["http/1.1"], undefined]) {
      const socket = connectTls({
        port,
        host: "127.0.0.1",
        rejectUnauthorized: false,
        ...(ALPNProtocols && { ALPNProtocols }),
      });
      socket.write("GET /x HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n");
      let text = "";
      for await (const chunk of socket) text += chunk;
      expect(text).toContain("GET /x 0");
    }
  });

  it("answers targets in absolute form", async () => {
    const { port } = await start({
      http: (exchange) => exchange.respond(200, {}, exchange.target + exchange.headers["host"]),
    });
    const tail = "HTTP/1.1\r\nhost: other\r\nconnection: close\r\n\r\n";
    expect(await ask(port, `GET http://a:1/x?y=/z ${tail}`)).toMatch(/\/x\?y=\/za:1$/);
    expect(await ask(port, `GET HTTP://a ${tail}`)).toMatch(/\r\n\/a$/);
    expect(await ask(port, `GET http://b@a:2/x ${tail}`)).toMatch(/\r\n\/xa:2$/);
    expect(await ask(port, `GET /http://a/ ${tail}`)).toMatch(/\r\n\/http:\/\/a\/other$/);
    expect(await http2(`http://127.0.0.1:${port}`, "GET", "http://a/x", "")).toContain("/x127.0.0.1");
    const long = "x".repeat(1_100_000);
    expect(await ask(port, `GET http://a/${long} ${tail}`)).toContain(" 431 ");
  });

  it("begins a request that was sent ahead when the one before it is answered", async () => {
    const begun: HttpExchange[] = [];
    const { port } = await start({ http: (exchange) => void begun.push(exchange) });
    const client = new RawClient(port);
    client.socket.write([1, 2, 3].map((i) => `GET /${i} HTTP/1.1\r\nhost: a\r\n\r\n`).join(""));
    for (const count of [1, 2, 3]) {
      await until(() => begun.length > 0);
      await new Promise(setImmediate);
      expect(begun.map(({ target }) => target)).toEqual([`/${count}`]);
      begun.pop()?.respond(200, {}, `answer ${count}`);
    }
    await until(() => new TextDecoder().decode(client.received).includes("answer 3"));
  });

  it("leaves the loop to others between two requests that were sent ahead", async () => {
    const order: string[] = [];
    const { port } = await start({
      http: (exchange) => {
        order.push(exchange.target);
        setImmediate(() => order.push("turn"));
        exchange.respond(200, {}, "");
      },
    });
    new RawClient(port).socket.write([1, 2].map((i) => `GET /${i} HTTP/1.1\r\nhost: a\r\n\r\n`).join(""));
    await until(() => order.length === 4);
    expect(order).toEqual(["/1", "turn", "/2", "turn"]);
  });

  it("recognises a preface that comes byte by byte", async () => {
    const { port } = await start();
    const client = new RawClient(port);
    for (const byte of concat(clientPreface, settings())) {
      client.socket.write(Uint8Array.of(byte));
      await new Promise((resolve) => setImmediate(resolve));
    }
    await until(() => client.frames().includes("settings ack"));
  });

  it("closes a connection that speaks neither, or HTTP/1.1 when there is no handler", async () => {
    const { port } = await start({ http: collect });
    const neither = new RawClient(port);
    neither.socket.write("INVALID PREFACE\r\n\r\n");
    await neither.closed;
    expect(neither.received).toHaveLength(0);
    const other = await start();
    const plain = new RawClient(other.port);
    plain.socket.write("GET / HTTP/1.1\r\n\r\n");
    await plain.closed;
  });

  it("inflates what a client has compressed, and bounds it", async () => {
    const { port } = await start({ limits: { receiveMessageBytesMax: 1000 } });
    const client = new RawClient(port);
    const bodies = [gzipSync("hello"), gzipSync(new Uint8Array(100_000_000)), new Uint8Array(10)];
    client.socket.write(concat(clientPreface, settings()));
    bodies.forEach((body, i) => {
      // The bomb is as long as a message may be on the wire.
      const sent = message(body.subarray(0, 1000), { compressed: true });
      const pairs = requestPairs("/test.Echo/Unary", [["grpc-encoding", "gzip"]]);
      client.socket.write(concat(headers(2 * i + 1, pairs), data(2 * i + 1, sent, { endStream: true })));
    });
    await until(() => client.frames().filter((line) => line.includes("grpc-status")).length === 3);
    const said = client.frames().join("\n");
    expect(said).toContain('\\u0005hello"');
    expect(said).toMatch(/headers 3 .*grpc-status=(8|13)/);
    expect(said).toMatch(/headers 5 .*grpc-status=13/);
  });
});

describe("ports", () => {
  const get = "GET /a HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n";
  const http = (exchange: HttpExchange): void => exchange.respond(200, {}, "here");

  it("who connects before there is a server is answered by it", async () => {
    const port = await BoundPort.bind({ host: "127.0.0.1", port: 0 });
    const { port: number } = port.address as { port: number };
    const early = ask(number, get);
    const gone = new RawClient(number);
    gone.socket.destroy();
    const over = new RawClient(number);
    over.socket.write(concat(clientPreface, settings()));
    await until(() => over.socket.bytesWritten > 0 && !over.socket.connecting);
    const server = new GrpcServer({ services: echoTable(), http });
    closers.push(() => server.close(100));
    server.serve(port);
    expect(await early).toMatch(/^HTTP\/1\.1 200.*here$/s);
    await until(() => over.received.length > 0);
  });

  it("one port takes TLS and plain connections, if it is to", async () => {
    const server = new GrpcServer({ services: echoTable(), http });
    closers.push(() => server.close(100));
    const where = { host: "127.0.0.1", port: 0, tls: testCertificate() };
    const both = (await server.listen({ ...where, takesPlain: true })) as { port: number };
    const secure = (await server.listen(where)) as { port: number };
    expect(await ask(both.port, get)).toContain("here");
    expect(await ask(secure.port, get)).not.toContain("here");
    const socket = connectTls({ host: "127.0.0.1", port: both.port, rejectUnauthorized: false });
    socket.write(get);
    let answer = "";
    for await (const chunk of socket) answer += String(chunk);
    expect(answer).toContain("here");
  });

  it("a port for gRPC alone answers no HTTP, and the other way round", async () => {
    const server = new GrpcServer({ services: echoTable(), http });
    closers.push(() => server.close(100));
    const where = { host: "127.0.0.1", port: 0 };
    const grpc = (await server.listen({ ...where, only: "grpc" })) as { port: number };
    const plain = (await server.listen({ ...where, only: "http" })) as { port: number };
    expect(await ask(grpc.port, get)).toBe("");
    expect(await ask(plain.port, get)).toContain("here");
    const call = concat(clientPreface, settings(), request(1, "/test.Echo/Unary", "a"));
    const client = new RawClient(plain.port);
    client.socket.write(call);
    await until(() => client.frames().some((one) => one.includes("grpc-status")));
    expect(client.frames().join(" ")).toContain("unknown service");
  });
});

describe("slow and many clients", () => {
  const limits = { prefaceTimeoutMs: 60, headersTimeoutMs: 60, bodyTimeoutMs: 60 };

  it.each([
    ["half a preface", clientPreface.slice(0, 10)],
    ["a preface alone", clientPreface],
    ["half a frame", concat(clientPreface, settings(), headers(1, requestPairs("/a.B/C")).slice(0, 12))],
    ["half an HTTP/1.1 request", new TextEncoder().encode("GET / HTTP/1.1\r\nhost")],
    ["half an HTTP/1.1 body", new TextEncoder().encode("POST / HTTP/1.1\r\nhost: a\r\ncontent-length: 9\r\n\r\n1")],
  ])("ends a connection that sends %s and then no more", async (_name, bytes) => {
    const { server, port } = await start({ limits, http: collect });
    const client = new RawClient(port);
    client.socket.write(bytes);
    await client.closed;
    await until(() => server.connectionCount === 0);
  });

  it("ends a TLS handshake that takes too long, though something comes all the time", async () => {
    const { port } = await start({ handshakeTimeoutMs: 60 }, true);
    const client = new RawClient(port);
    client.socket.write(Uint8Array.of(0x16, 3, 1, 0x40, 0));
    const dripping = setInterval(() => client.socket.write("x"), 10);
    await client.closed;
    clearInterval(dripping);
  });

  it("closes connections and handshakes above the maximum", async () => {
    const { server, port } = await start({ connectionsMax: 2 });
    const clients = [1, 2].map(() => new RawClient(port));
    await until(() => server.connectionCount === 2);
    const third = new RawClient(port);
    await third.closed;
    clients[0]?.socket.destroy();
    await until(() => server.connectionCount === 1);
    const fourth = new RawClient(port);
    await until(() => server.connectionCount === 2);
    fourth.socket.destroy();
  });

  it("lets idle connections give way, the longest idle first, with a GOAWAY", async () => {
    const dismissed: string[] = [];
    const observer = { dismissed: (address: string) => dismissed.push(address), refused: () => undefined };
    const { server, port } = await start({ connectionsMax: 3, placesObserver: observer });
    const speaking = (path?: string): RawClient => {
      const client = new RawClient(port);
      client.socket.write(concat(clientPreface, settings()));
      if (path !== undefined) client.socket.write(headers(1, requestPairs(path)));
      return client;
    };
    const busy = speaking("/test.Echo/Hang");
    await until(() => server.connectionCount === 1);
    const first = speaking();
    await until(() => first.frames().includes("settings ack"));
    const second = speaking();
    await until(() => second.frames().includes("settings ack"));
    const honest = speaking("/test.Echo/Hang");
    await first.closed;
    expect(first.frames().at(-1)).toBe("goAway 0 NO_ERROR");
    await until(() => honest.frames().includes("settings ack"));
    speaking("/test.Echo/Hang");
    await second.closed;
    // Now all are busy.
    await new RawClient(port).closed;
    expect(dismissed).toEqual(["127.0.0.1", "127.0.0.1"]);
    expect(busy.socket.destroyed || honest.socket.destroyed).toBe(false);
  });

  it("takes no more connections of one address than allowed", async () => {
    const refused: string[] = [];
    const observer = { dismissed: () => undefined, refused: (...what: string[]) => refused.push(what.join(" ")) };
    const { server, port } = await start({ connectionsPerAddressMax: 2, placesObserver: observer });
    const clients = [1, 2].map(() => new RawClient(port));
    await until(() => server.connectionCount === 2);
    await new RawClient(port).closed;
    expect(refused).toEqual(["127.0.0.1 address"]);
    clients[0]?.socket.destroy();
    await until(() => server.connectionCount === 1);
    new RawClient(port);
    await until(() => server.connectionCount === 2);
  });

  it("does not read on for a client that does not read its answers", async () => {
    const keepalive = { ...serverLimits.keepalive, minClientIntervalMs: 0 };
    const { port } = await start({ limits: { keepalive, socketBytesMax: 1024, controlBytesMax: 1024 } });
    const client = connect(port, "127.0.0.1");
    client.on("error", () => undefined);
    closers.push(async () => {
      client.destroy();
    });
    client.write(concat(clientPreface, settings(), headers(1, requestPairs("/test.Echo/Hang"))));
    client.pause();
    const pings = concat(...Array.from({ length: 5000 }, (_, i) => ping(i)));
    let sent = 0;
    let taken: Promise<boolean>;
    const soon = (): Promise<boolean> => new Promise((resolve) => setTimeout(() => resolve(false), 1500));
    do {
      sent += pings.length;
      // The kernel's buffers of both directions fill first.
      expect(sent).toBeLessThan(60_000_000);
      taken = new Promise((resolve) => client.write(pings, () => resolve(true)));
    } while (await Promise.race([taken, soon()]));
    client.on("data", () => undefined);
    client.resume();
    expect(await taken).toBe(true);
  });

  it("stops serving at once when told to, whatever is open", async () => {
    const { server, port } = await start({ http: () => undefined });
    const client = new RawClient(port);
    client.socket.write(concat(clientPreface, settings(), headers(1, requestPairs("/test.Echo/Hang"))));
    const silent = new RawClient(port);
    const waiting = new RawClient(port);
    waiting.socket.write("GET / HTTP/1.1\r\nhost: a\r\n\r\n");
    await until(() => server.connectionCount === 3 && client.frames().length > 2);
    await server.close(30);
    await Promise.all([client.closed, silent.closed, waiting.closed]);
    expect(client.frames().at(-1)).toContain("goAway");
  });

  it("closes connections with nothing but streams gradually, and one with another call at the end", async () => {
    const ended = [];
    let started = 0;
    const note = (kind) => (call) => {
      started++;
      call.onCancel(() => ended.push(kind));
      return { onMessage() {}, onHalfClose() {} };
    };
    const services = new Map([
      ["/test.Echo/Stream", { kind: "stream", open: note("stream") }],
      ["/test.Echo/Wait", { kind: "request", handle: note("request") }],
    ]);
    const { server, port } = await start({ services });
    const stream = concat(clientPreface, settings(), headers(1, requestPairs("/test.Echo/Stream")));
    const wait = concat(headers(3, requestPairs("/test.Echo/Wait")), data(3, message("x"), { endStream: true }));
    new RawClient(port).socket.write(concat(stream, wait));
    await until(() => started === 2);
    for (let i = 0; i < 90; i++) new RawClient(port).socket.write(stream);
    await until(() => started === 92);
    await server.closeGradually(500);
    expect(ended).toHaveLength(92);
    expect(ended.indexOf("request")).toBeGreaterThanOrEqual(10);
  });

  it("spends no handshake on the clients of a burst that have already given up", async () => {
    const certificate = testCertificate();
    let handshakes = 0;
    const server = new GrpcServer({ services: echoTable() });
    const tls = () => {
      handshakes++;
      return certificate;
    };
    const { port } = await server.listen({ host: "127.0.0.1", port: 0, tls });
    closers.push(() => server.close(100));
    // This process accepts nothing until the other one has ended.
    const giveUp = `for (let i = 0; i < 50; i++) {
      const socket = require("node:net").connect(${port}, "127.0.0.1");
      socket.write(Buffer.of(22, 3, 1, 0, 1, 1), () => socket.destroy());
    }`;
    execFileSync(process.execPath, ["-e", giveUp]);
    const client = connectTls({ port, host: "127.0.0.1", rejectUnauthorized: false });
    closers.push(async () => void client.destroy());
    await once(client, "secureConnect");
    expect(handshakes).toBeLessThan(10);
  });

  it("survives garbage", async () => {
    const { server, port } = await start({ http: collect });
    for (let type = 0; type < 12; type++) {
      const client = new RawClient(port);
      client.socket.write(concat(clientPreface, settings(), frame(type, 0xff, 1, new Uint8Array(7).fill(type * 31))));
      client.socket.end();
      await client.closed;
    }
    await until(() => server.connectionCount === 0);
    expect(await http1(port, "GET", "/ok", "")).toContain("200");
  });
});

it("ends the client that leaves most unread while others wait to read", async () => {
  const clock = {
    now: () => performance.now(),
    setTimer: (_delayMs: number, callback: () => void) => {
      // Time passes quickly here.
      const timeout = setTimeout(callback, 20);
      return { cancel: () => clearTimeout(timeout) };
    },
    defer: (callback: () => void) => void setImmediate(callback),
  };
  const budget = { totalBytes: 2_000_000, connectionBytes: 2_000_000, waitersMax: 10, waitingBytesMax: 1e6 };
  const responseGate = new ResponseGate(clock, { ...budget, waitMsMax: 60_000 }, () => undefined);
  const services = new Map(echoTable()).set("/test.Echo/Unary", {
    kind: "request",
    handle: (call) => {
      const read = (): void => call.respond(6, (target, at) => target.set(Buffer.from("honest"), at));
      responseGate.wait(call, 0, { read, refuse: () => undefined });
    },
  });
  const { port } = await start({ services, responseGate });
  const many = (streams: number): Uint8Array =>
    concat(
      ...[clientPreface, settings({ 4: 0 })],
      ...Array.from({ length: streams }, (_, i) => request(2 * i + 1, "/test.Echo/Many", "\u0009".repeat(16_000))),
    );
  const small = new RawClient(port);
  small.socket.write(many(1));
  const hoarder = new RawClient(port);
  hoarder.socket.write(many(40));
  await until(() => responseGate.heldBytes > budget.totalBytes);
  const honest = new RawClient(port);
  honest.socket.write(concat(clientPreface, settings(), request(1, "/test.Echo/Unary", "")));
  await hoarder.closed;
  expect(hoarder.frames().at(-1)).toContain("ENHANCE_YOUR_CALM too many responses are not read");
  await until(() => honest.frames().some((line) => line.includes("honest")));
  expect(small.socket.destroyed).toBe(false);
});

describe("what handlers throw", () => {
  const fault = new Error("not expected");
  const fail = (): never => {
    throw fault;
  };

  it("ends their HTTP exchange with 500, or breaks the answer off", async () => {
    const errors: unknown[] = [];
    const handlers: Record<string, (exchange: HttpExchange) => void> = {
      "/at-once": fail,
      "/at-end": (exchange) => exchange.receive({ onData: () => undefined, onEnd: fail }),
      "/late": (exchange) => {
        exchange.open(200, {});
        exchange.send(Uint8Array.of(0x61));
        fail();
      },
      "/good": (exchange) => exchange.respond(200, {}, "good"),
    };
    const { port } = await start({
      http: (exchange) => handlers[exchange.target]?.(exchange),
      onError: (error) => errors.push(error),
    });
    const url = `http://127.0.0.1:${port}`;
    for (const path of ["/at-once", "/at-end"]) {
      expect(await http1(port, "GET", path, "")).toContain("500");
      expect(await http2(url, "GET", path, "")).toContain("500");
    }
    await expect(http1(port, "GET", "/late", "")).rejects.toThrow();
    await expect(http2(url, "GET", "/late", "")).rejects.toThrow();
    expect(await http2(url, "GET", "/good", "")).toContain("good");
    expect(errors).toEqual(Array.from({ length: 6 }, () => fault));
  });
});

describe("TLS", () => {
  it("lets honest clients in beside half-open handshakes, however many", async () => {
    const { port } = await start({ handshakesMax: 20, http: collect }, true);
    const halfOpen: RawClient[] = [];
    for (let round = 0; round < 10; round++) {
      for (let i = 0; i < 20; i++) halfOpen.push(new RawClient(port));
      expect(await http2(`https://127.0.0.1:${port}`, "GET", "/", "")).toContain("200");
    }
    // The oldest gave way.
    await Promise.all(halfOpen.slice(0, 100).map(({ closed }) => closed));
  });

  it("keeps who has said hello before who has not", async () => {
    const { port } = await start({ http: collect, handshakesMax: 3 }, true);
    // Holds the server's answer back until others have come.
    const held: { goOn?: () => void } = {};
    const slow = createServer((client) => {
      const server = connect(port, "127.0.0.1");
      client.pipe(server);
      server.once("readable", () => {
        held.goOn = () => void server.pipe(client);
      });
      for (const socket of [client, server]) socket.on("error", () => undefined);
    });
    await new Promise<void>((resolve) => slow.listen(0, "127.0.0.1", resolve));
    closers.push(async () => void slow.close());
    const honest = http2(`https://127.0.0.1:${(slow.address() as { port: number }).port}`, "GET", "/", "");
    await until(() => held.goOn !== undefined);
    const silent = Array.from({ length: 9 }, () => new RawClient(port));
    await Promise.all(silent.slice(0, 6).map(({ closed }) => closed));
    held.goOn?.();
    expect(await honest).toContain("200");
  });

  it("takes a hello that comes in pieces", async () => {
    const { port } = await start({ http: collect }, true);
    const cutting = createServer((client) => {
      const server = connect({ port, host: "127.0.0.1", noDelay: true });
      server.pipe(client);
      client.once("data", async (hello) => {
        for (const byte of hello.subarray(0, 10)) {
          await new Promise((resolve) => server.write(Uint8Array.of(byte), resolve));
        }
        server.write(hello.subarray(10));
        client.pipe(server);
      });
      for (const socket of [client, server]) socket.on("error", () => undefined);
    });
    await new Promise<void>((resolve) => cutting.listen(0, "127.0.0.1", resolve));
    closers.push(async () => void cutting.close());
    const { port: cut } = cutting.address() as { port: number };
    expect(await http2(`https://127.0.0.1:${cut}`, "GET", "/", "")).toContain("200");
  });

  it("makes a context only of new options, and lets clients resume their sessions until then", async () => {
    let options = { ...testCertificate() };
    const server = new GrpcServer({ services: echoTable() });
    closers.push(() => server.close(100));
    const { port } = (await server.listen({ host: "127.0.0.1", port: 0, tls: () => options })) as { port: number };
    const connected = async (session?: Buffer): Promise<{ isResumed: boolean; session: Buffer | undefined }> => {
      const socket = connectTls({ port, host: "127.0.0.1", rejectUnauthorized: false, ...(session && { session }) });
      const given = new Promise<Buffer>((resolve) => socket.once("session", resolve));
      // The ticket comes behind the handshake, and only with a new session.
      socket.resume();
      await new Promise((resolve) => socket.once("secureConnect", resolve));
      const isResumed = socket.isSessionReused();
      const result = { isResumed, session: isResumed ? session : await given };
      socket.destroy();
      return result;
    };
    const { session } = await connected();
    expect((await connected(session)).isResumed).toBe(true);
    options = { ...options };
    expect((await connected(session)).isResumed).toBe(false);
  });
});

it("reads what came while the loop was held up before it takes a client for silent", async () => {
  const { server, port } = await start({ http: collect, limits: { prefaceTimeoutMs: 100 } });
  const client = new RawClient(port);
  await until(() => server.connectionCount === 1);
  client.socket.write("G");
  for (let i = 0; i < 2; i++) await new Promise((resolve) => setImmediate(resolve));
  // The sockets have just been read: timers are next.
  client.socket.write("ET /held HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n");
  const endMs = performance.now() + 150;
  while (performance.now() < endMs);
  await client.closed;
  expect(new TextDecoder().decode(client.received)).toContain("GET /held 0");
});
