/**
 * Every string and bytes field of every request at the largest allowed size, alone and by the hundred. The member has 256 MiB,
 * authentication, the audit log and tracing to a collector that never responds.
 */

import { once } from "node:events";
import { readFileSync, statSync } from "node:fs";
import { request } from "node:http";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from "vitest";
import { WebSocket } from "ws";
import {
  type LargeField,
  largeFields,
  largeRequest,
  type RawCall,
  RawClient,
} from "../../harness/clients/large-fields.js";
import { Member } from "../../harness/member.js";
import { repository } from "../../harness/repository.js";

const limitMebibytes = 256;
/** This leaves room for the other fields within `--max-request-bytes`. */
const largestBytes = 1.5 * 2 ** 20 - 1000;
/** Together they are larger than the member's memory. */
const burstCalls = 200;
/** These are costly to scan for secrets, to escape and to decode. */
const patterns = ["=a:", "\x7f", "€/"];
/** These calls may wait for ever. */
const blocking = /^(Lock\.Lock|Election\.(Campaign|Observe)) /;

const collector = createServer((socket) => socket.on("error", () => {}).resume());
let member: Member;
let token: string;
let peakMebibytes: number;
let sampler: NodeJS.Timeout;
let clients: RawClient[];
let serial = 0;

beforeAll(async () => void (await once(collector.listen(0, "127.0.0.1"), "listening")));
afterAll(() => void collector.close());

beforeEach(async () => {
  member = await Member.start({
    name: "large",
    command: [process.execPath, `--max-old-space-size=${limitMebibytes / 2}`, join(repository, "bin/etcd")],
    flags: [
      ...[`--memory-limit-bytes=${limitMebibytes << 20}`, "--audit-log=stderr", "--strict-reconfig-check=false"],
      ...["--enable-distributed-tracing", "--distributed-tracing-sampling-rate=1000000"],
      `--distributed-tracing-address=127.0.0.1:${(collector.address() as AddressInfo).port}`,
    ],
  });
  await post("auth/user/add", { name: "root", password: "secret" });
  await post("auth/user/grant", { user: "root", role: "root" });
  await post("auth/role/add", { name: "!" });
  await post("auth/enable", {});
  token = JSON.parse(await post("auth/authenticate", { name: "root", password: "secret" })).token;
  clients = [];
  peakMebibytes = 0;
  // The pages of files do not count, because the kernel can drop them.
  sampler = setInterval(() => {
    const status = member.isRunning ? readFileSync(`/proc/${member.pid}/status`, "latin1") : "";
    peakMebibytes = Math.max(peakMebibytes, Number(/^RssAnon:\s+(\d+)/m.exec(status)?.[1] ?? 0) / 1024);
  }, 20);
});

afterEach(async () => {
  clearInterval(sampler);
  for (const client of clients) client.close();
  await member.stop({ force: true });
  await member.close();
});

function connect(): RawClient {
  const client = new RawClient(member.port);
  clients.push(client);
  return client;
}

/** Resolves with the first part of the response, on a connection of its own that stays open. */
function post(path: string, body: object, authorization?: string): Promise<string> {
  return new Promise((resolve) => {
    const options = { method: "POST", agent: false, headers: authorization === undefined ? {} : { authorization } };
    request(`http://${member.endpoint}/v3/${path}`, options, (response) => {
      response
        .setEncoding("utf8")
        .on("data", resolve)
        .on("error", () => {});
    })
      .on("error", ({ message }) => resolve(message))
      .end(Buffer.isBuffer(body) ? body : JSON.stringify(body));
  });
}

function send(
  client: RawClient,
  field: LargeField,
  sizeBytes: number,
  metadata: Record<string, string>,
  pattern = "=a:\x7f",
): RawCall {
  const call = client.call(field.method, largeRequest(field, { sizeBytes, pattern, serial: serial++ }), metadata);
  return blocking.test(field.name) ? { ...call, outcome: call.sent.then(() => "sent") } : call;
}

/** Each call is sent whole before the next, so that it passes the transport and reaches the member's queues. */
async function burst(fields: readonly LargeField[], metadata: Record<string, string>): Promise<string[]> {
  const client = connect();
  const calls: RawCall[] = [];
  for (let i = 0; i < burstCalls && member.isRunning; i++) {
    calls.push(send(client, fields[i % fields.length] as LargeField, largestBytes, metadata));
    await calls[i]?.sent;
  }
  return Promise.all(calls.map(({ outcome }) => outcome));
}

async function expectUnharmed(outcomes: readonly string[], mebibytesMax = limitMebibytes): Promise<void> {
  expect(member.isRunning, member.logTail()).toBe(true);
  expect(outcomes.filter((outcome) => /^broken|internal error/.test(outcome))).toEqual([]);
  // The request is large enough to need room in the budget for incomplete messages.
  const range = { key: "a2V5".repeat(20_000), serializable: true };
  expect(await post("kv/range", range, token)).toContain("header");
  expect(peakMebibytes).toBeLessThan(mebibytesMax);
  expect(statSync(member.logFile).size / outcomes.length).toBeLessThan(32_000);
}

const named = (pattern: RegExp) => largeFields.filter(({ name }) => pattern.test(name));
const methods = [...new Set(largeFields.map(({ name }) => name.split(" ")[0]))];

test.each(methods)("%s", async (method) => {
  const fields = named(new RegExp(`^${method} `));
  const outcomes: string[] = [];
  const cpuSecondsOf = async (field: LargeField, sizeBytes: number, metadata: Record<string, string>) => {
    const client = connect();
    const before = member.cpuSeconds();
    for (const pattern of patterns) outcomes.push(await send(client, field, sizeBytes, metadata, pattern).outcome);
    await member.get("/version");
    client.close();
    return member.cpuSeconds() - before;
  };
  for (const metadata of [{}, { token }]) {
    for (const field of fields) {
      // Quadratic work would take 256 times as long. The addition is for the clock's steps and for garbage collection.
      const linear = 16 * (await cpuSecondsOf(field, largestBytes / 16, metadata));
      expect.soft(await cpuSecondsOf(field, largestBytes, metadata), field.name).toBeLessThan(2 * linear + 1);
    }
    outcomes.push(...(await burst(fields, metadata)));
  }
  await expectUnharmed(outcomes);
});

test("every long password is compared", async () => {
  const outcomes = await burst(named(/Authenticate password/), {});
  expect(new Set(outcomes)).toEqual(new Set(["etcdserver: authentication failed, invalid user ID or password"]));
  await expectUnharmed(outcomes);
});

test.each(["known", "unknown"])("requests with a token that is %s, on a member without a quorum", async (kind) => {
  const peerURLs = [`http://127.0.0.1:${(collector.address() as AddressInfo).port}`];
  expect(await post("cluster/member/add", { peerURLs }, token)).toContain("members");
  const fields = named(/^(KV\.(Range|Put|Txn compare)|Auth\.Authenticate|Election\.Leader)/);
  const outcomes = await burst(fields, { token: kind === "known" ? token : "unknown.1000000" });
  expect(outcomes).toContain("etcdserver: too many requests");
  await expectUnharmed(outcomes);
});

test("requests that arrive interleaved on many connections", async () => {
  const calls = Array.from({ length: 20 }, connect).flatMap((client) =>
    largeFields.slice(0, burstCalls / 20).map((field) => send(client, field, largestBytes, { token })),
  );
  const outcomes = await Promise.all(calls.map(({ outcome }) => outcome));
  expect(outcomes).toContain("response");
  // After Node 20 this load can exceed the limit, as docs/operations/tuning.md says. A member that held the whole burst would exceed both bounds.
  await expectUnharmed(outcomes, process.version.startsWith("v20.") ? limitMebibytes : 352);
});

test("WebSocket messages that are never finished", async () => {
  const outcomes: string[] = [];
  const part = Buffer.alloc(largestBytes, " ");
  for (let i = 0; i < burstCalls; i++) {
    const socket = new WebSocket(`ws://${member.endpoint}/v3/watch`, { generateMask: (mask) => mask.fill(0) });
    socket.on("error", () => {}).on("close", () => outcomes.push("closed"));
    await once(socket, "open");
    await new Promise((resolve) => socket.send(part, { fin: false }, resolve));
  }
  expect(outcomes.length).toBeGreaterThan(burstCalls / 2);
  await expectUnharmed(outcomes);
});

test.each([
  ["auth/authenticate", (text: string) => ({ name: "root", password: text })],
  ["kv/put", (text: string) => ({ key: "a2V5", value: text })],
  ["watch", (text: string) => ({ create_request: { key: text } })],
])("requests as JSON to %s", async (path, requestOf) => {
  const body = Buffer.from(JSON.stringify(requestOf("a".repeat(largestBytes))));
  await expectUnharmed(await Promise.all(Array.from({ length: burstCalls }, () => post(path, body, token))));
});
