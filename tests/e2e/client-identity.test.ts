/** With client certificates and without authentication, a client has one name on every path. */

import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { request } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { promisify } from "node:util";
import { election, encodeUtf8, lock } from "@etcd-ts/api";
import { EtcdClient } from "@etcd-ts/client";
import { GrpcChannel, unary } from "@etcd-ts/grpc";
import { afterAll, beforeAll, expect, test } from "vitest";
import { WebSocket } from "ws";
import { Authority, shown } from "../../harness/certificates/authority.js";
import { Member } from "../../harness/member.js";
import { freePorts } from "../../harness/ports.js";
import { repository } from "../../harness/repository.js";

const directory = mkdtempSync(join(tmpdir(), "etcd-identity-"));
const auditFile = join(directory, "audit.log");
const authority = new Authority(directory, "ca");
const tls = { ca: readFileSync(authority.certificate), ...shown(authority.sign("ci", [], "etcd-http-login")) };
const patience = { timeout: 120_000 };
let member: Member;
let secure: string;
let admin: EtcdClient;
let ci: EtcdClient;

beforeAll(async () => {
  const [plain, port] = await freePorts(2);
  secure = `127.0.0.1:${port}`;
  const own = authority.sign("member");
  const flags = [
    `--listen-client-urls=http://127.0.0.1:${plain},https://${secure}`,
    ...[`--cert-file=${own.certificate}`, `--key-file=${own.key}`, `--trusted-ca-file=${authority.certificate}`],
    ...["--client-cert-auth", `--audit-log=${auditFile}`],
  ];
  const command = [process.execPath, join(repository, "bin/etcd")];
  member = await Member.start({ name: "identity", command, clientPort: plain, flags });
  admin = new EtcdClient({ endpoints: [member.endpoint], timeoutMs: 60_000 });
  ci = new EtcdClient({ endpoints: [`https://${secure}`], tls, timeoutMs: 60_000 });
});

afterAll(async () => {
  admin?.close();
  ci?.close();
  await member?.close();
  rmSync(directory, { recursive: true, force: true });
});

async function overGrpc(method, message: object) {
  const channel = new GrpcChannel({ target: { host: "127.0.0.1", port: Number(secure.split(":")[1]) }, tls });
  const write = (target, offset) => void method.request.encode(message, target, offset);
  const codec = { sizeBytes: method.request.size(message), write, decode: () => undefined };
  return unary(channel, method.path, codec, {}).finally(() => channel.close());
}

async function overJson(path: string, body: object) {
  const call = request(`https://${secure}/v3/${path}`, { method: "POST", agent: false, ...tls });
  const [response] = await once(call.end(JSON.stringify(body)), "response");
  return (await response.toArray()).join("");
}

async function openWebSocket(path: string) {
  const socket = new WebSocket(`wss://${secure}/v3/${path}`, tls);
  await once(socket, "open");
  return async (body: object) => {
    socket.send(JSON.stringify(body));
    const [message] = await once(socket, "message");
    socket.close();
    return String(message);
  };
}

const overWebSocket = async (path: string, body: object) => (await openWebSocket(path))(body);
const ctl = (...args: string[]) =>
  promisify(execFile)(process.execPath, [
    ...[join(repository, "bin/etcdctl"), `--endpoints=${member.endpoint}`, "--command-timeout=60s"],
    ...args,
  ]);

test("a rule for a certificate's name holds over gRPC, JSON and WebSocket, and within locks and elections", async () => {
  await admin.quota.set("ci", { user: "ci", leases: 1, watchers: 0 });
  await admin.quota.list();
  const { id } = await ci.lease.grant(600);
  const [name, refusal] = [btoa("n"), /user \W*ci\W* has 1 leases/];
  await expect(ci.lease.grant(600)).rejects.toThrow(refusal);
  await expect(overGrpc(lock.lock, { name: encodeUtf8("n") })).rejects.toThrow(refusal);
  await expect(overGrpc(election.campaign, { name: encodeUtf8("n") })).rejects.toThrow(refusal);
  for (const call of [overJson, overWebSocket]) {
    expect(await call("lease/grant", { TTL: 600 })).toMatch(refusal);
    expect(await call("lock/lock", { name })).toMatch(refusal);
    expect(await call("election/campaign", { name })).toMatch(refusal);
    expect(await call("lease/keepalive", { ID: String(id) })).toContain('"TTL":"600"');
  }
  expect(await overWebSocket("watch", { create_request: { key: name } })).toMatch(/has 0 watchers/);
  const gatewayLines = () => readFileSync(auditFile, "utf8").match(/.*"via":"gateway".*/g) ?? [];
  await expect.poll(() => gatewayLines().length, patience).toBeGreaterThanOrEqual(9);
  expect(gatewayLines().filter((line) => !line.includes('"common_name":"ci"'))).toEqual([]);
  await admin.quota.delete("ci");
});

test("a client that gives up its requests gets no more leases and keys than its limits", async () => {
  for (const { id } of (await admin.lease.list()).leases) await admin.lease.revoke(id);
  await admin.quota.set("leases", { user: "ci", leases: 2 });
  await admin.quota.set("keys", { prefix: "/g/", keys: 2 });
  await admin.quota.list();
  await ci.kv.get("k");
  for (let i = 0; i < 200; i++) {
    const controller = new AbortController();
    const { signal } = controller;
    const calls = Promise.allSettled([ci.lease.grant(600, { signal }), ci.kv.put(`/g/${i}`, "", { signal })]);
    await setImmediate();
    controller.abort();
    await calls;
  }
  await Promise.allSettled([1, 2].flatMap((i) => [ci.lease.grant(600), ci.kv.put(`/g/last${i}`, "")]));
  expect((await admin.lease.list()).leases).toHaveLength(2);
  expect((await admin.kv.delete("/g/", { prefix: true })).deleted).toBe(2);
  for (const name of ["leases", "keys"]) await admin.quota.delete(name);
});

test("top names a client of the gateway, and its host", async () => {
  const measured = async () => {
    let isDone = false;
    const top = admin.maintenance.top({ durationMs: 200 }).finally(() => (isDone = true));
    while (!isDone) await overJson("kv/range", { key: btoa("k") });
    const { users, addresses } = await top;
    return [...users, ...addresses].map(({ name }) => Buffer.from(name).toString());
  };
  await expect.poll(measured, patience).toEqual(["ci", "127.0.0.1"]);
});

test("quota set warns of an empty prefix and of a limit that is exceeded", async () => {
  for (const key of ["/w/1", "/w/2"]) await admin.kv.put(key, "");
  expect((await ctl("quota", "set", "w", "--prefix=/w/", "--keys=2")).stderr).toBe("");
  const { stderr } = await ctl("quota", "set", "w", "--prefix=", "--keys=1");
  expect(stderr).toMatch(
    /^Warning: --prefix is empty.*\nWarning: the limit of 1 keys is already exceeded, with 3 keys/,
  );
  await admin.quota.delete("w");
});

test("control characters in a rule or a key reach neither a terminal nor a log", async () => {
  const prefix = "/\u009b\u202e\n/";
  await admin.quota.set("c", { prefix, keys: 1 });
  await admin.quota.list();
  await admin.kv.put(`${prefix}1`, "");
  await expect(admin.kv.put(`${prefix}2`, "")).rejects.toThrow("exceeded");
  const [list, json, space, refused] = await Promise.all([
    ctl("quota", "list"),
    ctl("quota", "list", "-w", "json"),
    ctl("space"),
    ctl("put", `${prefix}2`, "").catch((error) => error),
  ]);
  expect(list.stdout).toContain(String.raw`prefix "/\u{9b}\u{202e}\n/"`);
  expect(JSON.parse(json.stdout)[0].rule.prefix).toBe(prefix);
  expect(space.stdout).toContain(String.raw`/\u{9b}\u{202e}\u{a}/`);
  await expect.poll(() => readFileSync(auditFile, "utf8"), patience).toContain("202e");
  for (const text of [
    json.stdout,
    refused.stderr,
    ...[member.logFile, auditFile].map((path) => readFileSync(path, "utf8")),
  ]) {
    expect(text).toContain("202e");
    expect(text).not.toMatch(/[\u009b\u202e]/);
  }
});

test("a WebSocket that was opened before authentication was enabled has only the rights of its certificate's user", async () => {
  const [put, acquire] = [await openWebSocket("kv/put"), await openWebSocket("lock/lock")];
  for (const user of ["root", "ci"]) await admin.auth.userAdd(user, undefined);
  await admin.auth.userGrantRole("root", "root");
  await admin.auth.roleAdd("writer");
  await admin.auth.roleGrantPermission("writer", { type: "READWRITE", key: "k" });
  await admin.auth.userGrantRole("ci", "writer");
  await admin.auth.enable();
  expect(await put({ key: btoa("k") })).toContain("revision");
  expect(await acquire({ name: btoa("n") })).toContain("permission denied");
});
