import { expect, test, vi } from "vitest";
import { FakeLogger } from "../peers/testing/fake-network.js";
import { guarding } from "./guarded-exchange.js";
import { recoveryRoute, respond } from "./recovery-route.js";
import { ask, FakeExchange } from "./testing/fake-exchange.js";

const own = { "sec-etcd-recovery": "1" };
const survey = '{"action":"survey"}';
const apply = { action: "apply", source: "1", lost: ["m2", "m3"], timeMs: 5 };

function route(response = { kind: "accepted" }) {
  const serve = vi.fn(async (exchange) => respond(exchange, response));
  const handler = guarding(recoveryRoute(serve), new FakeLogger());
  const post = (body, more = {}) => ask(handler, "/recovery", { method: "POST", headers: own, body, ...more });
  return { serve, handler, post };
}

test.each([
  [{ method: "GET" }, 405],
  [{ method: "OPTIONS" }, 405],
  [{ headers: {} }, 403],
  [{ headers: { ...own, origin: "null" } }, 403],
])("what a web page can send is not served: %j", async (more, status) => {
  const { serve, post } = route();
  expect((await post(survey, more)).status).toBe(status);
  expect(serve).not.toHaveBeenCalled();
});

test.each([{ action: "survey" }, { action: "promote" }, apply])("only known fields are passed on: %j", async (sent) => {
  const { serve, post } = route();
  await post(JSON.stringify({ ...sent, other: 1 }));
  expect(serve.mock.calls[0][1]).toEqual(sent);
});

test.each([
  ...["", "{", "null"],
  ...[
    { action: "force" },
    { source: 1 },
    { timeMs: "5" },
    { lost: "m2" },
    { lost: ["m2", ""] },
    { lost: ["m2", 3] },
  ].map((more) => JSON.stringify({ ...apply, ...more })),
])("a malformed request is not served: %s", async (body) => {
  const { serve, post } = route();
  expect(await post(body)).toMatchObject({ status: 400, body: expect.stringContaining("malformed") });
  expect(serve).not.toHaveBeenCalled();
});

test.each([
  [16_384, 200],
  [16_385, 400],
])("a request of %i bytes, in pieces, gets the status %i", async (size, status) => {
  const { serve, handler } = route();
  const exchange = new FakeExchange("/recovery", { method: "POST", headers: own });
  handler(exchange);
  for (const piece of [survey, " ".repeat(size - survey.length - 1), " "]) exchange.receiver.onData(Buffer.from(piece));
  exchange.receiver.onEnd();
  expect([exchange.status, serve.mock.calls.length]).toEqual([status, status === 200 ? 1 : 0]);
});

test.each([
  [`Basic ${btoa("a%3Ab:c:\n%")}`, { name: "a:b", password: "c:\n%" }],
  [`Basic ${btoa("root")}`, undefined],
  [`Basic ${btoa("%:secret")}`, undefined],
  [`Other ${btoa("root:secret")}`, undefined],
  ["Basic !", undefined],
  [undefined, undefined],
])("the password in the header %s", async (authorization, password) => {
  const { serve, post } = route();
  await post(survey, { headers: { ...own, authorization } });
  expect(serve.mock.calls[0][2]).toEqual(password);
});

test.each([
  [{ kind: "accepted" }, 200],
  [{ kind: "refused", code: "quorum" }, 409],
  [{ kind: "failed", code: "unavailable" }, 503],
])("the response %j has the status %i", async (response, status) => {
  const responseHeaders = { "content-type": "application/json", "cache-control": "no-store" };
  expect(await route(response).post(survey)).toMatchObject({ status, responseHeaders, body: JSON.stringify(response) });
});

test("a failure of the member ends only the request", async () => {
  const { serve, post } = route();
  serve.mockRejectedValue(new Error("broken"));
  expect((await post(survey)).status).toBe(500);
});
