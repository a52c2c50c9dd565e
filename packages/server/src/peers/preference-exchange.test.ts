import { expect, test, vi } from "vitest";
import type { PostRequest } from "../env.js";
import { trialBytesMax } from "../member/takeover-rules.js";
import { PeerRoutes } from "./peer-routes.js";
import {
  decodePreferenceRequest,
  encodePreferenceResponse,
  exchangePreference,
  preferenceBytesMax,
  preferencePath,
} from "./preference-exchange.js";
import { FakeRequest } from "./testing/fake-network.js";

const bytesOf = (text: string) => new TextEncoder().encode(text);
const pauses = new Map([[2n ** 64n - 1n, { version: 3, attempts: 2, remainingMs: -5 }]]);
const request = { to: 1n, clusterId: 2n, urls: ["http://down", "http://up"], timeoutMs: 1000, pauses };

function exchangeWith(status: number, respond: (body: Uint8Array) => string) {
  const post = async ({ url, body }: PostRequest) => {
    if (url.startsWith("http://down")) throw new Error("refused");
    return { status, headers: {}, body: bytesOf(respond(body as Uint8Array)) };
  };
  return exchangePreference({ post }, request);
}

test.each([undefined, "stopping" as const])("pauses and a report with the state %s arrive unchanged", async (unfit) => {
  const report = { unfit, appliedIndex: 7, hears: [0xabn] };
  const echo = (body: Uint8Array) =>
    encodePreferenceResponse({ ...report, pauses: decodePreferenceRequest(body)!.pauses });
  expect(await exchangeWith(200, echo)).toEqual({ ...report, pauses });
});

const progress = { term: 3, leader: 0n, waitMs: 900, delayMs: 4, isWaiting: true, isCutOff: false, isBusy: true };

test("a probe is padded, and the reports of both sides arrive unchanged", async () => {
  const post = vi.fn(async () => {
    const text = encodePreferenceResponse({ unfit: undefined, appliedIndex: 7, hears: [], pauses, progress });
    return { status: 200, headers: {}, body: bytesOf(text) };
  });
  const probe = { from: 5n, progress, paddedBytes: trialBytesMax, timeoutMs: 2000 };
  expect(await exchangePreference({ post }, { ...request, probe })).toMatchObject({ progress });
  const [{ body, timeoutMs }] = post.mock.calls[0];
  expect([body.length, timeoutMs]).toEqual([preferenceBytesMax, 2000]);
  expect(decodePreferenceRequest(body)).toEqual({ pauses, probe: { from: 5n, progress } });
});

test.each([null, { waitMs: -1 }, { delayMs: "4" }, { leader: 7 }])("a report with %j is ignored", (wrong) => {
  const text = JSON.stringify({ pauses: [], from: "5", progress: wrong && { ...progress, leader: "1", ...wrong } });
  expect(decodePreferenceRequest(bytesOf(text))).toEqual({ pauses: new Map() });
});

test.each([
  [404, "404 page not found", "unsupported"],
  [412, "to field mismatch", "failed"],
  [200, "<html>", "failed"],
  [200, '{"unfit":"of a later release","appliedIndex":1,"hears":[],"pauses":[]}', "failed"],
])("the response %i %s counts as %s", async (status, text, result) => {
  expect(await exchangeWith(status, () => text)).toBe(result);
});

test.each(["", "null", "{}", '{"pauses":[null]}', '{"pauses":[{"id":"1","version":1,"attempts":-1,"remainingMs":0}]}'])(
  "the request %s is malformed",
  (text) => expect(decodePreferenceRequest(bytesOf(text))).toBeUndefined(),
);

test.each([
  ["of the largest size is served", "POST", '{"pauses":[]}'.padEnd(preferenceBytesMax), 200, undefined],
  [
    "that is too large is refused, and its connection closes",
    "POST",
    '{"pauses":[]}'.padEnd(preferenceBytesMax + 1),
    400,
    "close",
  ],
  ["that is malformed is refused", "POST", "{}", 400, undefined],
  ["with another method is refused", "GET", '{"pauses":[]}', 405, undefined],
])("a request %s", async (_name, method, text, status, connection) => {
  const respond = vi.fn(() => ({ appliedIndex: 7, hears: [], pauses }));
  const clock = { now: () => 0, setTimer: () => ({ cancel() {} }) };
  const member = { memberId: 1n, clusterId: 2n, leader: 0n, onLeaderChange() {}, clock, preferredLeader: { respond } };
  const served = new FakeRequest(method, preferencePath, {}, bytesOf(text));
  new PeerRoutes(member, {}, 1000).handle(served);
  const response = await served.response;
  expect([response.status, response.headers.connection]).toEqual([status, connection]);
  expect(respond).toHaveBeenCalledTimes(status === 200 ? 1 : 0);
});

test.each([
  [true, "close"],
  [false, undefined],
])("the header of a probe that closes its connection: %s", async (closesConnection, connection) => {
  const post = vi.fn(async () => ({ status: 404 }));
  await exchangePreference({ post }, { ...request, probe: { from: 5n, progress, closesConnection } });
  expect(post.mock.calls[0][0].headers.connection).toBe(connection);
});
