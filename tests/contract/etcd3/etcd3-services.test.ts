/** Users, the cluster, maintenance, errors and options as users of the npm package `etcd3` know them. See etcd3-keys.test.ts. */

import { createRequire } from "node:module";
import * as library from "etcd3";
import { Etcd3, Range } from "etcd3";
import { describe, expect, it } from "vitest";
import { client, header, server, testEveryMethodOf, text } from "./etcd3-client.js";

testEveryMethodOf(["Etcd3", "Role", "User", "AuthClient", "ClusterClient", "MaintenanceClient"]);

describe("users and roles", () => {
  it("are made, changed and deleted", async () => {
    const role = await client.role("r").create();
    const user = await client.user("u").create("secret");
    expect([role.name, user.name]).toEqual(["r", "u"]);
    await role.grant([
      { permission: "Read", range: Range.prefix("a") },
      { permission: "Readwrite", key: "k" },
    ]);
    expect(await role.permissions()).toEqual([
      { permission: "Read", range: Range.prefix("a") },
      { permission: "Readwrite", range: new Range("k") },
    ]);
    await role.revoke({ permission: "Readwrite", key: Buffer.from("k") });
    expect(await role.permissions()).toHaveLength(1);
    const names = (items: { name: string }[]) => items.map(({ name }) => name);
    await role.addUser(user);
    expect(names(await user.roles())).toEqual(["r"]);
    await role.removeUser("u");
    await user.addRole("r");
    expect([names(await client.getRoles()), names(await client.getUsers())]).toEqual([["r"], ["u"]]);
    await user.removeRole(role);
    expect(await user.roles()).toEqual([]);
    expect(await user.setPassword("other")).toBe(user);
    await expect(client.role("r").create()).rejects.toThrow(library.EtcdRoleExistsError);
    await expect(client.user("u").create("")).rejects.toThrow(library.EtcdUserExistsError);
    await expect(user.removeRole("r")).rejects.toThrow(library.EtcdRoleNotGrantedError);
    await Promise.all([role.delete(), user.delete()]);
    await expect(role.delete()).rejects.toThrow(library.EtcdRoleNotFoundError);
    await expect(user.delete()).rejects.toThrow(library.EtcdUserNotFoundError);
  });

  it("decide what a client may do", async () => {
    await client.role("root").create();
    await (await client.user("root").create("secret")).addRole("root");
    await client.role("reader").create();
    await client.role("reader").grant({ permission: "Read", key: "k" });
    await (await client.user("eve").create("eve's")).addRole("reader");
    const login = (username: string, password: string) =>
      new Etcd3({ hosts: server.endpoint, auth: { username, password } });
    expect(await client.auth.authEnable()).toEqual({ header });
    const [root, eve, stranger] = [login("root", "secret"), login("eve", "eve's"), login("eve", "wrong")];
    try {
      expect(await root.auth.authStatus()).toEqual({ header, enabled: true, authRevision: text });
      expect(await root.put("k").value("v")).toEqual({ header, prev_kv: null });
      expect(await eve.get("k")).toBe("v");
      await expect(eve.put("k").value("x").exec()).rejects.toThrow(library.EtcdPermissionDeniedError);
      await expect(stranger.get("k").string()).rejects.toThrow(
        "3 INVALID_ARGUMENT: etcdserver: authentication failed, invalid user ID or password",
      );
      await expect(client.get("k").string()).rejects.toThrow("etcdserver: user name is empty");
      const { token } = await client.auth.authenticate({ name: "eve", password: "eve's" });
      expect(token).not.toBe("");
    } finally {
      expect(await root.auth.authDisable()).toEqual({ header });
      for (const each of [root, eve, stranger]) each.close();
    }
  });

  it("auth: the service itself", async () => {
    const { auth } = client;
    const [name, role, user, key] = ["n", "n", "n", Buffer.from("k")];
    const none = Buffer.alloc(0);
    expect(await auth.roleAdd({ name })).toEqual({ header });
    await auth.roleGrantPermission({ name, perm: { permType: "Write", key, range_end: none } });
    expect(await auth.roleGet({ role })).toEqual({ header, perm: [{ permType: "Write", key, range_end: none }] });
    await auth.roleRevokePermission({ role, key, range_end: none });
    expect((await auth.roleList()).roles).toContain("n");
    expect(await auth.userAdd({ name, password: "p" })).toEqual({ header });
    await auth.userGrantRole({ user, role });
    expect(await auth.userGet({ name })).toEqual({ header, roles: ["n"] });
    await auth.userRevokeRole({ name, role });
    await auth.userChangePassword({ name, password: "q" });
    expect((await auth.userList()).users).toContain("n");
    expect(await auth.userDelete({ name })).toEqual({ header });
    expect(await auth.roleDelete({ role })).toEqual({ header });
  });
});

it("cluster: members come, move and go", async () => {
  const { cluster } = client;
  const { member, members } = await cluster.memberAdd({ peerURLs: ["http://127.0.0.1:1"], isLearner: true });
  expect(member).toEqual({ ID: text, name: "", peerURLs: ["http://127.0.0.1:1"], clientURLs: [], isLearner: true });
  expect(members).toHaveLength(2);
  await expect(cluster.memberPromote({ ID: member.ID })).rejects.toThrow(library.GRPCFailedPreconditionError);
  await cluster.memberUpdate({ ID: member.ID, peerURLs: ["http://127.0.0.1:2"] });
  const listed = await cluster.memberList({ linearizable: true });
  expect(listed.members).toContainEqual({ ...member, peerURLs: ["http://127.0.0.1:2"] });
  expect((await cluster.memberRemove({ ID: member.ID })).members).toHaveLength(1);
});

it("maintenance", async () => {
  const { maintenance } = client;
  const status = await maintenance.status();
  expect(status).toMatchObject({ header, version: "3.7.5", dbSize: text, leader: text, raftTerm: text, errors: [] });
  const memberID = status.leader;
  const alarm = { alarm: "Nospace", memberID } as const;
  expect(await maintenance.alarm({ action: "Activate", ...alarm })).toEqual({ header, alarms: [alarm] });
  expect((await maintenance.alarm({ action: library.AlarmAction.Deactivate, ...alarm })).alarms).toEqual([alarm]);
  expect(await maintenance.alarm({ action: "Get" })).toEqual({ header, alarms: [] });
  expect(await maintenance.defragment()).toHaveProperty("header");
  expect(await maintenance.hash()).toEqual({ header, hash: expect.any(Number) });
  // The package itself cannot call it: see docs/guides/etcd3.md.
  await maintenance.hashKV({ revision: 0 }).catch(() => {});
  await expect(maintenance.moveLeader({ targetID: 1 })).rejects.toThrow("etcdserver: bad leader transferee");
  expect(await maintenance.downgrade({ action: "Validate", version: "3.6.0" })).toEqual({ header, version: "3.7" });
  // The defragmentation may have made the database smaller.
  const { dbSizeInUse } = await maintenance.status();
  const stream = await maintenance.snapshot();
  let sizeBytes = 0;
  await new Promise<void>((resolve, reject) => {
    stream.on("data", ({ blob }) => {
      sizeBytes += blob.length;
    });
    stream.on("error", reject);
    stream.on("end", resolve);
  });
  expect(sizeBytes).toBeGreaterThan(Number(dbSizeInUse));
});

describe("options", () => {
  it("refuse what cannot work", () => {
    expect(() => new Etcd3({ hosts: [] })).toThrow("Cannot construct an etcd client with no hosts specified");
    expect(() => new Etcd3({ hosts: ["https://a:1", "http://b:2"] })).toThrow(
      "etcd3 cannot be configured with a mix of secure and insecure hosts",
    );
  });

  it("give calls their deadlines", async () => {
    const contexts: unknown[] = [];
    const defaultCallOptions = (context: library.CallContext) => {
      contexts.push(context);
      return { deadline: Date.now() - 1 };
    };
    const late = new Etcd3({ hosts: [server.endpoint], defaultCallOptions });
    await expect(late.get("k").string()).rejects.toThrow(library.GRPCDeadlineExceededError);
    const params = { key: Buffer.from("k"), limit: 1 };
    expect(contexts[0]).toMatchObject({ service: "KV", method: "range", isStream: false, params });
    late.close();
    const patient = new Etcd3({ hosts: server.endpoint, defaultCallOptions: { deadline: 1 } });
    expect(await patient.get("none").options({ deadline: Date.now() + 600_000 })).toBeNull();
    patient.close();
  });

  it("have policies called around each call", async () => {
    const seen: string[] = [];
    const policy = (name: string) =>
      ({
        execute: (fn: () => unknown) => {
          seen.push(name);
          return fn();
        },
      }) as never;
    const faultHandling = { global: policy("global"), host: (hostname: string) => policy(hostname) };
    const guarded = new Etcd3({ hosts: server.endpoint, faultHandling });
    await guarded.get("k");
    expect(seen).toEqual(["global", server.endpoint]);
    guarded.close();
  });
});

it("mock answers in etcd's place until unmock", async () => {
  const own = new Etcd3({ hosts: server.endpoint });
  const calls: unknown[][] = [];
  const mock = {
    exec: async (...call: unknown[]) => {
      calls.push(call);
      return { kvs: [{ value: Buffer.from("mocked") }] };
    },
  };
  expect(own.mock(mock as never)).toBe(mock);
  expect(await own.get("k").string()).toBe("mocked");
  expect(calls).toMatchObject([["KV", "range", { key: Buffer.from("k") }]]);
  own.unmock();
  expect(await own.get("none")).toBeNull();
  own.close();
});

it("calls after close fail", async () => {
  const closed = new Etcd3({ hosts: server.endpoint });
  closed.close();
  await expect(closed.get("k").string()).rejects.toThrow(
    "Tried to call a KV method on etcd3, but the client was already closed",
  );
});

it("an unreachable server is told of", async () => {
  const lonely = new Etcd3({ hosts: "127.0.0.1:1" });
  const error = await lonely.get("k").catch((thrown: Error) => thrown);
  expect(error).toBeInstanceOf(library.GRPCUnavailableError);
  expect(library.isRecoverableError(error as Error)).toBe(true);
  lonely.close();
});

describe("exports", () => {
  const original = createRequire(import.meta.url)("etcd3") as Readonly<Record<string, unknown>>;
  const ours = library as Readonly<Record<string, unknown>>;

  it("are those of the package, with its constants", () => {
    expect(Object.keys(original).filter((name) => !(name in ours))).toEqual([]);
    const constants = Object.entries(original).filter(([, value]) => typeof value === "object");
    for (const [name, value] of constants.filter(([constant]) => constant !== "Services"))
      expect(ours[name], name).toEqual(value);
    expect(Object.keys(library.Services)).toEqual(Object.keys(original["Services"] as object));
  });

  it("have errors of the same kinds, made of the same texts", () => {
    const { castGrpcError, castGrpcErrorMessage } = library;
    const castThere = original["castGrpcError"] as typeof castGrpcError;
    const kind = (error: Error) => [error.constructor.name, error.message, library.isRecoverableError(error)];
    const kindThere = (error: Error) => [
      error.constructor.name,
      error.message,
      (original["isRecoverableError"] as typeof library.isRecoverableError)(error),
    ];
    const texts = ["", "etcdserver: other", "etcdserver: role name not found", "etcdserver: invalid auth token"];
    for (const message of texts)
      for (let code = 0; code <= 17; code++) {
        const make = () => Object.assign(new Error(message), { code });
        expect(kind(castGrpcError(make()))).toEqual(kindThere(castThere(make())));
      }
    expect(castGrpcErrorMessage("etcdserver: permission denied")).toBeInstanceOf(library.EtcdPermissionDeniedError);
    const typed = new TypeError("other");
    expect(castGrpcError(typed)).toBe(typed);
  });
});
