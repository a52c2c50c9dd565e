import { expect, test } from "vitest";
import type { PostRequest } from "../env.js";
import { decodePreferenceRequest, encodePreferenceResponse, exchangePreference } from "./preference-exchange.js";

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
  const echo = (body: Uint8Array) => encodePreferenceResponse({ ...report, pauses: decodePreferenceRequest(body)! });
  expect(await exchangeWith(200, echo)).toEqual({ ...report, pauses });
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
