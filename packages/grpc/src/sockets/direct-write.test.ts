import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { buffer } from "node:stream/consumers";
import { TLSSocket } from "node:tls";
import { afterEach, beforeEach, expect, test } from "vitest";
import type { Http2Connection } from "../core/connection.js";
import { writeDirectly } from "./direct-write.js";
import { NodeTimers } from "./node-timers.js";
import { nodeChunkPool, SocketDriver } from "./socket-driver.js";

const word = Buffer.from("word");
let near: Socket;
let far: Socket;

beforeEach(async () => {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  near = connect((server.address() as AddressInfo).port, "127.0.0.1");
  [[far]] = await Promise.all([once(server, "connection"), once(near, "connect")]);
  server.close();
});

afterEach(() => {
  near.destroy();
  far.destroy();
});

test("what the system takes and what is left for the stream arrive in order", async () => {
  const bytes = randomBytes(32 << 20);
  let written = 0;
  for (let taken = -1; taken !== 0; written += taken) {
    taken = writeDirectly(near, bytes.subarray(written), bytes.length - written);
  }
  expect(written).toBeGreaterThan(0);
  expect(written).toBeLessThan(bytes.length);
  near.end(bytes.subarray(written));
  expect(bytes.equals(await buffer(far))).toBe(true);
});

test("a driver sends each chunk whole and reports it once, however much of it the system took", async () => {
  const lengthBytes = 60_001;
  const all = randomBytes(400 * lengthBytes);
  let flushed = 0;
  let sent = 0;
  const connection: Partial<Http2Connection> = {
    congested: false,
    flush() {
      const bytes = nodeChunkPool.acquire();
      flushed += all.copy(bytes, 0, flushed, flushed + lengthBytes);
      return [{ bytes, lengthBytes }];
    },
    sent(count) {
      sent += count;
    },
  };
  const driver = new SocketDriver(near, connection as Http2Connection, new NodeTimers());
  while (flushed < all.length) driver.flush();
  near.end();
  expect(all.equals(await buffer(far))).toBe(true);
  expect(sent).toBe(all.length);
});

test("bytes that wait in the stream are not overtaken", () => {
  near.cork();
  near.write(word);
  expect(writeDirectly(near, word, word.length)).toBe(0);
});

test("nothing goes past TLS", () => {
  const secure = new TLSSocket(far, { isServer: true });
  expect(writeDirectly(secure, word, word.length)).toBe(0);
  secure.destroy();
});

test.each(["end", "destroy"] as const)("nothing is written after %s", (close) => {
  near[close]();
  expect(writeDirectly(near, word, word.length)).toBe(0);
});
