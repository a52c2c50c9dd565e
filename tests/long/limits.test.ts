/** A limit that is reached is counted and logged, on the client and the peer port. */

import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect as connectTls } from "node:tls";
import { EtcdClient } from "@etcd-ts/client";
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from "vitest";
import { Authority } from "../../harness/certificates/authority.js";
import { Member } from "../../harness/member.js";
import { freePort } from "../../harness/ports.js";
import { repository } from "../../harness/repository.js";

const directory = mkdtempSync(join(tmpdir(), "etcd-limits-"));
const sockets: Socket[] = [];
const patiently = { timeout: 60_000 };
let member: Member;
let tlsPort: number;

beforeAll(async () => {
  const { certificate, key } = new Authority(directory, "authority").sign("member");
  const clientPort = await freePort();
  tlsPort = await freePort();
  const urls = `http://127.0.0.1:${clientPort},https://127.0.0.1:${tlsPort}`;
  const flags = [
    "--listen-client-urls",
    urls,
    "--cert-file",
    certificate,
    "--key-file",
    key,
    "--max-client-connections=2000",
  ];
  const command = [process.execPath, join(repository, "bin/etcd")];
  member = await Member.start({ name: "limits", command, clientPort, flags });
});

afterEach(() => {
  for (const socket of sockets.splice(0)) socket.destroy();
});

afterAll(async () => {
  await member?.close();
  rmSync(directory, { recursive: true, force: true });
});

function open(port: number, text = ""): Socket {
  const socket = connect(port, "127.0.0.1").on("error", () => undefined);
  sockets.push(socket);
  socket.write(text);
  return socket;
}

const post = (path: string, body: string): string =>
  `POST ${path} HTTP/1.1\r\nhost: 127.0.0.1\r\ncontent-length: ${body.length}\r\n\r\n${body}`;

async function metric(name: string): Promise<number> {
  const lines = (await member.get("/metrics"))?.body.split("\n") ?? [];
  return Number(lines.find((line) => line.startsWith(`${name} `))?.split(" ")[1]);
}

async function expectReached(limit: string, count = 1): Promise<void> {
  await expect.poll(() => metric(`etcd_ts_client_limits_reached_total{limit="${limit}"}`), patiently).toBe(count);
  await expect.poll(() => readFileSync(member.logFile, "utf8"), patiently).toContain(`"limit":"${limit}"`);
}

test("puts that a client sends interleaved, 100 MB together, reach no limit", async () => {
  const client = new EtcdClient({ endpoints: [member.endpoint] });
  onTestFinished(() => client.close());
  const value = new Uint8Array(1_000_000);
  await Promise.all(
    Array.from({ length: 100 }, (_, at) => client.kv.put(`upload/${at}`, value, { timeoutMs: 100_000 })),
  );
  expect(readFileSync(member.logFile, "utf8")).not.toContain('"limit":');
});

test("headers that are too large", async () => {
  const request = (bytes: number): string => `GET /version HTTP/1.1\r\nx: ${"x".repeat(bytes)}\r\n\r\n`;
  open(member.peerPort, request(17_000));
  await expectReached("header-size");
  expect(readFileSync(member.logFile, "utf8")).toContain('"endpoint":"peer"');
  open(member.port, request(1_100_000));
  await expectReached("header-size", 2);
});

test("too many pipelined requests on a peer port", async () => {
  open(member.peerPort, "GET /version HTTP/1.1\r\nhost: x\r\n\r\n".repeat(200));
  await expectReached("pipelined-requests");
});

test("a body that is too large for a peer port", async () => {
  open(member.peerPort, post("/leases", "x".repeat(70_000)));
  await expectReached("peer-request-size");
  open(member.peerPort, post("/members/hashkv", "x".repeat(5000)).replace("POST", "GET"));
  await expectReached("peer-request-size", 2);
});

test("a body that stops on a peer port", async () => {
  const before = await metric('etcd_ts_client_limits_reached_total{limit="request-timeout"}');
  open(member.peerPort, post("/leases", "xx").slice(0, -1));
  await expectReached("request-timeout", before + 1);
});

test("more TLS handshakes than half of the connections that are left", async () => {
  const openSilent = (length) => Promise.all(Array.from({ length }, () => once(open(tlsPort), "connect")));
  await openSilent(600);
  // Connections are accepted in their order.
  await once(connectTls({ socket: open(tlsPort), rejectUnauthorized: false }), "secureConnect");
  expect(await metric('etcd_ts_client_limits_reached_total{limit="tls-handshakes"}')).toBe(0);
  await openSilent(401);
  await expectReached("tls-handshakes");
});

test("too many watchers on a stream", async () => {
  open(member.port, post("/v3/watch", '{"create_request":{"key":"YQ=="}}\n'.repeat(100_001))).resume();
  await expectReached("watchers");
}, 120_000);

test("a JSON response counts in the response budget until it is read or its client leaves", async () => {
  const value = Buffer.alloc(1_000_000).toString("base64");
  for (let n = 0; n < 16; n++) await member.post("/v3/kv/put", JSON.stringify({ key: btoa(`k${n}`), value }));
  const held = (): Promise<number> => metric("etcd_ts_client_answer_bytes");
  for (const release of ["resume", "destroy"] as const) {
    const socket = open(member.port, post("/v3/kv/range", JSON.stringify({ key: btoa("k"), range_end: btoa("l") })));
    await expect.poll(held, patiently).toBeGreaterThan(16_000_000);
    socket[release]();
    await expect.poll(held, patiently).toBe(0);
  }
});
