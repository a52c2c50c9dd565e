/**
 * `/raft/snapshot`: raft's message, then the database of a member that is further. Raft hears of it once the database
 * is complete on this member's disk. What is refused is logged with its reason and leaves nothing behind.
 *
 * Source: etcd server/etcdserver/api/rafthttp/http.go snapshotHandler.
 */

import { type Message, MessageType } from "@etcd-ts/raft";
import type { Clock, Logger, ServedRequest, Sha256, Timer } from "../env.js";
import type { Member } from "../member/member.js";
import { beginSnapshot } from "../metrics/measured.js";
import type { PeerMetrics } from "../metrics/member-metrics.js";
import { leafStreamType, rowStreamType } from "../storage/snapshot/row-stream.js";
import { counted, reportIfLimit } from "./body.js";
import { checkedBody, checkMessageDigest, hasMessageDigest } from "./body-digest.js";
import { standingIn } from "./data-standing.js";
import { FrameReader } from "./frame-reader.js";
import { hexId } from "./identity.js";
import { misdirected } from "./message-gate.js";
import { signsPreference, unlessSilent } from "./silence.js";
import { takeMessageFrame } from "./stream-codec.js";

/** Source: rafthttp snapshotLimitByte. */
const messageBytesMax = 64 * 1024 * 1024;

/** What the receiver needs of this member. */
export type ReceivingMember = Pick<Member, "clusterId" | "digest" | "memberId" | "membership" | "receiveSnapshot">;

export interface ReceivingPorts {
  readonly clock: Clock;
  readonly logger: Logger;
  /** How long the sender may be silent. */
  readonly silenceMsMax: number;
  metricsOf(id: bigint): PeerMetrics;
}

/**
 * Serves `GET /raft/snapshot` as etcd does, and adds which bodies a POST may have. False for any other request.
 *
 * Source: W3C Linked Data Platform 1.0 §7.1 Accept-Post.
 */
export function announceRowStreams(request: ServedRequest): boolean {
  if (request.method !== "GET" || request.target !== "/raft/snapshot") return false;
  const accepted = { allow: "POST", "accept-post": `application/octet-stream, ${rowStreamType}, ${leafStreamType}` };
  request.respond(405, { ...accepted, "content-type": "text/plain; charset=utf-8" }, "Method Not Allowed\n");
  return true;
}

export function receiveSnapshot(member: ReceivingMember, ports: ReceivingPorts, request: ServedRequest): void {
  const { clock, logger, silenceMsMax } = ports;
  const headers = { "x-etcd-cluster-id": hexId(member.clusterId), "content-type": "text/plain; charset=utf-8" };
  // The rest of the body is not read then.
  const refuse = (status: number, text: string): void =>
    request.respond(status, { ...headers, connection: "close" }, `${text}\n`);
  const refuseMessage = (status: number, text: string): void => {
    logger.log("warn", "refused a snapshot message", { "remote-peer": request.remoteAddress, status, error: text });
    refuse(status, text);
  };
  const pieces = hasMessageDigest(request) ? request.body() : checkedBody(member.digest, request);
  const body = unlessSilent(clock, silenceMsMax, pieces);
  const receive = async (): Promise<void> => {
    let read: { readonly message: Message; readonly rest: Uint8Array };
    try {
      const sum = member.digest.startSha256();
      read = await readMessage(body, sum);
      checkMessageDigest(request, sum.finish());
    } catch (error) {
      reportIfLimit(request, error);
      return refuseMessage(400, `failed to decode raft message (${textOf(error)})`);
    }
    const { message, rest } = read;
    if (message.type !== MessageType.snap) return refuseMessage(400, "wrong raft message type");
    const fault = misdirected(message, { local: member, isRemoved: (id) => member.membership.isRemoved(id) });
    if (fault !== undefined) {
      logger.log("warn", "refused a snapshot message", { "remote-peer-id": hexId(message.from), error: fault });
      const json = { ...headers, connection: "close", "content-type": "application/json" };
      return request.respond(403, json, JSON.stringify({ message: fault }));
    }
    const index = message.snapshot?.metadata.index ?? 0;
    const fields = { "remote-peer-id": hexId(message.from), "incoming-snapshot-index": index };
    logger.log("info", "receiving database snapshot", fields);
    const metrics = ports.metricsOf(message.from);
    const ended = beginSnapshot(metrics.snapshotReceived, clock);
    const database = counted(concatenated(rest, body), (size) => {
      metrics.receivedBytes += size;
    });
    try {
      await member.receiveSnapshot(message, database, standingIn(request.headers));
    } catch (error) {
      reportIfLimit(request, error);
      metrics.receivedFailures++;
      ended("failure");
      logger.log("warn", "failed to save incoming database snapshot", { ...fields, error: textOf(error) });
      return refuse(500, `failed to save KV snapshot (${textOf(error)})`);
    }
    ended("success");
    logger.log("info", "received and saved database snapshot", fields);
    request.respond(204, { "x-etcd-cluster-id": hexId(member.clusterId) }, "");
  };
  const stopSigns =
    request.headers["prefer"] === signsPreference ? showLife(clock, silenceMsMax / 3, request) : () => {};
  receive()
    .catch((error: unknown) => refuseMessage(500, `failed to process raft message (${textOf(error)})`))
    .finally(stopSigns);
}

/** Building the database may take long after the last byte has come. Returns what ends the signs. */
function showLife(clock: Clock, intervalMs: number, request: ServedRequest): () => void {
  let timer: Timer;
  const next = (): void => {
    timer = clock.setTimer(intervalMs, next);
    request.showLife?.();
  };
  next();
  return () => timer.cancel();
}

/** Returns the message in front, and what of the rest came with it. `sum` gets the message's bytes. */
async function readMessage(
  body: AsyncIterator<Uint8Array>,
  sum: Sha256,
): Promise<{ readonly message: Message; readonly rest: Uint8Array }> {
  const reader = new FrameReader();
  for (;;) {
    const next = await body.next();
    if (next.done === true) throw new Error("unexpected EOF");
    reader.push(next.value);
    const message = takeMessageFrame(reader, messageBytesMax);
    sum.update(next.value.subarray(0, next.value.length - (message === undefined ? 0 : reader.available)));
    if (message !== undefined) return { message, rest: reader.take(reader.available) ?? new Uint8Array(0) };
  }
}

async function* concatenated(first: Uint8Array, body: AsyncIterator<Uint8Array>): AsyncGenerator<Uint8Array> {
  if (first.length > 0) yield first;
  for (let next = await body.next(); next.done !== true; next = await body.next()) yield next.value;
}

function textOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
