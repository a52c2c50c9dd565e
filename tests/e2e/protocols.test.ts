/** What a member serves beside etcd's gRPC API: WebSocket, compressed metrics, the health list and server reflection. */
import { once } from "node:events";
import { get } from "node:http";
import { gunzipSync } from "node:zlib";
import { create, createFileRegistry, fromBinary } from "@bufbuild/protobuf";
import { FileDescriptorProtoSchema, FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import { allMethods, health } from "@etcd-ts/api";
import { reflectionPaths } from "@etcd-ts/api/reflection";
import { GrpcChannel, unary } from "@etcd-ts/grpc";
import protobuf from "protobufjs";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { type ClientOptions, WebSocket } from "ws";
import { Member } from "../../harness/member.js";

let member: Member;
let channel: GrpcChannel;

beforeAll(async () => {
  member = await Member.start({
    name: "protocols",
    command: [process.execPath, "bin/etcd"],
    flags: ["--bcrypt-cost=4"],
  });
  channel = new GrpcChannel({ target: { host: member.host, port: member.port } });
  await channel.connect();
});

afterAll(async () => {
  await channel?.close();
  await member?.close();
});

const base64 = (text: string) => Buffer.from(text).toString("base64");

async function post(path: string, body: object, authorization = "") {
  const options = { method: "POST", body: JSON.stringify(body), headers: { authorization } };
  const response = await fetch(`http://${member.endpoint}/v3/${path}`, options);
  expect(response.status).toBe(200);
  return (await response.json()) as { token: string };
}

async function call(path: string, request: Uint8Array): Promise<Uint8Array> {
  const write = (target: Uint8Array, at: number) => target.set(request, at);
  return (await unary(channel, path, { sizeBytes: request.length, write, decode: (bytes) => bytes.slice() })).message;
}

test.each([
  ["gzip", true],
  ["zstd, GZIP;q=0.5", true],
  ["gzip;q=0, *", false],
  ["identity", false],
])("/metrics with Accept-Encoding %s", async (accepted, isCompressed) => {
  const [response] = await once(
    get(`http://${member.endpoint}/metrics`, { headers: { "accept-encoding": accepted } }),
    "response",
  );
  const body = Buffer.concat(await response.toArray());
  expect(response.headers["content-encoding"]).toBe(isCompressed ? "gzip" : undefined);
  expect(String(isCompressed ? gunzipSync(body) : body)).toContain("etcd_server_has_leader 1");
});

test("Health/List names the server as a whole", async () => {
  const response = health.list.response.decode(await call(health.list.path, new Uint8Array()));
  expect(response.statuses).toMatchObject([{ key: "", value: { status: 1 } }]);
});

describe.each(reflectionPaths)("%s", (path) => {
  const { root } = protobuf.parse(`syntax = "proto3";
    message Request { oneof query { string file = 3; string symbol = 4; string list = 7; } }
    message Response { Request original = 2; Files files = 4; Services list = 6; Error error = 7; }
    message Files { repeated bytes protos = 1; }
    message Services { repeated Service services = 1; }
    message Service { string name = 1; }
    message Error { int32 code = 1; }`);
  const [Request, Response] = [root.lookupType("Request"), root.lookupType("Response")];
  const query = async (request: object) =>
    Response.toObject(Response.decode(await call(path, Request.encode(request).finish())));

  test("describes every method, with all the files that it needs", async () => {
    const paths: string[] = [];
    for (const { name } of (await query({ list: "" }))["list"].services) {
      const { protos } = (await query({ symbol: name }))["files"];
      const file = protos.map((bytes: Uint8Array) => fromBinary(FileDescriptorProtoSchema, bytes)).reverse();
      const service = createFileRegistry(create(FileDescriptorSetSchema, { file })).getService(name);
      paths.push(...(service?.methods ?? []).map((method) => `/${name}/${method.name}`));
    }
    expect(paths.sort()).toEqual(allMethods.map((method) => method.path).sort());
  });

  test("finds files by name and by method, and reports what it does not know", async () => {
    expect((await query({ file: "mvccpb/kv.proto" }))["files"].protos).toHaveLength(1);
    expect(await query({ symbol: "etcdserverpb.KV.Put" })).toHaveProperty("files");
    expect(await query({ symbol: "etcdserverpb.KVX" })).toEqual({
      original: { symbol: "etcdserverpb.KVX" },
      error: { code: 5 },
    });
    await expect(call(path, Uint8Array.of(0x22, 9))).rejects.toThrow("unmarshal");
  });
});

describe("WebSocket", () => {
  async function open(path: string, options: ClientOptions = {}, protocols: string[] = []) {
    const socket = new WebSocket(`ws://${member.endpoint}${path}`, protocols, options);
    const messages: string[] = [];
    socket.on("message", (data, isBinary) => messages.push(isBinary ? "binary" : String(data)));
    const closed = new Promise((resolve) => socket.on("close", resolve));
    await once(socket, "open");
    onTestFinished(() => socket.terminate());
    const next = async (request?: object) => {
      if (request !== undefined) socket.send(JSON.stringify(request));
      if (messages.length === 0) await once(socket, "message");
      expect(messages[0]).not.toContain("\n");
      return JSON.parse(messages.shift() as string);
    };
    return { socket, next, closed };
  }

  test.each(["/v3/watch", "/v3beta/watch"])("%s carries a request or a response in each message", async (path) => {
    const { socket, next } = await open(path);
    const [key, value] = [base64(path), base64("v".repeat(300_000))];
    expect(await next({ create_request: { key, watch_id: 7 } })).toMatchObject({ result: { created: true } });
    await post("kv/put", { key, value });
    expect(await next()).toMatchObject({ result: { watch_id: "7", events: [{ kv: { key, value } }] } });
    expect(await next({ cancel_request: { watch_id: 7 } })).toMatchObject({ result: { canceled: true } });
    socket.ping("alive");
    expect(String(await once(socket, "pong"))).toBe("alive");
  });

  test("a unary method responds to the first message and closes", async () => {
    const [key, value] = [base64("unary"), base64("v".repeat(300_000))];
    await post("kv/put", { key, value });
    const { next, closed } = await open("/v3/kv/range");
    expect(await next({ key })).toMatchObject({ kvs: [{ value }] });
    expect(await closed).toBe(1000);
  });

  test("bad input gets an error and closes the connection", async () => {
    const garbled = await open("/v3/watch");
    expect(await garbled.next({ create_request: 5 })).toMatchObject({ code: 3 });
    await garbled.closed;
    const large = await open("/v3/watch");
    large.socket.send("x".repeat(5_000_000));
    expect(await large.closed).toBe(1009);
  });

  test("a watch ends when its client goes away", async () => {
    const watchers = async () =>
      /^etcd_debugging_mvcc_watcher_total (\d+)/m.exec(
        await (await fetch(`http://${member.endpoint}/metrics`)).text(),
      )?.[1];
    const { socket, next } = await open("/v3/watch");
    await next({ create_request: { key: base64("gone") } });
    await expect.poll(watchers, { timeout: 30_000 }).toBe("1");
    socket.terminate();
    await expect.poll(watchers, { timeout: 30_000 }).toBe("0");
  });

  test("a page of another origin is refused, one of the member's own is not", async () => {
    await expect(open("/v3/watch", { origin: "http://example.com" })).rejects.toThrow("403");
    await expect(open("/v3/watch", { headers: { host: "example.com" } })).rejects.toThrow("421");
    await open("/v3/watch", { origin: `http://${member.endpoint}` });
  });

  test("the token is a subprotocol, a cookie or a header", async () => {
    await post("auth/user/add", { name: "root", password: "secret" });
    await post("auth/user/grant", { user: "root", role: "root" });
    await post("auth/enable", {});
    const { token } = await post("auth/authenticate", { name: "root", password: "secret" });
    onTestFinished(async () => void (await post("auth/disable", {}, token)));
    const range = async (...args: [ClientOptions?, string[]?]) =>
      (await open("/v3/kv/range", ...args)).next({ key: base64("k") });
    expect(await range()).toMatchObject({ message: "etcdserver: user name is empty" });
    expect(await range({}, ["Bearer", token])).toHaveProperty("header");
    expect(await range({ headers: { cookie: `a=b; token=${token}` } })).toHaveProperty("header");
    expect(await range({ headers: { authorization: token } })).toHaveProperty("header");
  });
});
