/**
 * Who may call what while authentication is on: every RPC by every kind of caller, held against our member and Go etcd.
 */

import {
  type AnyMethod,
  allMethods,
  auth,
  backup,
  bytesFromLatin1,
  cluster,
  election,
  kv,
  lease,
  load,
  lock,
  type Method,
  maintenance,
  messageBytes,
  reasonOfMessage,
  space,
  watch,
} from "@etcd-ts/api";
import { retries } from "@etcd-ts/api/services";
import { EtcdClient } from "@etcd-ts/client";
import { GrpcChannel } from "@etcd-ts/grpc";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { ourMember, type Server, subject } from "../../harness/contract/client-servers.js";

const callers = ["nobody", "forger", "idle", "reader", "writer", "root"] as const;
type Caller = (typeof callers)[number];

interface Row {
  readonly method: AnyMethod;
  readonly title: string;
  readonly request: (caller: Caller) => Uint8Array;
  /** By caller, in their order. */
  readonly answers: string;
}

const key = bytesFromLatin1;
/** Has the key `w/held`, which the reader may not see and the writer may change. */
const leaseId = 7777n;
/** Has a key that only root may change. */
const foreignLeaseId = 8888n;
const leader = { name: key("w/e"), key: key("w/e/1"), rev: 1, lease: leaseId };

function row<Request, RequestInit, Response, ResponseInit>(
  method: Method<Request, RequestInit, Response, ResponseInit>,
  request: RequestInit | ((caller: Caller) => RequestInit),
  answers: string,
  variant = "",
): Row {
  const init = typeof request === "function" ? (request as (caller: Caller) => RequestInit) : () => request;
  return {
    method: method as unknown as AnyMethod,
    title: `${method.service}/${method.name}${variant === "" ? "" : `, ${variant}`}`,
    request: (caller) => messageBytes(method.request, init(caller)),
    answers,
  };
}

const put = (name: string, more: object = {}) => ({
  request: { kind: "requestPut", value: { key: key(name), ...more } } as const,
});

const denied = "permissionDenied";

/** What is answered when these may call, or may do what the request does; the others are refused. */
const users = (answer: string): string => expected(answer, answer, answer, answer);
const readers = (answer: string): string => expected(denied, answer, denied, answer);
const writers = (answer: string): string => expected(denied, denied, answer, answer);
const root = (answer: string): string => expected(denied, denied, denied, answer);
const anybody = (answer: string): string => callers.map(() => answer).join(" ");

function expected(...answers: readonly string[]): string {
  return ["userEmpty", "invalidAuthToken", ...answers].join(" ");
}

const rows: readonly Row[] = [
  row(kv.range, { key: key("r1") }, readers("ok")),
  row(kv.range, { key: key("r"), rangeEnd: key("s") }, readers("ok"), "the granted range"),
  row(kv.range, { key: key("r"), rangeEnd: key("\0") }, root("ok"), "everything from a granted key on"),
  row(kv.rangeStream, { key: key("r1") }, readers("ok")),
  row(kv.put, { key: key("w1") }, writers("ok")),
  row(kv.put, { key: key("v1"), prevKv: true }, root("ok"), "that shows a value"),
  row(kv.put, { key: key("v1"), lease: foreignLeaseId }, root("ok"), "attached to a lease of others' keys"),
  row(kv.deleteRange, { key: key("w2") }, writers("ok")),
  row(kv.deleteRange, { key: key("v1"), prevKv: true }, root("ok"), "that shows a value"),
  row(kv.txn, { compare: [{ key: key("r1") }] }, readers("ok"), "that compares"),
  row(kv.txn, { failure: [put("w1")] }, writers("ok"), "with a branch not taken"),
  row(
    kv.txn,
    { success: [{ request: { kind: "requestTxn", value: { success: [put("w1")] } } }] },
    writers("ok"),
    "nested",
  ),
  row(kv.txn, { success: [put("v1", { prevKv: true })] }, root("ok"), "that shows a value"),
  row(kv.txn, {}, "ok invalidAuthToken ok ok ok ok", "empty"),
  row(kv.compact, { revision: 1_000_000 }, root("futureRev")),
  row(watch.watch, { requestUnion: { kind: "createRequest", value: { key: key("r1") } } }, readers("ok")),
  row(
    watch.watch,
    { requestUnion: { kind: "createRequest", value: { key: key("r1"), rangeEnd: key("\0") } } },
    root("ok"),
    "everything from a granted key on",
  ),
  row(lease.leaseGrant, { ttl: 60 }, users("ok")),
  row(lease.leaseRevoke, { id: 1n }, users("leaseNotFound"), "of none"),
  row(lease.leaseRevoke, { id: foreignLeaseId }, root("ok"), "of others' keys"),
  row(lease.leaseKeepAlive, { id: leaseId }, writers("ok")),
  row(lease.leaseTimeToLive, { id: leaseId }, users("ok")),
  row(lease.leaseTimeToLive, { id: leaseId, keys: true }, writers("ok"), "with keys"),
  row(lease.leaseLeases, {}, writers("ok")),
  row(lock.lock, (caller) => ({ name: key(`w/lock of ${caller}`) }), writers("ok")),
  row(lock.unlock, { key: key("w/lock/1") }, writers("ok")),
  row(election.campaign, (caller) => ({ name: key(`w/election of ${caller}`), lease: leaseId }), writers("ok")),
  row(election.proclaim, { leader }, writers("2 election: not leader")),
  row(election.leader, { name: key("w/none") }, writers("2 election: no leader")),
  row(election.observe, { name: key("w/led") }, writers("ok")),
  row(election.resign, { leader }, writers("ok")),
  row(cluster.memberList, {}, users("ok")),
  row(cluster.memberAdd, { peerUrls: ["http://127.0.0.1:9"], isLearner: true }, root("ok")),
  row(cluster.memberRemove, { id: 1n }, root("memberNotFound")),
  row(cluster.memberUpdate, { id: 1n, peerUrls: ["http://127.0.0.1:9"] }, root("memberNotFound")),
  row(cluster.memberPromote, { id: 1n }, root("memberNotFound")),
  row(maintenance.status, {}, users("ok")),
  row(maintenance.alarm, {}, users("ok"), "looked at"),
  row(maintenance.alarm, { action: 2, alarm: 1 }, root("ok"), "cleared"),
  row(maintenance.defragment, {}, root("ok")),
  row(maintenance.hash, {}, root("ok")),
  row(maintenance.hashKv, {}, root("ok")),
  row(maintenance.snapshot, {}, root("ok")),
  row(maintenance.moveLeader, { targetId: 1n }, root("badLeaderTransferee")),
  row(maintenance.downgrade, { action: 0, version: "x" }, root("wrongDowngradeVersionFormat")),
  row(retries.position, {}, anybody("ok")),
  row(space.usage, {}, root("ok")),
  row(load.quotas, {}, root("ok")),
  row(load.clients, {}, root("ok")),
  row(load.top, { durationMs: 1 }, root("ok")),
  row(backup.journal, {}, root("ok")),
  row(auth.authenticate, { name: "reader", password: "reader" }, anybody("ok")),
  row(auth.authStatus, {}, "ok invalidAuthToken ok ok ok ok"),
  row(auth.authEnable, {}, root("ok")),
  row(auth.userAdd, { name: "root", password: "x" }, root("userAlreadyExist")),
  row(auth.userGet, { name: "reader" }, readers("ok")),
  row(auth.userList, {}, root("ok")),
  row(auth.userDelete, { name: "missing" }, root("userNotFound")),
  row(auth.userChangePassword, { name: "missing", password: "x" }, root("userNotFound")),
  row(auth.userGrantRole, { user: "missing", role: "reading" }, root("userNotFound")),
  row(auth.userRevokeRole, { name: "missing", role: "reading" }, root("userNotFound")),
  row(auth.roleAdd, { name: "reading" }, root("roleAlreadyExist")),
  row(auth.roleGet, { role: "reading" }, readers("ok")),
  row(auth.roleList, {}, root("ok")),
  row(auth.roleDelete, { role: "missing" }, root("roleNotFound")),
  row(auth.roleGrantPermission, { name: "reading" }, root("permissionNotGiven")),
  row(auth.roleRevokePermission, { role: "missing" }, root("roleNotFound")),
  row(auth.authDisable, {}, root("ok")),
];

it("has a row for every RPC", () => {
  const covered = new Set(rows.map(({ method }) => method.path));
  const missing = allMethods.map(({ path }) => path).filter((path) => !covered.has(path));
  expect(missing.filter((path) => !path.startsWith("/grpc.health."))).toEqual([]);
});

describe(subject.name, () => {
  let server: Server;
  let channel: GrpcChannel;
  const tokens = new Map<Caller, string>([["forger", "AbcdefghijklmnoP.1"]]);

  beforeAll(async () => {
    server = await subject.start();
    const { hostname, port } = new URL(server.endpoint);
    channel = new GrpcChannel({ target: { host: hostname, port: Number(port) } });
    const client = new EtcdClient({ endpoints: [server.endpoint], timeoutMs: 20_000 });
    await client.lease.grant(600, { id: leaseId });
    await client.lease.grant(600, { id: foreignLeaseId });
    await client.kv.put("w/held", "", { lease: leaseId });
    await client.kv.put("x/held", "", { lease: foreignLeaseId });
    await client.kv.put("w/led/1", "");
    for (const user of callers.slice(2)) await client.auth.userAdd(user, user);
    for (const role of ["reading", "writing"]) await client.auth.roleAdd(role);
    await client.auth.roleGrantPermission("reading", { type: "READ", key: "r", rangeEnd: "s" });
    await client.auth.roleGrantPermission("writing", { type: "READWRITE", key: "w", rangeEnd: "x" });
    await client.auth.roleGrantPermission("writing", { type: "WRITE", key: "v", rangeEnd: "w" });
    await client.auth.userGrantRole("reader", "reading");
    await client.auth.userGrantRole("writer", "writing");
    await client.auth.userGrantRole("root", "root");
    await client.auth.enable();
    for (const user of callers.slice(2)) tokens.set(user, (await client.auth.authenticate(user, user)).token);
    client.close();
  });
  afterAll(async () => {
    channel?.close();
    await server?.close();
  });

  /** The reason of a refusal, or "ok" at the first message. */
  function outcomeOf({ method, request }: Row, caller: Caller): Promise<string> {
    const token = tokens.get(caller);
    const metadata = token === undefined ? [] : [["token", token] as const];
    return new Promise((resolve) => {
      const call = channel.open(
        method.path,
        { metadata, timeoutMs: 20_000 },
        {
          onMessage: (bytes) => {
            resolve(refusalIn(method, bytes) ?? "ok");
            if (method.serverStreaming) call.cancel();
          },
          onEnd: ({ code, message }) => resolve(reasonOfMessage(message) ?? `${code} ${message}`),
        },
      );
      const bytes = request(caller);
      call.send(bytes.length, (target, offset) => target.set(bytes, offset));
      if (!method.clientStreaming) call.halfClose();
    });
  }

  const ownServices = ["spacepb.Space", "backuppb.Backup", "loadpb.Load", "retrypb.Retries"];
  const known = rows.filter(({ method }) => subject === ourMember || !ownServices.includes(method.service));
  it.each(known)("$title", async (each) => {
    const outcomes: string[] = [];
    for (const caller of callers) outcomes.push(await outcomeOf(each, caller));
    // Go etcd ends an observer without saying why.
    const isSilent = each.method.path === election.observe.path && subject.name === "Go etcd";
    expect(outcomes.join(" ")).toBe(isSilent ? "0  0  0  0  ok ok" : each.answers);
  });
});

/** A watch is refused by a message. */
function refusalIn(method: AnyMethod, bytes: Uint8Array): string | undefined {
  if (method.path !== watch.watch.path) return undefined;
  const { canceled, cancelReason } = watch.watch.response.decode(bytes);
  return canceled
    ? (reasonOfMessage(cancelReason.replace(/^rpc error: code = \w+ desc = /, "")) ?? cancelReason)
    : undefined;
}
