/** Calls of Go's client. What is measured is the member, or a proxy in front of it. */

import { join } from "node:path";
import type { DataName } from "./data.js";
import {
  calling,
  changing,
  counting,
  forBoth,
  onLeasedKeys,
  onLeases,
  type Plan,
  perform,
  reading,
  repeating,
  writes,
  writing,
} from "./plans.js";
import { callers, type Row, type Targets } from "./row.js";
import type { Call, ProxyKind } from "./site.js";

type Entry = readonly [name: string, plan: Plan, targets?: Targets];

function snapshot(data: DataName): Plan {
  return (trial) => reading(data, "snapshot", { path: join(trial.site.directory, "received.db") })(trial);
}

const compaction: Plan = (trial) => {
  const { before = [] } = changing("values", "", 1000)(trial);
  return { role: "scratch", before: [...before, ...before], call: { op: "compact" } };
};

const revokeWithKeys: Plan = (trial) => ({
  ...onLeasedKeys("revoke", 2000, { count: 1 })(trial),
  after: [{ op: "count", prefix: trial.prefix, count: 0 }],
});

const leasedPuts: Plan = (trial) => ({
  ...writing("values", "put", 200, { lease: trial.lease })(trial),
  before: [{ op: "grant", lease: trial.lease, count: 1 }],
});

/** The same work on the member with authentication. */
function as(user: "root" | "app", plan: Plan): Plan {
  return (trial) => {
    const { before = [], call, after = [] } = plan(trial);
    const signed = (each: Call): Call => ({ ...each, user });
    return { role: "secured", before: before.map(signed), call: signed(call), after: after.map(signed) };
  };
}

const lists = { calls: 2 };

const memberEntries: readonly Entry[] = [
  ["get, Pods", calling("pods", "get", 300)],
  ["get, JSON values", calling("values", "get", 500)],
  ["transactions of 100 gets", calling("values", "getMany", 20, { batch: 100 })],
  ...forBoth((data, name): Entry => [`range, ${name}`, reading(data, "range", lists)]),
  ["pages of 500, Pods", reading("pods", "pages", { ...lists, batch: 500 })],
  ["pages of 500, JSON values", reading("values", "pages", { batch: 500 })],
  ...forBoth(
    (data, name): Entry => [`RangeStream, ${name}`, reading(data, "stream", lists), { noMoreThan: `range, ${name}` }],
  ),
  ["range in a writing transaction, Pods", reading("pods", "rangeInTxn", lists), { noMoreThan: "range, Pods" }],
  ["keys only, Pods", reading("pods", "keys", { calls: 20 })],
  ["keys only, JSON values", reading("values", "keys", lists)],
  ["count", reading("values", "count", { calls: 10 })],
  ["first 10 by value, Pods", reading("pods", "byValue", lists), { cpu: 1.5 }],
  ["first 10 by value, JSON values", reading("values", "byValue"), { cpu: 1.5 }],
  ["newest 10", reading("values", "newest")],
  ["last 10 keys", reading("values", "lastKeys")],
  ["10 keys changed since a revision", reading("values", "changedSince")],
  ["watch that catches up, Pods", reading("pods", "catchUp", lists), { cpu: 1.5 }],
  ["watch that catches up, JSON values", reading("values", "catchUp")],
  ...forBoth((data, name): Entry => [`HashKV, ${name}`, reading(data, "hash", lists)]),
  ...forBoth((data, name): Entry => [`snapshot, ${name}`, snapshot(data)]),
  ["status", calling("values", "status", 30)],
  ["member list", calling("values", "members", 300)],
  ["a connection for each get", calling("values", "connect", 30)],
  ["put, Pods", writing("pods", "put", 100)],
  ["put, JSON values", writing("values", "put", 400)],
  ["put from one caller", writing("values", "put", 40, { callers: 1 })],
  ["guarded update, Pods", changing("pods", "update", 100)],
  ["transactions of 100 puts", writing("values", "fill", 2000, { batch: 100 })],
  ["delete", changing("values", "delete", 300)],
  ["delete of a prefix with previous values", changing("values", "deletePrefix", 2000)],
  ["compaction", compaction],
  ["puts to 50 watchers", writing("values", "notify", 100, { watchers: 50 })],
  ["watched updates, Pods", changing("pods", "notify", 100)],
  ["create and cancel watchers", counting("createWatchers", 200, { data: "values", callers })],
  ["lease grant", (trial) => counting("grant", 100, { lease: trial.lease, callers })(trial)],
  ["lease keep-alive", onLeases("keepAlive", 20, 50)],
  ["lease revoke", onLeases("revoke", 100, 1)],
  ["lease list", onLeases("leases", 100, 1, { calls: 100 })],
  ["TimeToLive with keys", onLeasedKeys("timeToLive", 2000, { calls: 20 }), { cpu: 1 }],
  ["revoke of a lease with keys", revokeWithKeys],
  ["lock among 4", repeating("lock", 8, { callers: 4 })],
  ["election among 4", repeating("elect", 8, { callers: 4 })],
  ["sign-in", as("app", repeating("authenticate", 1, { callers: 2 }))],
  ["gets of a user", as("app", (trial) => changing("values", "get", 100, { calls: 400 * trial.scale })(trial))],
  ["puts of a user on one lease", as("app", leasedPuts)],
  ["permissions of a role", as("root", counting("permissions", 30))],
  ["add, grant and delete users", as("root", counting("users", 20, { callers }))],
];

/** These rewrite the files of the stored records, so they come after all rows that read those. */
const lastEntries = forBoth((data, name): Entry => [`defragment, ${name}`, defragment(data)]);

function defragment(data: DataName): Plan {
  return (trial) => ({ ...reading(data, "defragment")(trial), after: [reading(data, "range")(trial).call] });
}

const proxyEntries: readonly Entry[] = [
  ["get", calling("values", "get", 300)],
  ...forBoth((data, name): Entry => [`range, ${name}`, reading(data, "range")]),
  ["pages of 500, Pods", reading("pods", "pages", { batch: 500 })],
  ...forBoth((data, name): Entry => [`watch that catches up, ${name}`, reading(data, "catchUp")]),
  ["snapshot", snapshot("pods")],
  ["put", writing("values", "put", 300)],
  ["guarded update, Pods", changing("pods", "update", 100)],
  ["puts to 50 watchers", writing("values", "notify", 100, { watchers: 50 })],
  ["create and cancel watchers", counting("createWatchers", 100, { data: "values", callers })],
  ["lease keep-alive", onLeases("keepAlive", 50, 1)],
];

const gatewayEntries: readonly Entry[] = [
  ["get", calling("values", "get", 500)],
  ["range, Pods", reading("pods", "range", lists)],
  ["a connection for each get", calling("values", "connect", 30)],
];

function memberRow([name, plan, targets]: Entry): Row {
  const measure: Row["measure"] = (trial) =>
    perform(trial, plan, (member, work) =>
      trial.during(member.pid, () => trial.site.call(member, work.call), { writes: writes(work) }),
    );
  return { group: "grpc", name, targets, measure };
}

function proxyRow(kind: ProxyKind, [name, plan]: Entry): Row {
  const measure: Row["measure"] = (trial) =>
    perform(trial, plan, async (member, { call }) => {
      const proxy = await trial.site.proxy(kind, member);
      return trial.during(proxy.pid, () => trial.site.call(proxy, call));
    });
  return { group: "proxy", name: `${kind}, ${name}`, measure };
}

export const grpcRows: readonly Row[] = memberEntries.map(memberRow);
export const defragmentRows: readonly Row[] = lastEntries.map(memberRow);
export const proxyRows: readonly Row[] = [
  ...proxyEntries.map((entry) => proxyRow("grpc-proxy", entry)),
  ...gatewayEntries.map((entry) => proxyRow("gateway", entry)),
];
