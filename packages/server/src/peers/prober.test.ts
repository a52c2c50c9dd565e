import { expect, test } from "vitest";
import { createPeerMetrics } from "../metrics/member-metrics.js";
import { Prober, probeIntervalMs, probeResponse } from "./prober.js";
import { FakeClock, settle } from "./testing/fake-clock.js";
import { FakeLogger, FakeNetwork } from "./testing/fake-network.js";
import { UrlPicker } from "./url-picker.js";

function setup() {
  const clock = new FakeClock();
  const network = new FakeNetwork();
  const logger = new FakeLogger();
  const metrics = createPeerMetrics();
  const picker = new UrlPicker(["http://two"]);
  const applied = { index: 99 };
  const appliedIndex = (): number => applied.index;
  const prober = new Prober({ clock, network, logger, metrics, remoteId: 2n, picker, appliedIndex });
  prober.start();
  const probed = async () => {
    applied.index++;
    await clock.advance(probeIntervalMs);
    return network.posts.at(-1)!;
  };
  return { clock, network, logger, metrics, prober, probed, applied };
}

function answer(time: number): Uint8Array {
  return new TextEncoder().encode(`{"OK":true,"Now":"${new Date(time).toISOString().replace("Z", "456789Z")}"}`);
}

test("a peer is asked every four seconds, and the round trip is observed", async () => {
  const { clock, network, logger, metrics, prober, probed } = setup();
  expect(network.posts).toEqual([]);
  const { request, respond } = await probed();
  expect(request).toMatchObject({ url: "http://two/raft/probing", method: "GET", timeoutMs: probeIntervalMs });
  await clock.advance(20);
  respond(200, answer(clock.wallTime() - 10));
  await settle();
  expect(metrics.roundTripSeconds).toMatchObject({ count: 1, sum: 0.0025 });
  (await probed()).respond(200, answer(clock.wallTime()));
  await settle();
  expect(metrics.roundTripSeconds.count).toBe(2);
  expect(logger.at("warn")).toEqual([]);
  prober.stop();
  await clock.advance(10 * probeIntervalMs);
  expect(network.posts).toHaveLength(2);
});

test.each<[string, RegExp, (post: FakeNetwork["posts"][number], now: number) => void]>([
  ["does not answer", /unhealthy status: .*refused/, (post) => post.fail(new Error("connection refused"))],
  ["answers with an error", /unhealthy status: .*http status 500/, (post) => post.respond(500)],
  ["has a clock behind", /high clock drift/, (post, now) => post.respond(200, answer(now - 1100))],
  ["has a clock ahead", /high clock drift/, (post, now) => post.respond(200, answer(now + 1100))],
])("a peer that %s is logged, and again when that lasts", async (_name, text, react) => {
  const { clock, logger, probed } = setup();
  const rounds = 9;
  for (let round = 0; round < rounds; round++) {
    react(await probed(), clock.wallTime());
    await settle();
  }
  expect(logger.at("warn")).toEqual([expect.stringMatching(text), expect.stringMatching(text)]);
});

test("while nothing is applied and all is well, a peer is asked every fourth time", async () => {
  const { clock, network, applied } = setup();
  const asked: number[] = [];
  const round = async (respond: (post: FakeNetwork["posts"][number]) => void): Promise<void> => {
    const before = network.posts.length;
    await clock.advance(probeIntervalMs);
    const post = network.posts[before];
    asked.push(network.posts.length - before);
    if (post !== undefined) respond(post);
    await settle();
  };
  const well = (post: FakeNetwork["posts"][number]): void =>
    post.respond(200, new TextEncoder().encode(probeResponse(clock.wallTime(), applied.index)));
  for (let i = 0; i < 6; i++) await round(well);
  expect(asked.splice(0)).toEqual([1, 0, 0, 0, 1, 0]);
  applied.index++;
  for (let i = 0; i < 5; i++) await round(well);
  expect(asked.splice(0)).toEqual([1, 0, 0, 0, 1]);
  applied.index++;
  for (let i = 0; i < 3; i++) await round((post) => post.fail(new Error("connection refused")));
  expect(asked.splice(0)).toEqual([1, 1, 1]);
  await round((post) =>
    post.respond(200, new TextEncoder().encode(probeResponse(clock.wallTime(), applied.index - 1))),
  );
  await round(well);
  expect(asked).toEqual([1, 1]);
});

test("a Go peer is asked every time, so that it does not close the connection", async () => {
  const { clock, network } = setup();
  for (let round = 1; round <= 3; round++) {
    await clock.advance(probeIntervalMs);
    expect(network.posts).toHaveLength(round);
    network.posts.at(-1)!.respond(200, answer(clock.wallTime()));
    await settle();
  }
});

test("a peer that says what it has applied is known to be behind; Go's do not say", async () => {
  const { clock, metrics, probed } = setup();
  const answers = [probeResponse(clock.wallTime(), 93), probeResponse(clock.wallTime(), 103), `{"OK":true}`];
  const behind: (number | null)[] = [];
  for (const text of answers) {
    (await probed()).respond(200, new TextEncoder().encode(text));
    await settle();
    behind.push(metrics.entriesBehind);
  }
  expect(behind).toEqual([7, -2, null]);
});

test("an answer without a time is a round trip all the same", async () => {
  const { logger, metrics, probed } = setup();
  (await probed()).respond(200, new TextEncoder().encode("{}"));
  await settle();
  expect(metrics.roundTripSeconds.count).toBe(1);
  expect(logger.at("warn")).toEqual([]);
});
