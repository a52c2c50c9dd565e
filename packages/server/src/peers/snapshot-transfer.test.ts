/** A database on its way from one member to another, and what may become of it there. */

import { createMessage, MessageType } from "@etcd-ts/raft";
import { Membership, RestoringIndex, stringifyMember } from "@etcd-ts/store";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { Clock, Env, Network, PostResponse } from "../env.js";
import { createPeerMetrics, MemberMetrics } from "../metrics/member-metrics.js";
import { createNodeEnv } from "../platform/env.js";
import { createNetwork } from "../platform/network/peer-http.js";
import { BufferedBackend } from "../storage/backend/buffered-backend.js";
import { open, Store } from "../storage/blocks/testing/block-fixture.js";
import { blockLimits } from "../storage/blocks/tree-builder.js";
import { NoRoomError } from "../storage/disk-space.js";
import { memoryEnv } from "../storage/memory/memory-env.js";
import { ImageMaker } from "../storage/snapshot/image-maker.js";
import { ReceivedSnapshots } from "../storage/snapshot/received-snapshots.js";
import { leafStreamType, rowStreamType } from "../storage/snapshot/row-stream.js";
import { recordOf } from "../storage/snapshot/testing/record.js";
import { PeerStatus } from "./peer-status.js";
import { signsPreference } from "./silence.js";
import { receiveSnapshot } from "./snapshot-receiver.js";
import { SnapshotSender } from "./snapshot-sender.js";
import { encodeMessageFrame } from "./stream-codec.js";
import { FakeClock, settle } from "./testing/fake-clock.js";
import { FakeLogger, FakeRequest } from "./testing/fake-network.js";
import { UrlPicker } from "./url-picker.js";

const clusterId = 0xc1n;
const index = 10;
const pageBytes = 4096;
const imageBytesMax = 1 << 20;
const text = (value: string): Uint8Array => new TextEncoder().encode(value);

let env: Env;
let source: BufferedBackend;

beforeAll(async () => {
  env = memoryEnv({ ...createNodeEnv(), logger: { log: () => {} }, network: createNetwork() });
  const database = await open(new Store(), blockLimits);
  const onFailure = (error: Error): never => {
    throw error;
  };
  source = new BufferedBackend({ clock: env.clock, digest: env.digest, database, onFailure });
  for (let main = 1; main <= 400; main++) {
    source.putRecord(main, 0, false, recordOf(main, `${main}`, text(`value ${main} ${"x".repeat(200)}`)));
  }
  const member = { id: 1n, name: "one", peerUrls: ["http://one:2380"], clientUrls: [], isLearner: false };
  source.put("members", text("1"), text(stringifyMember(member)));
  source.sealEntry(index, 3);
  await source.whenDurable(index);
});

afterAll(() => source.close());

/** What a body and its trailers look like when they arrive. */
interface Arrival {
  readonly body: Uint8Array | Error;
  readonly trailers: Readonly<Record<string, string>>;
}

/** What the network makes of what member 1 sends. */
type Alter = (sent: { readonly body: Uint8Array; readonly trailers: Arrival["trailers"] }) => Arrival;

function unused(): never {
  throw new Error("not used");
}

function sourceImages(): ImageMaker {
  const counts = new MemberMetrics({ extensive: false });
  return new ImageMaker({
    clock: env.clock,
    digest: env.digest,
    counts,
    backend: () => source,
    appliedIndex: () => index,
    fileSpace: () => undefined,
  });
}

/** Raft waits for a snapshot to reach the voter 2. */
function raftStatus() {
  return { hardState: { term: 3 }, progress: [{ id: 2n, state: "snapshot", isLearner: false }] };
}

function receivingMember(membership, received, reachedRaft) {
  return {
    clusterId,
    memberId: 2n,
    digest: env.digest,
    membership,
    receiveSnapshot: async (_message: unknown, body: AsyncIterable<Uint8Array>) => {
      await received.receive(body, {
        term: 3,
        index,
        rows: new RestoringIndex(),
        offer: () => reachedRaft.push(index) > 0,
      });
    },
  };
}

/** Sends a snapshot from member 1 to member 2 over a network that delivers what `alter` makes of it. */
async function transfer(
  alter: Alter,
  clock: Clock = env.clock,
  accepted = "",
  intercept = (_request) => undefined,
  { isReceiverGo = false } = {},
) {
  const membership = new Membership(source);
  const received = new ReceivedSnapshots(env, "member", imageBytesMax);
  const before = await env.disk.list("member");
  const reachedRaft: number[] = [];
  const receiverLog = new FakeLogger();
  const receiverMetrics = createPeerMetrics();
  const receiver = receivingMember(membership, received, reachedRaft);
  const post: Network["post"] = async (request): Promise<PostResponse> => {
    if (request.method === "GET") return { status: 405, headers: { "accept-post": accepted }, body: text("") };
    const pieces: Uint8Array[] = [];
    for await (const piece of request.body as AsyncIterable<Uint8Array>) pieces.push(piece);
    const sent = { body: new Uint8Array(Buffer.concat(pieces)), trailers: request.trailers?.() ?? {} };
    const { body, trailers } = alter(sent);
    const served = new FakeRequest("POST", "/raft/snapshot", request.headers, body, trailers);
    receiveSnapshot(
      receiver,
      { clock: env.clock, logger: receiverLog, silenceMsMax: 5000, metricsOf: () => receiverMetrics },
      served,
    );
    const response = await served.response;
    return { status: response.status, headers: {}, body: text(response.body) };
  };
  const senderLog = new FakeLogger();
  const sender = new SnapshotSender({
    clock,
    logger: senderLog,
    compression: env.compression,
    network: { post: (request) => intercept(request) ?? post(request), openStream: unused, serve: unused },
    local: { memberId: 1n, clusterId, peerUrls: () => [] },
    ...{ silenceMsMax: 5000, isFutureVoter: () => false },
    removed: () => reports.push("removed"),
    sentToGo: () => reports.push("sent to Go"),
  });
  const reports: string[] = [];
  const status = new PeerStatus(env.clock, senderLog, 2n, createPeerMetrics());
  status.supportsRetries = !isReceiverGo;
  const message = createMessage({ type: MessageType.snap, from: 1n, to: 2n, term: 3 });
  const send = () =>
    new Promise<void>((resolve) => {
      const sending = {
        digest: env.digest,
        membership,
        ...{ raftStatus, holdLog: () => () => {} },
        quarantine: { data: { copyingTo: async () => ({ state: "confirmed", sharesVoteWith: [] }) } },
        images: sourceImages(),
        reportUnreachable: (id: bigint) => reports.push(`unreachable ${id}`),
        reportSnapshot: (_id: bigint, outcome: string) => {
          reports.push(outcome);
          resolve();
        },
      };
      sender.send(sending, message, new UrlPicker(["http://two:2380"]), status);
    });
  await send();
  const left = (await env.disk.list("member")).filter((name) => !before.includes(name));
  const counts = { sent: status.metrics, received: receiverMetrics };
  return { reports, reachedRaft, left, receiverLog, senderLog, received, counts, send };
}

/** The database becomes the live one when raft says so. */
async function takes(received: ReceivedSnapshots): Promise<void> {
  expect(received.isWaiting).toBe(true);
  const { database, removePrevious } = await received.take(index);
  await database.close();
  await removePrevious();
}

function flipped(body: Uint8Array, at: number): Uint8Array {
  const damaged = body.slice();
  damaged[at] = (damaged[at] ?? 0) ^ 1;
  return damaged;
}

test.each([
  [1000, 1],
  [600_000, 0],
])("another snapshot %i ms after the last one gives %i warnings", async (pauseMs, warnings) => {
  const clock = new FakeClock();
  const { senderLog, received, send } = await transfer((sent) => sent, clock);
  await takes(received);
  await clock.advance(pauseMs);
  await send();
  await takes(received);
  expect(senderLog.lines.filter((line) => JSON.stringify(line).includes("--max-wal-bytes"))).toHaveLength(warnings);
});

test("a database arrives, with the digest of all that was sent", async () => {
  let size = 0;
  const { reports, reachedRaft, receiverLog, received, counts } = await transfer(({ body, trailers }) => {
    size = body.length;
    const sha256 = Buffer.from(env.digest.sha256(body)).toString("base64");
    expect(trailers).toEqual({ "content-digest": `sha-256=:${sha256}:` });
    return { body, trailers };
  });
  expect(reports).toEqual(["finish"]);
  expect(reachedRaft).toEqual([index]);
  expect(receiverLog.at("warn")).toEqual([]);
  await takes(received);
  expect(counts.sent).toMatchObject({ sentBytes: size, sentFailures: 0 });
  expect(counts.sent.snapshotSent).toMatchObject({ successes: 1, failures: 0, inflight: 0, seconds: { count: 1 } });
  expect(counts.received.receivedBytes).toBeGreaterThan(0.9 * size);
  expect(counts.received.snapshotReceived).toMatchObject({ successes: 1, failures: 0, inflight: 0 });
});

test.each([
  { accepted: rowStreamType, trailers: ["content-digest"] },
  { accepted: `${rowStreamType}, ${leafStreamType}`, trailers: [] },
])(
  "a stream with the trailers $trailers arrives, unless its message or its rows have changed",
  async ({ accepted, trailers }) => {
    let sent;
    await takes((await transfer((arrival) => (sent = arrival), env.clock, accepted)).received);
    expect(Object.keys(sent.trailers)).toEqual(trailers);
    const streamAt = Buffer.from(sent.body).indexOf("etcdrow");
    for (const at of [streamAt >> 1, streamAt - 1, streamAt + 7, streamAt + 500, sent.body.length - 1]) {
      const { reachedRaft, left } = await transfer(
        (arrival) => ({ ...arrival, body: flipped(arrival.body, at) }),
        env.clock,
        accepted,
      );
      expect({ at, reachedRaft, left }).toEqual({ at, reachedRaft: [], left: [] });
    }
  },
);

test("one without a digest, as Go etcd sends it, arrives too", async () => {
  const { reports, received } = await transfer(({ body }) => ({ body, trailers: {} }));
  expect(reports).toEqual(["finish"]);
  await takes(received);
});

test("an upload that falls silent is refused in time, and leaves nothing behind", async () => {
  const clock = new FakeClock();
  const logger = new FakeLogger();
  const metrics = createPeerMetrics();
  const received = new ReceivedSnapshots(env, "member", imageBytesMax);
  const before = await env.disk.list("member");
  const receiver = {
    ...{ clusterId, memberId: 2n, digest: env.digest, membership: new Membership(source) },
    receiveSnapshot: (_message: unknown, body: AsyncIterable<Uint8Array>) =>
      received.receive(body, { term: 3, index, rows: new RestoringIndex(), offer: () => true }),
  };
  const request = new FakeRequest("POST", "/raft/snapshot", { prefer: signsPreference });
  const limits: string[] = [];
  Object.assign(request, { reportLimit: (limit) => limits.push(limit) });
  const message = createMessage({ type: MessageType.snap, from: 1n, to: 2n, term: 3 });
  request.body = async function* () {
    yield encodeMessageFrame(message);
    yield new Uint8Array(1000);
    await new Promise<never>(() => {});
  };
  receiveSnapshot(receiver, { clock, logger, silenceMsMax: 5000, metricsOf: () => metrics }, request);
  let status: number | undefined;
  void request.response.then((response) => {
    status = response.status;
  });
  while (metrics.receivedBytes < 1000) await settle();
  await clock.advance(4999);
  expect({ status, signs: request.signs }).toEqual({ status: undefined, signs: 3 });
  await clock.advance(1);
  expect((await request.response).body).toContain("nothing moved for 5000 ms");
  expect(logger.at("warn")).toEqual([expect.stringContaining("nothing moved for 5000 ms")]);
  expect(metrics.snapshotReceived).toMatchObject({ failures: 1, inflight: 0 });
  expect(await env.disk.list("member")).toEqual(before);
  await clock.advance(10_000);
  expect(request.signs).toBe(3);
  expect(limits).toEqual(["request-timeout"]);
});

const snapshotFrame = encodeMessageFrame(createMessage({ type: MessageType.snap, from: 1n, to: 2n, term: 3 }));

test.each([
  { limits: ["peer-snapshot-space"], body: snapshotFrame, error: new NoRoomError() },
  { limits: ["peer-request-size"], body: Uint8Array.of(0, 0, 0, 0, 8, 0, 0, 0), error: undefined },
  { limits: [], body: snapshotFrame, error: new Error("the image is damaged") },
])("a refused snapshot is counted as $limits", async ({ limits, body, error }) => {
  const receiver = {
    ...{ clusterId, memberId: 2n, digest: env.digest, membership: new Membership(source) },
    receiveSnapshot: () => Promise.reject(error),
  };
  const reported: string[] = [];
  const request = new FakeRequest("POST", "/raft/snapshot", {}, body);
  Object.assign(request, { reportLimit: (limit) => reported.push(limit) });
  const ports = { clock: new FakeClock(), logger: new FakeLogger(), silenceMsMax: 5000, metricsOf: createPeerMetrics };
  receiveSnapshot(receiver, ports, request);
  await request.response;
  expect(reported).toEqual(limits);
});

const zeroPages = (count: number): Uint8Array => new Uint8Array(count * pageBytes);
const joined = (...parts: readonly Uint8Array[]): Uint8Array => new Uint8Array(Buffer.concat(parts));

test.each<[string, RegExp, Alter]>([
  // In a value, where the format has nothing to check.
  [
    "a value that changed on the way",
    /digest is sha-256=:.*:, its sender's sha-256=:/,
    ({ body, trailers }) => ({ body: flipped(body, Buffer.from(body).indexOf("value 200 ")), trailers }),
  ],
  [
    "the digest of another body",
    /digest is/,
    ({ body }) => ({ body, trailers: { "content-digest": "sha-256=:AAAA:" } }),
  ],
  [
    "an end that is missing, with a digest",
    /digest is/,
    ({ body, trailers }) => ({ body: body.subarray(0, -pageBytes), trailers }),
  ],
  [
    "an end that is missing, without one",
    /is cut off|bad header/,
    ({ body }) => ({ body: body.subarray(0, -pageBytes), trailers: {} }),
  ],
  [
    "pages behind the end",
    /bytes, by its own account/,
    ({ body }) => ({ body: joined(body, zeroPages(1)), trailers: {} }),
  ],
  [
    "more bytes than a database may have",
    /exceeds 1048576 bytes/,
    ({ body }) => ({ body: joined(body, new Uint8Array(imageBytesMax)), trailers: {} }),
  ],
  [
    "no image at all",
    /neither meta page is valid/,
    ({ body }) => ({ body: joined(body.subarray(0, body.length % pageBytes), zeroPages(4)), trailers: {} }),
  ],
  ["a connection that breaks", /connection reset/, () => ({ body: new Error("connection reset"), trailers: {} })],
  ["no message", /unexpected EOF/, () => ({ body: new Uint8Array(7), trailers: {} })],
  [
    "a message of an absurd length",
    /frame of \d+ bytes exceeds/,
    ({ body }) => ({ body: flipped(body, 0), trailers: {} }),
  ],
])("%s is refused with a reason, and sent again", async (_name, reason, alter) => {
  const { reports, reachedRaft, left, receiverLog, senderLog, counts } = await transfer(alter);
  expect(reports).toEqual(["unreachable 2", "failure"]);
  expect(reachedRaft).toEqual([]);
  expect(left).toEqual([]);
  expect(receiverLog.at("warn")).toEqual([expect.stringMatching(reason)]);
  expect(senderLog.at("warn")).toContainEqual(
    expect.stringMatching(/^failed to send database snapshot: .*http status/),
  );
  expect(counts.sent.snapshotSent).toMatchObject({ successes: 0, failures: 1, inflight: 0 });
  expect(counts.received.snapshotReceived).toMatchObject({ successes: 0, inflight: 0 });
  // The next one is taken.
  const again = await transfer((sent) => sent);
  expect(again.reports).toEqual(["finish"]);
  await takes(again.received);
});

test("a snapshot passes a proxy that lets only the POST through", async () => {
  const proxy = ({ method }) => (method === "GET" ? Promise.reject(new Error("reset")) : undefined);
  expect(await transfer((sent) => sent, env.clock, "", proxy)).toMatchObject({
    reports: ["finish"],
    reachedRaft: [index],
  });
});

test("a snapshot for Go etcd is reported, so that an entry can follow it", async () => {
  const { reports } = await transfer((sent) => sent, env.clock, "", undefined, { isReceiverGo: true });
  expect(reports).toEqual(["finish", "sent to Go"]);
});

test("a sender learns of its own removal from the response", async () => {
  const { reports } = await transfer(unused, env.clock, "", async () => ({ status: 403, headers: {}, body: text("") }));
  expect(reports).toEqual(["removed", "unreachable 2", "failure"]);
});

test("a failure that repeats is logged once a minute, and another one at once", async () => {
  const clock = new FakeClock();
  let fault = "corrupt";
  const respond = () => (fault === "" ? Promise.resolve({ status: 204, headers: {} }) : Promise.reject(fault));
  const { send, senderLog, counts } = await transfer(unused, clock, "", respond);
  const logged = () => senderLog.at("warn").filter((line) => line.startsWith("failed to send"));
  await clock.advance(59_999);
  await send();
  expect([logged().length, counts.sent.snapshotSent.failures]).toEqual([1, 2]);
  await clock.advance(1);
  for (fault of ["corrupt", "reset", "reset", "", "reset"]) await send();
  expect(logged().map((line) => line.split(": ")[1])).toEqual(["corrupt", "corrupt", "reset", "reset"]);
});

test("an exception in the receiver fails only the request", async () => {
  const frame = encodeMessageFrame(createMessage({ type: MessageType.snap, from: 1n, to: 2n, term: 3 }));
  const request = new FakeRequest("POST", "/raft/snapshot", {}, frame, {});
  const member = { clusterId, memberId: 2n, digest: env.digest, membership: new Membership(source) };
  const metricsOf = () => {
    throw new Error("a bug");
  };
  receiveSnapshot(member, { clock: new FakeClock(), logger: new FakeLogger(), silenceMsMax: 5000, metricsOf }, request);
  expect(await request.response).toMatchObject({ status: 500, body: "failed to process raft message (a bug)\n" });
});
