import { messageBytes, watch } from "@etcd-ts/api";
import { WatchHub } from "@etcd-ts/store";
import { expect, test } from "vitest";
import { MemberMetrics } from "../metrics/member-metrics.js";
import { DatabaseDamagedError } from "../storage/checksums/damage.js";
import { statusOf } from "./status.js";
import { contextOf, FakeCall } from "./testing/fake-call.js";
import { type WatchedMember, watchServices } from "./watch.js";

/** Opens a stream with `count` watchers. */
function openWatchers(count: number) {
  const deferred: (() => void)[] = [];
  const flushes: (() => void)[] = [];
  const mvcc = { currentRevision: () => 1 };
  const watchHub = new WatchHub(mvcc as never);
  const member = {
    ...{ mvcc, watchHub, metrics: new MemberMetrics({ extensive: false }) },
    clock: { now: () => 0, defer: (work) => deferred.push(work) },
    random: { integer: () => 0 },
    flushQueue: { add: (work) => flushes.push(work) },
    requests: { refusal: () => undefined },
    quarantine: { onChange: () => () => {} },
    auth: {},
  } as unknown as WatchedMember;
  const handler = watchServices(member, { maxRequestBytes: 1000, progressNotifyMs: 0 }).get(watch.watch.path);
  const call = new FakeCall();
  const receiver = handler?.kind === "stream" ? handler.open(contextOf(call)) : undefined;
  const create = messageBytes(watch.watch.request, { requestUnion: { kind: "createRequest", value: {} } });
  for (let i = 0; i < count; i++) receiver?.onMessage(create);
  expect(watchHub.watcherCount).toBe(count);
  return { member, watchHub, call, deferred, flushes };
}

test.each([
  [100, [0]],
  [1200, [700, 200, 0]],
])("a stream of %d watchers is closed a few hundred at a time", (count, expected) => {
  const { watchHub, call, deferred } = openWatchers(count);
  call.cancel();
  const left = [watchHub.watcherCount];
  for (const work of deferred) {
    work();
    left.push(watchHub.watcherCount);
  }
  expect([left, watchHub.streamCount]).toEqual([expected, 0]);
});

test("a damaged role that a new permission check reads ends the watch, and not the member", () => {
  const { member, watchHub, call, flushes } = openWatchers(1);
  const refuseRange = () => {
    throw new DatabaseDamagedError("data.mdb", 'a row of table "authRoles" does not match its checksum');
  };
  Object.assign(member.auth, { permissions: 2, refuseRange });
  for (const flush of flushes) flush();
  expect([call.status, call.responses, watchHub.streamCount]).toEqual([statusOf("corrupt"), [], 0]);
});
