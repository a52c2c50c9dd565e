import { once } from "node:events";
import { createServer, type RequestListener, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { afterEach, expect, test } from "vitest";
import { Api } from "./api.js";
import { Code, Gateway } from "./gateway.js";

let server: Server;

afterEach(() => {
  server.closeAllConnections();
  server.close();
});

async function apiOf(listener: RequestListener) {
  server = createServer(listener);
  await once(server.listen(0, "127.0.0.1"), "listening");
  return new Api(new Gateway(`http://127.0.0.1:${(server.address() as AddressInfo).port}/v3/`));
}

test("a response that breaks off is an error, not an empty range", async () => {
  const api = await apiOf((_, response) => response.end('{"header":{},"kvs":[{"key":'));
  await expect(api.get("a")).rejects.toMatchObject({ code: Code.unavailable });
});

test.each([
  ["before", () => undefined],
  ["within", (response) => response.write("{")],
])("a write times out %s the response, and its outcome is unknown", async (_, respond) => {
  const api = await apiOf((_, response) => respond(response));
  const error = { outcome: "unknown", message: "no response within 0.05 s" };
  await expect(api.write("kv/put", {}, { timeoutMs: 50 })).rejects.toMatchObject(error);
});

test.each([
  ["text/plain; charset=utf-8", "the reason\n", "the reason"],
  ["text/plain", "x".repeat(5000), "x".repeat(1000)],
  ["text/plain", "", "HTTP status 400"],
  ["text/html", "<h1>Bad Request</h1>", "HTTP status 400"],
])("a refusal of the type %s gives its reason if it is plain text (%#)", async (type, body, message) => {
  const api = await apiOf((_, response) => response.writeHead(400, { "content-type": type }).end(body));
  await expect(api.get("a")).rejects.toMatchObject({ code: Code.invalidArgument, message });
});

test("an abandoned write has an unknown outcome", async () => {
  const api = await apiOf(() => api.abandonWrites());
  await expect(api.write("kv/put")).rejects.toMatchObject({ outcome: "unknown" });
});

test.each([
  [14, "etcdserver: no leader", "notDone"],
  [7, "etcdserver: permission denied", "notDone"],
  [3, "etcdserver: request is too large", "notDone"],
  [14, "etcdserver: request timed out", "unknown"],
  [4, "context deadline exceeded", "unknown"],
  [2, "something else", "unknown"],
  [8, "etcdserver: mvcc: database space exceeded", "unknown"],
])("code %i, %s: %s", async (code, message, outcome) => {
  const api = await apiOf((_, response) => response.writeHead(500).end(JSON.stringify({ code, message })));
  await expect(api.write("kv/put")).rejects.toMatchObject({ outcome });
});

test.each([
  ["etcdserver: revision of auth store is old", "outdated"],
  ["etcdserver: invalid auth token", "expired"],
  ["etcdserver: permission denied", "notPermitted"],
])("%s is reported for a call and a watch, unless the token has been replaced", async (message, refusal) => {
  const api = await apiOf((_, response) => response.writeHead(400).end(JSON.stringify({ code: 3, message })));
  const refusals = [];
  api.gateway.onAccessRefused = (each) => refusals.push(each);
  api.gateway.token = "present";
  await expect(api.get("a")).rejects.toThrow(message);
  for (const token of ["present", "earlier"]) api.gateway.watchRefusal(`rpc error: desc = ${message}`, token);
  expect(refusals).toEqual([refusal, refusal]);
});

test("the revision goes back only when the same member reports less than it had before the request", async () => {
  const api = await apiOf(() => undefined);
  const note = (revision, member, sentAt) => {
    api.noteHeader({ revision, member_id: member }, sentAt);
    return [api.position.value.revision, api.generation.value];
  };
  note("9", "1");
  expect(note("8", "1")).toEqual([9, 0]);
  expect(note("8", "2", api.position.value)).toEqual([9, 0]);
  expect(note("3", "1", api.position.value)).toEqual([3, 1]);
});
