/**
 * What one client of `grpc-proxy` does never changes what another receives. Random clients make the same requests through the
 * proxy and directly, and must get the same. Other clients of the proxy meanwhile replay history, watch the future, stall,
 * ask for progress and leave.
 */

import { deepStrictEqual, ok } from "node:assert";
import type { WatchCreateRequestInit, WatchResponse } from "@etcd-ts/api/etcdserverpb";
import type { KeyValue } from "@etcd-ts/api/mvccpb";
import { EtcdClient, op, toBytes, toText } from "@etcd-ts/client";
import { commands, type Kind } from "../cluster/cluster.js";
import { Member } from "../member.js";
import { freePort } from "../ports.js";
import { ProgramBeside } from "../programs/program-beside.js";
import { seededDraw } from "../random.js";
import { RawWatch } from "./raw-watch.js";

export interface ProxiedMember {
  readonly member: Member;
  /** The proxy's endpoint. */
  readonly proxy: string;
  /** Of the member. */
  readonly client: EtcdClient;
  close(): Promise<void>;
}

export async function startProxiedMember(kind: Kind): Promise<ProxiedMember> {
  const member = await Member.start({ name: "behind", command: commands[kind] });
  const proxy = `127.0.0.1:${await freePort()}`;
  const flags = [`--listen-addr=${proxy}`, `--endpoints=${member.endpoint}`];
  const program = await ProgramBeside.start(["grpc-proxy", "start", ...flags], "started gRPC proxy");
  const client = new EtcdClient({ endpoints: [member.endpoint], timeoutMs: 60_000 });
  const close = async (): Promise<void> => {
    client.close();
    await program.close();
    await member.close();
  };
  return { member, proxy, client, close };
}

/** A client that is up to date keeps its watch while another replays the same range and history is compacted. */
export async function compactDuringReplay({ proxy, client }: ProxiedMember): Promise<void> {
  const range = { key: toBytes("r/"), rangeEnd: toBytes("r0") };
  const [current, replaying] = [new RawWatch(proxy), new RawWatch(proxy)];
  try {
    const first = (await client.kv.put("r/0", "")).header.revision;
    await Promise.all(Array.from({ length: 100 }, () => client.kv.put("r/0", new Uint8Array(300_000))));
    current.create(range);
    await current.when(() => current.responses.length > 0);
    replaying.create({ ...range, startRevision: first });
    await replaying.when(() => replaying.responses.length > 1);
    await client.kv.compact(first + 95);
    const { revision } = (await client.kv.put("r/1", "after")).header;
    await current.when(() => current.responses.length > 1);
    deepStrictEqual(transcriptOf(current), { replies: ["0 created"], watches: { 0: [`0 r/1@${revision}:5 `] } });
  } finally {
    current.close();
    replaying.close();
  }
}

/** Throws at the first difference. Returns how many events were compared. */
export async function compareRandomWatchers(
  { member, proxy, client }: ProxiedMember,
  { seed, rounds }: { readonly seed: number; readonly rounds: number },
): Promise<number> {
  const draw = seededDraw(seed);
  const { below, pick } = drawing(draw);
  const pairs = Array.from({ length: 4 }, () => [new RawWatch(member.endpoint), new RawWatch(proxy)] as const);
  const others = Array.from({ length: 3 }, () => new RawWatch(proxy));
  let revision = (await client.kv.put("filler", "")).header.revision;
  let { compactRevision } = await client.maintenance.hashKv();

  const request = (): WatchCreateRequestInit => randomRequest(draw, revision);
  const write = async (): Promise<void> => {
    const keys = ["a/1", "a/2", "a/3", "b"].filter(() => draw() < 0.5);
    const value = (): Uint8Array => new Uint8Array(pick([0, 10, 10, 300_000]));
    const success = keys.map((key) => (draw() < 0.25 ? op.delete(key) : op.put(key, value())));
    revision = (await client.kv.txn({ success })).header.revision;
  };
  const create = async (pair: readonly RawWatch[], requests: readonly WatchCreateRequestInit[]): Promise<void> => {
    for (const stream of pair) await createWatches(stream, requests, compactRevision);
  };
  const disturb = (): void => {
    const index = below(others.length);
    const other = others[index] as RawWatch;
    pick([
      () => other.create(request()),
      () => other.create({ ...request(), startRevision: Math.max(1, revision - 30) }),
      () => other.create({ ...request(), startRevision: revision + 1_000_000 }),
      () => other.requestProgress(),
      () => other.cancel(BigInt(below(4))),
      () => other.call.pauseReceiving(),
      () => other.call.resumeReceiving(),
      () => others.splice(index, 1, new RawWatch(proxy))[0]?.close(),
    ])();
  };

  try {
    // This watch is never cancelled, so that progress can be requested.
    for (const pair of pairs) await create(pair, [{ key: toBytes("quiet"), watchId: 1000n }]);
    for (let round = 0; round < rounds; round++) {
      for (let step = 0; step < 16; step++) {
        disturb();
        if (draw() < 0.7) await write();
        else await create(pick(pairs), [request(), { ...request(), watchId: pick([0n, 0n, 3n, 1000n]) }]);
      }
      // Until every watch has started.
      for (let i = 0; i < 3; i++) revision = (await client.kv.put("filler", "")).header.revision;
      for (const [index, [direct, proxied]] of pairs.entries()) {
        await Promise.all([direct, proxied].map((stream) => stream.reach(revision)));
        deepStrictEqual(transcriptOf(proxied), transcriptOf(direct), `seed ${seed}, round ${round}, client ${index}`);
        ok(proxied.progress.length <= proxied.progressRequests, "progress is reported only on request");
      }
      for (let i = 0; i < 4; i++) disturb();
      if (draw() < 0.5) {
        compactRevision = revision - below(3);
        await client.kv.compact(compactRevision);
      }
      const [pair, watchId] = [pick(pairs), BigInt(below(round + 2))];
      for (const stream of pair) stream.cancel(watchId);
      // The refusal of this duplicate shows that the cancellation was handled, which the next writes could overtake.
      await create(pair, [{ key: toBytes("quiet"), watchId: 1000n }]);
    }
    return pairs.reduce((sum, [{ responses }]) => sum + responses.flatMap(({ events }) => events).length, 0);
  } finally {
    for (const stream of [...pairs.flat(), ...others]) stream.close();
  }
}

/**
 * Sends the requests together, and cancels the watches that start before the compaction, as clients do. Until then Go etcd
 * keeps such a watch's id and reports no progress, whereas the proxy frees the id as soon as it learns of the compaction.
 */
async function createWatches(
  stream: RawWatch,
  requests: readonly WatchCreateRequestInit[],
  compactRevision: number,
): Promise<void> {
  const isCompacted = requests.map(({ startRevision = 0 }) => startRevision > 0 && startRevision < compactRevision);
  const start = stream.responses.length;
  const responses = (): WatchResponse[] => stream.responses.slice(start);
  const replies = (): WatchResponse[] => responses().filter(({ created }) => created);
  for (const [index, request] of requests.entries()) {
    // A chosen id could be the one that a compacted watch has just got.
    stream.create(isCompacted.slice(0, index).includes(true) ? { ...request, watchId: 0n } : request);
  }
  await stream.when(() => replies().length === requests.length);
  for (const { watchId } of replies().filter(({ canceled }, index) => !canceled && isCompacted[index])) {
    await stream.when(() => responses().some((each) => each.watchId === watchId && each.compactRevision !== 0));
    stream.cancel(watchId);
  }
}

/** What does not depend on timing: the replies to creates in order, and all else by watch. */
function transcriptOf({ responses }: RawWatch): { replies: string[]; watches: Record<string, string[]> } {
  const replies: string[] = [];
  const watches: Record<string, string[]> = {};
  const pair = (kv: KeyValue | undefined): string =>
    kv ? `${toText(kv.key)}@${kv.modRevision}:${kv.value.length}` : "";
  let progress = new Map<bigint, number>();
  for (const { watchId, header, created, canceled, cancelReason, compactRevision, events } of responses) {
    if (created) {
      replies.push(`${watchId} ${canceled ? cancelReason : "created"}`);
      progress.set(watchId, 0);
    } else if (watchId === -1n) {
      progress = new Map([...progress.keys()].map((id) => [id, header?.revision ?? 0]));
    } else {
      const lines = watches[String(watchId)] ?? [];
      watches[String(watchId)] = lines;
      for (const { type, kv, prevKv } of events) {
        ok((kv?.modRevision ?? 0) > (progress.get(watchId) ?? 0), "progress does not overtake events");
        lines.push(`${type} ${pair(kv)} ${pair(prevKv)}`);
      }
      if (compactRevision !== 0) lines.push(`compacted ${compactRevision}`);
      else if (!canceled && events.length === 0) lines.push("notified");
      // Only Go etcd confirms the cancellation of a compacted watch.
      else if (canceled && lines.at(-1)?.startsWith("compacted") !== true) lines.push("canceled");
    }
  }
  return { replies, watches };
}

/** Few enough ranges and options that most watches can be shared. */
function randomRequest(draw: () => number, revision: number): WatchCreateRequestInit {
  const { below, pick } = drawing(draw);
  const [key, end] = pick([
    ["a/", "a0"],
    ["a/", "a0"],
    ["a/", "a0"],
    ["a/1", ""],
    ["quiet", ""],
    ["b", "a"],
  ] as const);
  const startRevision = pick([0, 0, revision + 1 + below(3), Math.max(1, revision - below(8)), 1 + below(revision)]);
  const options = pick<WatchCreateRequestInit>([{}, {}, { progressNotify: true }, { prevKv: true }, { filters: [0] }]);
  return { key: toBytes(key), rangeEnd: toBytes(end), startRevision, fragment: draw() < 0.3, ...options };
}

function drawing(draw: () => number): { below(count: number): number; pick<T>(items: readonly T[]): T } {
  const below = (count: number): number => Math.floor(draw() * count);
  const pick = <T>(items: readonly T[]): T => items[below(items.length)] as T;
  return { below, pick };
}
