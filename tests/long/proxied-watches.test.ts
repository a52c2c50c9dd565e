/**
 * Watches on every path: responses keep to their documented sizes, and the clients of `grpc-proxy` do not affect each other.
 * packages/store/src/watch tries many more shapes of history against small limits.
 */

import { once } from "node:events";
import { op, toBytes } from "@etcd-ts/client";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { WebSocket } from "ws";
import {
  compactDuringReplay,
  compareRandomWatchers,
  type ProxiedMember,
  startProxiedMember,
} from "../../harness/clients/proxied-watches.js";
import { RawWatch } from "../../harness/clients/raw-watch.js";
import { until } from "../../harness/cluster/cluster.js";
import { seededDraw } from "../../harness/random.js";

let behind: ProxiedMember;

beforeAll(async () => {
  behind = await startProxiedMember("ours");
});

afterAll(() => behind.close());

test("a compaction during one client's replay does not cancel another's watch", () => compactDuringReplay(behind));

test("random watchers get through the proxy what they get directly", async () => {
  expect(await compareRandomWatchers(behind, { seed: 1, rounds: 6 })).toBeGreaterThan(200);
});

interface Seen {
  readonly sizeBytes: number;
  readonly revisions: readonly number[];
  readonly fragment?: boolean;
}

/** Each function returns the responses with events that one way of watching the prefix has got so far. */
async function watchEveryWay(prefix: string, options: { startRevision: number; prevKv: boolean; fragment: boolean }) {
  const { member, proxy } = behind;
  const ways = new Map<string, { bytesMax: number; seen: () => Seen[] }>();
  for (const endpoint of [member.endpoint, proxy]) {
    const stream = new RawWatch(endpoint);
    onTestFinished(() => stream.close());
    stream.create({ key: toBytes(`${prefix}/`), rangeEnd: toBytes(`${prefix}0`), ...options });
    await stream.when(() => stream.responses.length > 0);
    const seen = () =>
      stream.responses.map((each) => ({ ...each, revisions: each.events.map(({ kv }) => kv!.modRevision) }));
    ways.set(endpoint === proxy ? "proxy" : "gRPC", { bytesMax: 1024 * 1024, seen });
  }
  const request = JSON.stringify({
    createRequest: { key: btoa(`${prefix}/`), rangeEnd: btoa(`${prefix}0`), ...options },
  });
  const ofJson = (line: string): Seen => {
    const { events = [], fragment } = JSON.parse(line).result;
    const revisions = events.map(({ kv }: { kv: { mod_revision: string } }) => Number(kv.mod_revision));
    return { sizeBytes: line.length + 1, revisions, fragment };
  };
  const [messages, lines] = [[] as Seen[], [] as Seen[]];
  const socket = new WebSocket(`ws://${member.endpoint}/v3/watch`);
  socket.on("message", (data) => messages.push(ofJson(String(data))));
  await once(socket, "open");
  socket.send(request);
  await once(socket, "message");
  const leaving = new AbortController();
  const { body } = await fetch(`http://${member.endpoint}/v3/watch`, {
    method: "POST",
    body: request,
    signal: leaving.signal,
  });
  const reading = (async () => {
    let rest = "";
    for await (const text of body!.pipeThrough(new TextDecoderStream())) {
      const whole = (rest + text).split("\n");
      rest = whole.pop()!;
      lines.push(...whole.map(ofJson));
    }
  })().catch((error) => expect(error).toBe(leaving.signal.reason));
  onTestFinished(() => {
    socket.terminate();
    leaving.abort();
    return reading;
  });
  return ways
    .set("WebSocket", { bytesMax: 65_536, seen: () => messages })
    .set("JSON", { bytesMax: 65_536, seen: () => lines });
}

const draw = seededDraw(7);
const pick = (...choices: number[]) => choices[Math.floor(draw() * choices.length)]!;

test.each([
  {
    name: "pairs",
    count: 1500,
    keys: (n: number) => (n === 0 ? 1 : 2),
    valueBytes: () => 500,
    prevKv: false,
    fragment: false,
  },
  {
    name: "random",
    count: 40,
    keys: () => pick(1, 2, 7, 100),
    valueBytes: () => pick(0, 100, 9000),
    prevKv: true,
    fragment: false,
  },
  {
    name: "fragments",
    count: 6,
    keys: (n: number) => (n % 3 === 2 ? 1 : 3),
    valueBytes: () => 400_000,
    prevKv: true,
    fragment: true,
  },
])("responses end at a revision and within their size, live and catching up: $name", async (shape) => {
  const { name, count, keys, valueBytes, prevKv, fragment } = shape;
  const { client } = behind;
  const startRevision = (await client.kv.get("x")).header.revision + 1;
  const live = await watchEveryWay(name, { startRevision, prevKv, fragment });
  const transactions = Array.from({ length: count }, (_, n) =>
    Array.from({ length: keys(n) }, (_, key) => op.put(`${name}/${key}`, new Uint8Array(valueBytes()))),
  );
  const written = await Promise.all(transactions.map((success) => client.kv.txn({ success })));
  const expected = written
    .flatMap(({ header, responses }) => responses.map(() => header.revision))
    .sort((a, b) => a - b);
  const replayed = await watchEveryWay(name, { startRevision, prevKv, fragment });

  for (const [way, { bytesMax, seen }] of [...live, ...replayed]) {
    const revisions = () => seen().flatMap((each) => each.revisions);
    await until(`all events by ${way}`, 60_000, async () => revisions().length >= expected.length || undefined);
    expect(revisions(), way).toEqual(expected);
    const responses = seen().filter((each) => each.revisions.length > 0);
    for (const [index, { revisions: own, sizeBytes, fragment: isFragment }] of responses.entries()) {
      if (own[0] !== own.at(-1)) expect(sizeBytes, way).toBeLessThanOrEqual(bytesMax);
      if (fragment && bytesMax > 65_536) expect(sizeBytes, way).toBeLessThanOrEqual(2 * 1024 * 1024);
      if (!(fragment && isFragment)) expect(responses[index + 1]?.revisions[0], way).not.toBe(own.at(-1));
    }
  }
});
