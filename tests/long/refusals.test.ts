/** A refusal by a limit on requests is counted and logged, whichever way the request came. */

import { once } from "node:events";
import { readFileSync } from "node:fs";
import { EtcdClient } from "@etcd-ts/client";
import { afterAll, beforeAll, expect, test } from "vitest";
import { WebSocket } from "ws";
import { Member } from "../../harness/member.js";
import { freePort } from "../../harness/ports.js";
import { repository } from "../../harness/repository.js";

let member: Member;
let client: EtcdClient;

beforeAll(async () => {
  const flags = ["--max-request-bytes=100000", "--max-txn-ops=1", "--quota-backend-bytes=200000"];
  member = await Member.start({ name: "m", command: [process.execPath, `${repository}/bin/etcd`], flags });
  client = new EtcdClient({ endpoints: [member.endpoint] });
});
afterAll(() => {
  client?.close();
  return member?.close();
});

const post = (path, body) => member.post(`/v3/${path}`, JSON.stringify(body));
const putOf = (bytes) => ({ key: "YQ==", value: Buffer.alloc(bytes).toString("base64") });
const addLearner = async () =>
  post("cluster/member/add", { peerURLs: [`http://127.0.0.1:${await freePort()}`], isLearner: true });

async function overWebSocket(body) {
  const socket = new WebSocket(`ws://${member.endpoint}/v3/kv/put`);
  await once(socket, "open");
  socket.send(JSON.stringify(body));
  await once(socket, "close");
}

async function fillQuota() {
  while ((await post("kv/put", putOf(50_000))).status === 200);
}

async function count(limit) {
  return Number(
    new RegExp(`limits_reached_total{limit="${limit}"} (\\d+)`).exec((await member.get("/metrics")).body)[1],
  );
}

test.each([
  ["request-size", "a write", () => post("kv/put", putOf(110_000))],
  ["request-size", "a gRPC message", () => expect(client.kv.put("a", "x".repeat(700_000))).rejects.toThrow("larger")],
  ["request-size", "a JSON message", () => post("kv/put", putOf(700_000))],
  ["request-size", "a JSON body", () => post("kv/put", putOf(1_000_000))],
  ["request-size", "a JSON stream", () => post("watch", putOf(1_000_000))],
  ["request-size", "a WebSocket message", () => overWebSocket(putOf(1_000_000))],
  ["txn-ops", "a transaction", () => post("kv/txn", { compare: [{ key: "YQ==" }, { key: "Yg==" }] })],
  ["lease-ttl", "a lease", () => post("lease/grant", { TTL: 9_000_000_001 })],
  ["learners", "a second learner", () => addLearner().then(addLearner)],
  ["space", "a write above the quota", fillQuota],
])("%s: %s", async (limit, _what, refused) => {
  const before = await count(limit);
  await refused();
  expect(await count(limit)).toBe(before + 1);
  await expect.poll(() => readFileSync(member.logFile, "utf8").split(`"limit":"${limit}"`).length - 1).toBe(1);
});
