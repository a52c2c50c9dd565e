import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import { createServer as createTlsServer } from "node:tls";
import { expect, test, vi } from "vitest";
import { freePort } from "../../../../../harness/ports.js";
import type { Network, PeerStream, PostRequest, ServedBody, ServedRequest } from "../../env.js";
import { directOption, Patience, requestIdHeader } from "../../peers/silence.js";
import { FakeClock } from "../../peers/testing/fake-clock.js";
import { issueCertificate } from "../security/issue-certificate.js";
import { limitConnecting } from "./peer-dialer.js";
import { createNetwork, type PeerTls } from "./peer-http.js";

const streamHead = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n";

/** A peer that answers with raw bytes; `use` gets its URL and the sockets it accepted. */
async function withPeer(
  answer: string,
  use: (url: string, sockets: readonly Socket[]) => Promise<void>,
): Promise<void> {
  const sockets: Socket[] = [];
  const server = createServer((socket) => {
    sockets.push(socket);
    socket.on("error", () => {});
    socket.once("data", () => socket.write(answer));
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  try {
    await use(`http://127.0.0.1:${(server.address() as AddressInfo).port}`, sockets);
  } finally {
    for (const socket of sockets) socket.destroy();
    server.close();
  }
}

function open(network: Network, url: string): Promise<PeerStream> {
  return network.openStream({ url, method: "GET", headers: {}, timeoutMs: 60_000 });
}

function post(network: Network, url: string): Promise<{ status: number }> {
  const body = new Uint8Array(10);
  return network.post({ url, method: "POST", headers: {}, body, timeoutMs: 60_000, responseBytesMax: 10 });
}

const refusal = "HTTP/1.1 500 Internal Server Error\r\nConnection: close\r\nContent-Length: 2\r\n\r\nno";

test("a post returns the reason of a peer that refuses it and resets the connection", async () => {
  await withPeer(refusal, async (url, sockets) => {
    async function* body() {
      yield new Uint8Array(8);
      await vi.waitUntil(() => sockets[0]?.bytesWritten, { timeout: 60_000 });
      await delay(20);
      sockets[0]?.resetAndDestroy();
      for (;;) yield new Uint8Array(1 << 20);
    }
    const request = { url, method: "POST", headers: {}, body: body(), timeoutMs: 0, responseBytesMax: 10 } as const;
    expect(new TextDecoder().decode((await createNetwork().post(request)).body)).toBe("no");
  });
});

test("a post ends when the peer refuses it and closes the connection between two pieces of the body", async () => {
  await withPeer(refusal, async (url, sockets) => {
    let isBodyEnded = false;
    async function* body() {
      try {
        yield new Uint8Array(8);
        await vi.waitUntil(() => sockets[0]?.bytesWritten, { timeout: 60_000 });
        sockets[0]?.end();
        await vi.waitUntil(() => sockets[0]?.destroyed, { timeout: 60_000 });
        await delay(20);
        for (;;) yield new Uint8Array(1 << 20);
      } finally {
        isBodyEnded = true;
      }
    }
    const request = { url, method: "POST", headers: {}, body: body(), timeoutMs: 0, responseBytesMax: 10 } as const;
    expect(await createNetwork().post(request)).toMatchObject({ status: 500 });
    expect(isBodyEnded).toBe(true);
  });
});

test("a stream whose peer closes the connection without a response fails with an error that says so", async () => {
  await withPeer("", async (url, sockets) => {
    const opened = open(createNetwork(), url);
    await expect.poll(() => sockets[0]?.bytesRead).toBeGreaterThan(0);
    sockets[0].end();
    await expect(opened).rejects.toStrictEqual(new Error("the connection was closed before a response"));
  });
});

test("a stream that is reset ends with an error, and harms nothing else", async () => {
  await withPeer(streamHead, async (url, sockets) => {
    const stream = await open(createNetwork(), url);
    const ended = new Promise<Error | undefined>((resolve) => {
      stream.start(() => sockets[0]?.resetAndDestroy(), resolve);
    });
    expect(await ended).toBeInstanceOf(Error);
  });
});

test("a stream that is reset before anybody reads it delivers what had arrived, and then an error", async () => {
  await withPeer(streamHead, async (url, sockets) => {
    const stream = await open(createNetwork(), url);
    sockets[0]?.resetAndDestroy();
    await once(sockets[0]!, "close");
    const received: Uint8Array[] = [];
    const error = await new Promise((resolve) => stream.start((bytes) => received.push(bytes), resolve));
    expect(Buffer.concat(received).toString()).toBe("abc");
    expect(error).toBeInstanceOf(Error);
  });
});

test("posts fail on a reset, on too long an answer, and on what is no HTTP", async () => {
  const network = createNetwork();
  await withPeer("HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nab", async (url, sockets) => {
    const failed = post(network, url).catch((error: unknown) => error);
    while (sockets[0]?.bytesWritten !== 40) await new Promise((resolve) => setImmediate(resolve));
    sockets[0]?.resetAndDestroy();
    expect(await failed).toBeInstanceOf(Error);
  });
  await withPeer(`HTTP/1.1 200 OK\r\nContent-Length: 11\r\n\r\n${"x".repeat(11)}`, async (url) => {
    await expect(post(network, url)).rejects.toThrow(/exceeds 10 bytes/);
  });
  await withPeer("SSH-2.0-OpenSSH_9.2\r\n", async (url) => {
    await expect(post(network, url)).rejects.toThrow();
    await expect(open(network, url)).rejects.toThrow();
  });
  await expect(post(network, "http://127.0.0.1:1")).rejects.toThrow(/ECONNREFUSED/);
});

const accepted = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n";

test("closeIdle closes the idle connections to one peer, so that the next post makes a new one", async () => {
  const network = createNetwork();
  await withPeer(accepted, (url, sockets) =>
    withPeer(accepted, async (otherUrl, otherSockets) => {
      await post(network, otherUrl);
      await post(network, url);
      const closed = once(sockets[0]!, "close");
      network.closeIdle!(`${url}/raft/stream/message/1`);
      await closed;
      expect(await post(network, url)).toMatchObject({ status: 200 });
      expect([sockets.length, otherSockets[0]!.destroyed]).toEqual([2, false]);
    }),
  );
});

test("a connection is kept while the unused pools of many other peers are dropped", async () => {
  const network = createNetwork();
  await withPeer(accepted, async (url, sockets) => {
    await post(network, url);
    for (let count = 0; count < 100; count++)
      await withPeer(refusal, async (other) => void (await post(network, other)));
    sockets[0]!.once("data", () => sockets[0]!.write(accepted));
    await post(network, url);
    expect(sockets).toHaveLength(1);
  });
});

test("an attempt to connect ends at its limit", async () => {
  // The name is never resolved, so no packet is sent.
  const socket = connect({ host: "peer.invalid", port: 2380, lookup: () => {} });
  limitConnecting(socket, 10);
  expect(await once(socket, "error")).toMatchObject([{ message: "no connection in 10 ms" }]);
});

test("a long body waits for its connection without leaving listeners behind", async () => {
  const warnings: string[] = [];
  const onWarning = ({ name }: Error): number => warnings.push(name);
  process.on("warning", onWarning);
  await withPeer("", async (url, sockets) => {
    const body = (async function* () {
      for (let i = 0; i < 100; i++) yield new Uint8Array(64 * 1024);
    })();
    const posted = createNetwork().post({
      url,
      method: "POST",
      headers: {},
      body,
      timeoutMs: 5000,
      responseBytesMax: 10,
    });
    const read = (async () => {
      while (sockets[0] === undefined) await new Promise((resolve) => setImmediate(resolve));
      const [socket] = sockets;
      let tail = "";
      for await (const chunk of socket as AsyncIterable<Buffer>) {
        tail = (tail + chunk.toString("latin1")).slice(-5);
        if (tail === "0\r\n\r\n") break;
      }
    })();
    await expect(Promise.all([posted, read])).rejects.toThrow();
  });
  process.off("warning", onWarning);
  expect(warnings).toEqual([]);
});

test("trailers follow a body that is made while it is sent; a body that fails breaks the request off", async () => {
  const network = createNetwork();
  const seen: string[] = [];
  const url = `http://127.0.0.1:${await freePort()}`;
  let chunkSeen: () => void = () => {};
  const listener = await network.serve(url, async (request) => {
    try {
      let text = "";
      for await (const chunk of request.body()) {
        text += new TextDecoder().decode(chunk);
        chunkSeen();
      }
      seen.push(`${text} ${JSON.stringify(request.trailers())}`);
    } catch {
      seen.push("broken off");
    }
    request.respond(204, {}, "");
  });
  try {
    const send = (body: AsyncIterable<Uint8Array>): Promise<{ status: number }> => {
      const trailers = () => ({ sum: "7" });
      const headers = { trailer: "sum" };
      return network.post({ url, method: "POST", headers, body, trailers, timeoutMs: 0, responseBytesMax: 10 });
    };
    async function* body(fails: boolean): AsyncGenerator<Uint8Array> {
      const arrived = new Promise<void>((resolve) => {
        chunkSeen = resolve;
      });
      yield new TextEncoder().encode("ab");
      await arrived;
      if (fails) throw new Error("no more");
      yield new TextEncoder().encode("c");
    }
    expect(await send(body(false))).toMatchObject({ status: 204 });
    await expect(send(body(true))).rejects.toThrow("no more");
    while (seen.length < 2) await new Promise((resolve) => setImmediate(resolve));
    expect(seen).toEqual(['abc {"sum":"7"}', "broken off"]);
  } finally {
    await listener.close();
  }
});

/** Serves, and hands `use` the port. */
async function withServer(
  handler: (request: ServedRequest) => void,
  use: (port: number, network: Network) => Promise<void>,
  tls?: PeerTls,
  limits?: Parameters<typeof createNetwork>[1],
): Promise<void> {
  const network = createNetwork(tls, limits);
  const port = await freePort();
  const listener = await network.serve(`${tls === undefined ? "http" : "https"}://127.0.0.1:${port}`, handler);
  try {
    await use(port, network);
  } finally {
    await listener.close();
  }
}

/** All that the server sends until it closes the connection. */
async function sentUntilClosed(socket: Socket): Promise<string> {
  let text = "";
  for await (const chunk of socket as AsyncIterable<Buffer>) text += chunk.toString("latin1");
  return text;
}

test("a connection is closed that asks nothing, asks half a question, or has no other", async () => {
  const serve = (request: ServedRequest): void => request.respond(200, {}, "yes");
  const stall = async (port: number): Promise<void> => {
    expect(await sentUntilClosed(connect(port, "127.0.0.1"))).toMatch(/^$|^HTTP\/1.1 408/);
    const half = connect(port, "127.0.0.1");
    half.write("GET / HTTP/1.1\r\nHost: a\r\n");
    expect(await sentUntilClosed(half)).toMatch(/^$|^HTTP\/1.1 408/);
  };
  await withServer(serve, stall, undefined, { headersTimeoutMs: 20, keepAliveTimeoutMs: 20, checkIntervalMs: 10 });
  const idle = async (port: number): Promise<void> => {
    const whole = connect(port, "127.0.0.1");
    whole.write("GET / HTTP/1.1\r\nHost: a\r\n\r\n");
    expect(await sentUntilClosed(whole)).toMatch(/^HTTP\/1.1 200 OK\r\n.*yes/s);
  };
  await withServer(serve, idle, undefined, { headersTimeoutMs: 600_000, keepAliveTimeoutMs: 20, checkIntervalMs: 10 });
});

test("a sender is shown signs of life while it waits, and may give up", async () => {
  const requests: ServedRequest[] = [];
  await withServer(
    (request) => {
      requests.push(request);
      request.showLife?.();
    },
    async (port, network) => {
      const controller = new AbortController();
      const options = { url: `http://127.0.0.1:${port}`, method: "POST", headers: {}, timeoutMs: 0 } as const;
      const onSign = (): void => {
        if (requests.length === 1) requests[0]?.respond(204, {}, "");
        else controller.abort(new Error("no more patience"));
      };
      const ask = () => network.post({ ...options, responseBytesMax: 10, onSign, signal: controller.signal });
      expect(await ask()).toMatchObject({ status: 204 });
      await expect(ask()).rejects.toThrow("no more patience");
      await expect(ask()).rejects.toThrow("no more patience");
    },
  );
});

test("an open answer ends when the peer takes nothing of it", async () => {
  let close: () => void = () => {};
  const closed = new Promise<void>((resolve) => {
    close = resolve;
  });
  const serve = (request: ServedRequest): void => {
    const body = request.openBody(200, {}, 20);
    body.onClose(close);
    // More than the kernel holds.
    body.write(new Uint8Array(64 << 20));
  };
  await withServer(serve, async (port) => {
    const socket = connect(port, "127.0.0.1");
    socket.on("error", () => {});
    socket.write("GET / HTTP/1.1\r\nHost: a\r\n\r\n");
    await closed;
    socket.destroy();
  });
});

/** The bytes are copied into the body's own memory. */
function writeEncoded(body: ServedBody, bytes: Uint8Array): void {
  body.writeEncoded!(bytes.length + 100, (target, offset) => {
    target.set(bytes, offset);
    return offset + bytes.length;
  });
}

test("both ways of writing an open response keep their order", async () => {
  const serve = (request: ServedRequest): void => {
    const body = request.openBody(200, {});
    body.write(Buffer.from("first "));
    writeEncoded(body, Buffer.from("second"));
    body.end();
  };
  await withServer(serve, async (port) => {
    expect(await (await fetch(`http://127.0.0.1:${port}`)).text()).toBe("first second");
  });
});

test("small pieces of an open answer arrive whole and in order, also those that the kernel did not take", async () => {
  const pieces = Array.from({ length: 2000 }, (_, i) => Buffer.alloc(10_001, i));
  const serve = (request: ServedRequest): void => {
    const body = request.openBody(200, {}, 60_000);
    for (const piece of pieces) writeEncoded(body, piece);
    body.end();
  };
  const url = `http://127.0.0.1:${await freePort()}`;
  const listener = await createNetwork().serve(url, serve);
  try {
    const answer = await fetch(url);
    expect(answer.status).toBe(200);
    expect(Buffer.from(await answer.arrayBuffer()).equals(Buffer.concat(pieces))).toBe(true);
  } finally {
    await listener.close();
  }
});

function selfSigned(): PeerTls {
  const { certificate: cert, key } = issueCertificate({
    issuer: { organization: "test" },
    subject: { organization: "test" },
    notBeforeMs: Date.now(),
    notAfterMs: Date.now() + 3_600_000,
    hosts: ["127.0.0.1"],
    isAuthority: true,
    keyUsages: [],
    roles: [],
  });
  const server = { cert, key };
  return {
    client: () => ({ ca: cert }),
    server: () => server,
    guard: { admits: async () => true, handshakeFailed: () => {} },
  };
}

test.each(["http", "https"])(
  "over %s a served stream arrives as it was written, in pieces of any size",
  async (scheme) => {
    const pieces = [1, 15, 16, 65_424, 65_425, 300_000, 2, 3_000_000, 70_000, 5].map((size, i) =>
      new Uint8Array(size).fill(i),
    );
    const serve = (request: ServedRequest): void => {
      const body = request.openBody(200, {}, 10_000);
      for (const piece of pieces) writeEncoded(body, piece);
      body.end();
    };
    const receive = async (port: number, network: Network): Promise<void> => {
      const stream = await open(network, `${scheme}://127.0.0.1:${port}`);
      const received: Uint8Array[] = [];
      const error = await new Promise((resolve) => stream.start((bytes) => received.push(bytes), resolve));
      expect(error).toBeUndefined();
      expect(Buffer.concat(received).equals(Buffer.concat(pieces))).toBe(true);
    };
    await withServer(serve, receive, scheme === "https" ? selfSigned() : undefined);
  },
);

test("over TLS nothing is lost of what is decrypted together with the head of an answer", async () => {
  const tls = selfSigned();
  const body = new Uint8Array(50_000).fill(7);
  const answer = [Buffer.from(`HTTP/1.1 200 OK\r\n\r\n`), body];
  const server = createTlsServer(tls.server(), (socket) => {
    // In one piece, which TLS cuts into four.
    socket.once("data", () => socket.end(Buffer.concat(answer)));
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  try {
    const { port } = server.address() as AddressInfo;
    const stream = await open(createNetwork(tls), `https://127.0.0.1:${port}`);
    // Whoever reads it begins later.
    await new Promise((resolve) => setImmediate(resolve));
    const received: Uint8Array[] = [];
    await new Promise((resolve) => stream.start((bytes) => received.push(bytes), resolve));
    expect(Buffer.concat(received).equals(body)).toBe(true);
  } finally {
    server.close();
  }
});

test("the limit for connecting does not end a stream's TLS handshake", async () => {
  const tls = selfSigned();
  const secure = createTlsServer(tls.server(), (socket) => socket.once("data", () => socket.end(streamHead)));
  const server = createServer({ pauseOnConnect: true }, (socket) => {
    setTimeout(() => secure.emit("connection", socket), 600);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  try {
    const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const request = { url, method: "GET", headers: {}, connectTimeoutMs: 300, timeoutMs: 60_000 } as const;
    const stream = await createNetwork(tls).openStream(request);
    stream.close();
    expect(stream.status).toBe(200);
  } finally {
    server.close();
  }
});

test("a peer's refusal of our certificate is reported in Go's words", async () => {
  const own = selfSigned();
  const network = createNetwork({ ...own, guard: { ...own.guard, refuses: () => "badCertificate" } });
  const url = `https://127.0.0.1:${await freePort()}`;
  const listener = await network.serve(url, (request) => request.respond(204, {}, new Uint8Array(0)));
  try {
    await expect(open(network, url)).rejects.toThrow("remote error: tls: bad certificate");
    await expect(post(network, url)).rejects.toThrow("remote error: tls: bad certificate");
  } finally {
    await listener.close();
  }
});

test("a stream begins behind interim responses, and not with two different lengths", async () => {
  await withPeer(`HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n${streamHead}`, async (url) => {
    const stream = await open(createNetwork(), url);
    const first = await new Promise<Uint8Array>((resolve) => stream.start(resolve, () => {}));
    expect([stream.status, Buffer.from(first).toString()]).toEqual([200, "abc"]);
    stream.close();
  });
  await withPeer("HTTP/1.1 200 OK\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n", async (url) => {
    await expect(open(createNetwork(), url)).rejects.toThrow("different values of content-length");
  });
});

test.each([
  ["directly", `HTTP/1.1\r\n${requestIdHeader}: 1\r\nConnection: ${directOption}, close`, 102],
  ["directly from an earlier release", "HTTP/1.1\r\nConnection: close", 102],
  ["through a proxy", `HTTP/1.1\r\n${requestIdHeader}: 1\r\nConnection: close`, 204],
  ["over HTTP/1.0", "HTTP/1.0", 204],
])("the first response to a long request that comes %s", async (_name, head, status) => {
  const serve = (request: ServedRequest): void => {
    request.showLife?.();
    request.respond(204, {}, "");
  };
  await withServer(serve, async (port) => {
    const socket = connect(port, "127.0.0.1");
    socket.write(`POST / ${head}\r\nHost: a\r\n\r\n`);
    expect((await sentUntilClosed(socket)).slice(0, 12)).toBe(`HTTP/1.1 ${status}`);
  });
});

test("a sender behind a proxy waits for as long as the receiver says that it works on the request", async () => {
  const requests: ServedRequest[] = [];
  const serve = (request: ServedRequest): void => {
    requests.push(request);
    request.showLife?.();
  };
  await withServer(serve, async (port, network) => {
    const clock = new FakeClock();
    const statuses: number[] = [];
    // This proxy drops the Connection header, and never passes the response to the POST on.
    const post = async ({ headers: { connection: _, ...headers }, ...request }: PostRequest) => {
      const response = await network.post({ ...request, headers, timeoutMs: 0 });
      if (request.method === "POST") await once(request.signal, "abort");
      statuses.push(response.status);
      return response;
    };
    const patience = new Patience(clock, { silenceMsMax: 5000, bytesPerMsMin: 1 });
    patience.begin();
    const request = { url: `http://127.0.0.1:${port}`, method: "POST", headers: {}, responseBytesMax: 0 } as const;
    const posted = patience.post({ post }, request).catch(() => {});
    await vi.waitUntil(() => requests.length === 1, { timeout: 60_000, interval: 1 });
    for (let count = 1; count <= 3; count++) {
      await clock.advance(5000);
      await vi.waitUntil(() => statuses.length === count, { timeout: 60_000, interval: 1 });
    }
    expect([statuses, patience.signal.aborted]).toEqual([[202, 202, 202], false]);
    requests[0]?.respond(204, {}, "");
    await clock.advance(5000);
    await posted;
    expect([statuses[3], String(patience.signal.reason)]).toEqual([404, "SilenceError: nothing moved for 5000 ms"]);
  });
});
