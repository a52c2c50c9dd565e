import { errorSpecs, kv, watch } from "@etcd-ts/api";
import type { RangeResponseInit } from "@etcd-ts/api/etcdserverpb";
import { Event_EventType, type EventInit } from "@etcd-ts/api/mvccpb";
import { describe, expect, it } from "vitest";
import { HistoryChangedError } from "./history-check.js";
import { toBytes } from "./keys.js";
import { settle } from "./testing/fake-clock.js";
import { ScriptedServer } from "./testing/scripted-server.js";

const put = { key: toBytes("k"), value: toBytes("old"), modRevision: 10, version: 1 };
const header = (revision: number, clusterId = 7n) => ({ revision, clusterId });
const compacted = { status: { code: 11, message: errorSpecs.compacted.message } } as const;
const unavailable = { status: { code: 14, message: "gone" } } as const;

const deletion = (modRevision: number) => ({ type: Event_EventType.DELETE, kv: { key: put.key, modRevision } });

type Read = RangeResponseInit | typeof compacted | typeof unavailable;
const resumeAfter = (...reads: Read[]) => resumeAfterEvents([{ kv: put }], reads);

/** A watch that has seen the events and revision 20, and whose stream then breaks. */
async function resumeAfterEvents(events: EventInit[], reads: Read[]) {
  const server = new ScriptedServer();
  const streams = server.stream(watch.watch);
  server.unary(kv.range, ...reads);
  const watcher = server.client.watch("k");
  await settle();
  streams[0]!.send({ header: header(9), watchId: 1n, created: true });
  streams[0]!.send({ header: header(20), watchId: 1n, events });
  await watcher.next();
  streams[0]!.end(unavailable.status);
  await server.clock.advance(500);
  return { watcher, stream: streams.at(-1)! };
}

describe("a watch whose stream broke", () => {
  it.each([
    ["its ID is 8", [{ header: header(30, 8n), kvs: [put] }]],
    ["went back from 20 to 15", [{ header: header(15), kvs: [put] }]],
    ["went back from 20 to 15", [unavailable, compacted, { header: header(15) }]],
    ["another write", [{ header: header(30), kvs: [{ ...put, value: toBytes("new") }] }]],
    ["another write", [{ header: header(30) }]],
  ])("ends when the history has changed: %s", async (evidence, reads) => {
    const { watcher } = await resumeAfter(...reads);
    const error = await watcher.next().catch((thrown) => thrown);
    expect(error).toBeInstanceOf(HistoryChangedError);
    expect(error.message).toContain(evidence);
  });

  const [present, absent] = [{ header: header(30), kvs: [put] }, { header: header(30) }];

  it.each([
    ["revision 12 is another write", [deletion(12)], [present]],
    ["revision 12 is another write", [{ kv: put }, deletion(12)], [present, present]],
    ["revision 12 is another write", [{ kv: put }, deletion(12)], [compacted, present]],
    ["revision 10 is another write", [{ kv: put }, deletion(12)], [absent, absent]],
  ])("ends when the history has changed and its last event was a deletion: %s", async (evidence, events, reads) => {
    const { watcher, stream } = await resumeAfterEvents(events, reads);
    stream.send({ header: header(30), watchId: 2n, created: true });
    stream.send({ header: header(31), watchId: 2n, events: [deletion(31)] });
    await expect(watcher.next()).rejects.toThrow(evidence);
  });

  it.each([
    ["the key is gone", [{ kv: put }, deletion(12)], [present, absent]],
    ["it is compacted", [deletion(12)], [compacted, absent]],
    ["the same transaction put the key before", [{ kv: put }, deletion(10)], [absent]],
    ["the same transaction put the key again, which a filter hid", [deletion(10)], [present]],
  ])("resumes after a deletion when %s", async (_case, events, reads) => {
    const { watcher, stream } = await resumeAfterEvents(events, reads);
    stream.send({ header: header(30), watchId: 2n, created: true });
    stream.send({ header: header(31), watchId: 2n, events: [deletion(31)] });
    expect((await watcher.next()).value.header.revision).toBe(31);
  });

  it("resumes at a member that is merely behind", async () => {
    const { watcher, stream } = await resumeAfter({ header: header(20), kvs: [put] });
    stream.send({ header: header(5), watchId: 2n, created: true });
    stream.send({ header: header(21), watchId: 2n, events: [{ kv: { ...put, modRevision: 21 } }] });
    expect((await watcher.next()).value.header.revision).toBe(21);
  });
});
