/** A client that is configured with a user, while authentication is switched on and its tokens end. */

import { kv } from "@etcd-ts/api";
import { EtcdClient, toText } from "@etcd-ts/client";
import { GrpcChannel, unary } from "@etcd-ts/grpc";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { type Server, subject } from "../../harness/contract/client-servers.js";

let server: Server;
let client: EtcdClient;

beforeAll(async () => {
  server = await subject.start({ "auth-token-ttl": "1", "bcrypt-cost": "4" });
  const credentials = { username: "root", password: "secret" };
  client = new EtcdClient({ endpoints: [server.endpoint], credentials, timeoutMs: 20_000 });
});
afterAll(async () => {
  client?.close();
  await server?.close();
});

/** Waits until a token that nobody uses has ended: then all have that were as old. */
async function tokensEnded(): Promise<void> {
  const { token } = await client.auth.authenticate("root", "secret");
  const { hostname, port } = new URL(server.endpoint);
  const channel = new GrpcChannel({ target: { host: hostname, port: Number(port) } });
  // A token that is used lives on: it is asked for once, when it must have ended.
  await new Promise((resolve) => setTimeout(resolve, 3_000));
  const request = { key: new Uint8Array([1]) };
  const wire = {
    sizeBytes: kv.range.request.size(request),
    write: (target: Uint8Array, offset: number) => void kv.range.request.encode(request, target, offset),
    decode: () => undefined,
  };
  await expect(unary(channel, kv.range.path, wire, { metadata: [["token", token]] })).rejects.toThrow(
    "invalid auth token",
  );
  channel.close();
}

it(`goes on with ${subject.name} from before authentication until long after its first token`, async () => {
  await client.kv.put("a", "before");
  const early = client.watch("a");
  await early.created;
  const { id } = await client.lease.grant(5);
  const keepAlive = client.lease.keepAlive(id);
  await keepAlive.next();

  await client.auth.userAdd("root", "secret");
  await client.auth.userGrantRole("root", "root");
  await client.auth.enable();
  await client.kv.put("a", "enabled");
  const late = client.watch("a");
  await late.created;
  await tokensEnded();
  await client.kv.put("a", "renewed", { lease: id });
  const later = client.watch("a", { startRevision: 1 });
  expect((await client.lease.keepAliveOnce(id)).ttl).toBe(5);
  // The same renewal goes on: its next answer is the first that a second listener hears.
  expect((await client.lease.keepAlive(id).next()).value?.ttl).toBe(5);

  const values = async (watcher: typeof early, count: number): Promise<string[]> => {
    const seen: string[] = [];
    for await (const { kv: pair } of watcher.events()) {
      seen.push(toText(pair?.value ?? new Uint8Array()));
      if (seen.length === count) break;
    }
    return seen;
  };
  expect(await values(early, 2)).toEqual(["enabled", "renewed"]);
  expect(await values(late, 1)).toEqual(["renewed"]);
  expect(await values(later, 3)).toEqual(["before", "enabled", "renewed"]);
  expect(keepAlive.lost.aborted).toBe(false);
  const chunks: number[] = [];
  for await (const { count } of client.kv.stream("a")) chunks.push(count);
  expect(chunks.at(-1)).toBe(1);
  await client.auth.disable();
  await client.kv.put("a", "off again");
});

it("calls a credentials function for each login, so that a changed password needs no new client", async () => {
  const own = await subject.start({ "bcrypt-cost": "4" });
  let current: () => unknown = () => ({ username: "root", password: "first" });
  const rotating = new EtcdClient({ endpoints: [own.endpoint], credentials: async () => current(), timeoutMs: 60_000 });
  onTestFinished(async () => {
    rotating.close();
    await own.close();
  });
  await rotating.auth.userAdd("root", "first");
  await rotating.auth.userGrantRole("root", "root");
  await rotating.auth.enable();
  await rotating.auth.userChangePassword("root", "second");
  await expect(rotating.kv.put("a", "1")).rejects.toMatchObject({ reason: "authFailed" });
  current = () => Promise.reject(new Error("the vault is sealed"));
  await expect(rotating.kv.put("a", "2")).rejects.toThrow("the vault is sealed");
  current = () => "second";
  await expect(rotating.kv.put("a", "3")).rejects.toThrow("must return { username, password }");
  current = () => ({ username: "root", password: "second" });
  await rotating.kv.put("a", "4");
  expect((await rotating.kv.get("a")).kvs).toMatchObject([{ version: 1 }]);
}, 120_000);
