/** Watchers that stop reading large values, on a member with little memory. */

import { randomBytes } from "node:crypto";
import { messageBytes, watch } from "@etcd-ts/api";
import { createWatchRequest } from "@etcd-ts/api/etcdserverpb";
import { EtcdClient } from "@etcd-ts/client";
import { GrpcChannel } from "@etcd-ts/grpc";
import { expect, onTestFinished, test } from "vitest";
import { Member } from "../../harness/member.js";
import { repository } from "../../harness/repository.js";

const limitBytes = 256 << 20;
const writes = 150;
const key = new TextEncoder().encode("key");

/** Resolves when the watch is created. The result reads on, and returns the revisions of all writes. */
async function stalledWatcher(member) {
  const channel = new GrpcChannel({ target: { host: member.host, port: member.port } });
  onTestFinished(() => channel.close());
  const revisions = [];
  let onResponse: () => void;
  const onMessage = (bytes) => {
    const { created, events } = watch.watch.response.decode(bytes, 0, bytes.length);
    revisions.push(...events.map(({ kv }) => kv.modRevision));
    if (created) call.pauseReceiving();
    if (created || revisions.length >= writes) onResponse();
  };
  const call = channel.open(watch.watch.path, {}, { onMessage, onEnd: () => onResponse() });
  const request = createWatchRequest({ requestUnion: { kind: "createRequest", value: { key } } });
  const bytes = messageBytes(watch.watch.request, request);
  const response = () =>
    new Promise((resolve) => {
      onResponse = () => resolve(revisions);
    });
  call.send(bytes.length, (target, offset) => target.set(bytes, offset));
  await response();
  return () => {
    const all = response();
    call.resumeReceiving();
    return all;
  };
}

test("60 watchers that stop during 150 writes of 200 kB keep a member within 256 MiB, and miss nothing", async () => {
  const command = [process.execPath, `${repository}/bin/etcd`];
  const member = await Member.start({ name: "m", command, flags: [`--memory-limit-bytes=${limitBytes}`] });
  onTestFinished(() => member.close());
  const client = new EtcdClient({ endpoints: [member.endpoint] });
  onTestFinished(() => client.close());
  let peakBytes = 0;
  const sampler = setInterval(() => {
    peakBytes = Math.max(peakBytes, member.anonymousBytes());
  }, 5);
  onTestFinished(() => clearInterval(sampler));

  const watchers = await Promise.all(Array.from({ length: 60 }, () => stalledWatcher(member)));
  for (let write = 0; write < writes; write++) await client.kv.put(key, randomBytes(200_000), { timeoutMs: 60_000 });
  const all = Array.from({ length: writes }, (_, write) => write + 2);
  for (const revisions of await Promise.all(watchers.map((readOn) => readOn()))) expect(revisions).toEqual(all);
  // A container's limit also covers the kernel's memory for sockets and page tables.
  expect(peakBytes).toBeLessThan(limitBytes - (20 << 20));
}, 600_000);
