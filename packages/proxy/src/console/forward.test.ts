import { once } from "node:events";
import { createServer, type IncomingMessage, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { guarding } from "@etcd-ts/server/internal";
import { afterEach, expect, test } from "vitest";
import { ask } from "../../../server/src/http/testing/fake-exchange.js";
import { forwarding } from "./forward.js";
import { memberRequests } from "./member-request.js";
import { ClusterMonitor } from "./monitor.js";

const servers: Server[] = [];

afterEach(() => {
  for (const server of servers.splice(0)) server.close();
});

/** A member that says who it is and what it was asked. */
async function member(name: string): Promise<URL> {
  const server = createServer((request: IncomingMessage, response) => {
    let body = "";
    request.on("data", (part: Buffer) => {
      body += part.toString();
    });
    request.on("end", () => {
      const { authorization, cookie } = request.headers;
      response.writeHead(201, { "content-type": "application/json", "set-cookie": "a=b" });
      const said = { name, target: request.url, body, authorization, cookie };
      response.end(JSON.stringify(said));
    });
  });
  servers.push(server);
  await once(server.listen(0, "127.0.0.1"), "listening");
  return new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
}

const handler = (endpoints: readonly URL[], failed: string[] = []) =>
  guarding(
    forwarding({
      monitor: new ClusterMonitor({ endpoints, send: memberRequests({}) }),
      send: memberRequests({}),
      onFailure: ({ href }) => failed.push(href),
    }),
    {
      log: () => undefined,
    },
  );

test("hands on the question and the answer, and of the headers what both are about", async () => {
  const headers = { authorization: "token", cookie: "secret", "content-type": "application/json" };
  const answer = await ask(handler([await member("a")]), "/v3/kv/range?x", { method: "POST", headers, body: "{}" });
  expect(answer.status).toBe(201);
  expect(JSON.parse(answer.body)).toEqual({ name: "a", target: "/v3/kv/range?x", body: "{}", authorization: "token" });
  expect(answer.responseHeaders["set-cookie"]).toBeUndefined();
});

test("says when a member does not answer, and asks the next one from then on", async () => {
  const gone = await member("gone");
  servers.pop()?.close();
  const failed: string[] = [];
  const both = handler([gone, await member("b")], failed);
  const first = await ask(both, "/v3/kv/range", { method: "POST", body: "{}" });
  expect(first.status).toBe(503);
  expect(JSON.parse(first.body)).toMatchObject({ code: 14 });
  expect(failed).toEqual([gone.href]);
  expect(JSON.parse((await ask(both, "/v3/kv/range", { method: "POST", body: "{}" })).body)).toMatchObject({
    name: "b",
  });
});
