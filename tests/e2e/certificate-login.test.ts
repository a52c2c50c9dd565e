/** A client certificate signs in on the JSON gateway, over WebSocket and through `etcd console`, but only for its holder. */

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { request } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { EtcdClient } from "@etcd-ts/client";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { WebSocket } from "ws";
import { Member } from "../../harness/member.js";
import { freePort } from "../../harness/ports.js";
import { repository } from "../../harness/repository.js";

const directory = mkdtempSync(join(tmpdir(), "etcd-login-"));
const etcd = join(repository, "bin/etcd");
const range = { key: btoa("a") };
const rootFile = (name: string) => join(directory, "users/root", name);
let member: Member;
let tls: { ca: Buffer; cert: Buffer; key: Buffer };
let shopToken: string;

beforeAll(async () => {
  execFileSync(process.execPath, [join(repository, "bin/etcdutl"), "cert", "init", directory, "m1=127.0.0.1"]);
  const own = join(directory, "members/m1");
  member = await Member.start({
    name: "m1",
    command: [process.execPath, etcd],
    tls: { certificate: `${own}/server.crt`, key: `${own}/server.key` },
    flags: ["--memory", "--client-cert-auth", `--trusted-ca-file=${own}/ca.crt`, "--cors=*", "--bcrypt-cost=4"],
  });
  const [ca, cert, key] = ["ca.crt", "client.crt", "client.key"].map((name) => readFileSync(rootFile(name)));
  tls = { ca, cert, key };
  const client = new EtcdClient({ endpoints: [member.endpoint], tls, timeoutMs: 60_000 });
  await client.kv.put("a", "1");
  await client.auth.userAdd("root", undefined);
  await client.auth.userGrantRole("root", "root");
  await client.auth.userAdd("shop", "secret");
  await client.auth.enable();
  shopToken = (await client.auth.authenticate("shop", "secret")).token;
  client.close();
}, 120_000);

afterAll(async () => {
  await member?.close();
  rmSync(directory, { recursive: true });
});

/** Returns "served", or the error's message. */
async function post(path: string, body: object, headers = {}): Promise<string> {
  const sent = request(`https://${member.endpoint}/v3/${path}`, { ...tls, method: "POST", headers });
  const [response] = await once(sent.end(JSON.stringify(body)), "response");
  return JSON.parse(await text(response)).message ?? "served";
}

async function overWebSocket(headers = {}): Promise<string> {
  const socket = new WebSocket(`wss://${member.endpoint}/v3/kv/range`, { ...tls, headers });
  await once(socket, "open");
  socket.send(JSON.stringify(range));
  const [message] = await once(socket, "message");
  socket.terminate();
  return JSON.parse(String(message)).message ?? "served";
}

const outcomes = async (headers = {}) => [
  await post("kv/range", range, headers),
  await overWebSocket(headers),
  // The member makes the calls of a lock for its client.
  await post("lock/unlock", { key: btoa("lock/1") }, headers),
];

test("the certificate names the user, also for the member's own page", async () => {
  expect(await outcomes()).toEqual(["served", "served", "served"]);
  expect(await outcomes({ origin: `https://${member.endpoint}` })).toEqual(["served", "served", "served"]);
});

test("a token comes first, and a bad one does not fall back to the certificate", async () => {
  for (const each of await outcomes({ authorization: shopToken })) expect(each).toContain("permission denied");
  for (const each of await outcomes({ authorization: "bad.1" })) expect(each).toContain("invalid auth token");
});

test.each([
  ["origin", "https://app.test"],
  ["origin", "null"],
  ["origin", "http://ENDPOINT"],
  ["sec-fetch-site", "cross-site"],
  ["forwarded", "for=192.0.2.1"],
  ["x-forwarded-for", ""],
  ["via", "1.1 proxy"],
])("the certificate names no user with %s: %s", async (name, value) => {
  const headers = { [name]: value.replace("ENDPOINT", member.endpoint) };
  for (const each of await outcomes(headers)) expect(each).toContain("user name is empty");
  expect(await post("kv/range", range, { ...headers, authorization: shopToken })).toContain("permission denied");
});

test("a proxy that adds no header does not lend its certificate's user, unless that was issued for HTTP", async () => {
  const own = tls;
  onTestFinished(() => {
    tls = own;
  });
  const issue = (subject: string) => {
    const script = `openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "$0" -keyout own.key |
      openssl x509 -req -CA users/root/ca.crt -CAkey ca/1/client-ca.key -set_serial 7`;
    const cert = execFileSync("sh", ["-ec", script, subject], { cwd: directory, stdio: "pipe" });
    tls = { ca: own.ca, cert, key: readFileSync(join(directory, "own.key")) };
  };
  const send = async (method: string, path: string) => {
    const sent = request(`https://${member.endpoint}${path}`, { ...tls, method });
    return JSON.parse(await text((await once(sent.end(method === "GET" ? "" : JSON.stringify(range)), "response"))[0]));
  };

  issue("/OU=proxies/O=x \\+ OU=etcd-http-login/CN=root");
  for (const each of await outcomes()) expect(each).toContain("user name is empty");
  expect(await post("kv/range", range, { authorization: shopToken })).toContain("permission denied");
  expect((await send("POST", "/v3/kv/range")).hint).toContain("OU=etcd-http-login");
  expect(await send("GET", "/console/access.json")).not.toHaveProperty("certificateUser");
  const overGrpc = new EtcdClient({ endpoints: [member.endpoint], tls, timeoutMs: 60_000 });
  onTestFinished(() => overGrpc.close());
  await overGrpc.kv.put("a", "1");

  issue("/OU=teams/OU=etcd-http-login/CN=root");
  expect(await outcomes()).toEqual(["served", "served", "served"]);
  expect(await send("GET", "/console/access.json")).toMatchObject({ certificateUser: "root" });
});

test("etcd console acts as its certificate's user only behind its token", async () => {
  const address = `127.0.0.1:${await freePort()}`;
  const files = [
    `--cacert=${rootFile("ca.crt")}`,
    `--cert=${rootFile("client.crt")}`,
    `--key=${rootFile("client.key")}`,
  ];
  const words = [etcd, "console", `--endpoints=https://${member.endpoint}`, `--listen-addr=${address}`, ...files];
  const child = spawn(process.execPath, words);
  onTestFinished(() => void child.kill());
  let url = "";
  for await (const line of createInterface({ input: child.stderr })) {
    url = /http:[^"]*\/console\//.exec(line)?.[0] ?? "";
    if (url !== "") break;
  }
  const read = (path: string) => fetch(new URL(path, url), { method: "POST", body: JSON.stringify(range) });
  expect(await (await read("../v3/kv/range")).json()).toMatchObject({ count: "1" });
  expect(await (await fetch(url)).text()).toContain("<script");
  for (const path of [
    "/v3/kv/range",
    "/v3beta/kv/range",
    `/${"0".repeat(48)}/v3/kv/range`,
    "/console/cluster.json",
    "/debug/vars",
  ])
    expect((await read(path)).status).toBe(403);
}, 60_000);

test("calls with a certificate or a simple token succeed while an administrator changes other users", async () => {
  const admin = new EtcdClient({ endpoints: [member.endpoint], tls, timeoutMs: 60_000 });
  onTestFinished(() => admin.close());
  await admin.auth.roleAdd("writer");
  await admin.auth.roleGrantPermission("writer", { key: "a", rangeEnd: "c", type: "READWRITE" });
  await admin.auth.userAdd("writer", "secret");
  await admin.auth.userGrantRole("writer", "writer");
  let isChanging = true;
  const changes = (async () => {
    for (let count = 0; isChanging; count++) await admin.auth.userAdd(`other-${count}`, undefined);
  })();
  const { token } = await admin.auth.authenticate("writer", "secret");
  const before = (await admin.kv.put("b", "0")).header.revision;
  // The gateway repeats nothing, as the SDK would.
  const puts = [{}, { authorization: token }].flatMap((headers) =>
    Array.from({ length: 40 }, () => post("kv/put", { key: btoa("b"), value: btoa("1") }, headers)),
  );
  const results = new Set(await Promise.all(puts));
  isChanging = false;
  await changes;
  expect(results).toEqual(new Set(["served"]));
  expect((await admin.kv.put("b", "0")).header.revision).toBe(before + 81);
});
