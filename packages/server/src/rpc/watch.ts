/**
 * etcdserverpb.Watch: moves bytes between a call and its watch stream. Source: etcd
 * server/etcdserver/api/v3rpc/watch.go.
 */

import { latin1FromBytes, limits, watch } from "@etcd-ts/api";
import { type ServerCall, StatusCode, type StreamReceiver } from "@etcd-ts/grpc";
import { type AuthTable, type Mvcc, type WatchHub, WatchSession } from "@etcd-ts/store";
import { isSameHash, tokenOf } from "../auth/authentication.js";
import type { Clock, Random } from "../env.js";
import type { FlushQueue } from "../member/flush-queue.js";
import type { MemberHeaders } from "../member/member-headers.js";
import type { Requests } from "../member/requests.js";
import type { MemberMetrics } from "../metrics/member-metrics.js";
import type { WatchSendTimes } from "../metrics/watch-send-times.js";
import type { AuditLog } from "../observability/telemetry/audit-log.js";
import type { Quarantine } from "../quarantine/quarantine.js";
import type { Quotas } from "../quotas/quotas.js";
import { keptBytesMax } from "../scheduler/kept-bytes.js";
import { runSlices } from "../scheduler/slices.js";
import type { Context } from "./context.js";
import { decodeRequest, type Handlers } from "./method.js";
import { countStreamFailure, malformedStream } from "./stream-failures.js";

export interface WatchServiceOptions {
  readonly maxRequestBytes: number;
  /** With 0, the default interval applies. */
  readonly progressNotifyMs: number;
  readonly quotas?: Quotas | undefined;
  readonly audit?: Pick<AuditLog, "watchHandled"> | undefined;
  /** Called when a watcher is refused because its stream has too many. */
  readonly onStreamFull?: ((call: ServerCall) => void) | undefined;
}

/** Part of the interval by which streams differ, so that their notifications do not come all at once. */
const jitter = 0.1;

/**
 * etcd sends a watcher that keeps up one response per revision, and HTTP clients rely on it: many read lines of at most
 * 64 KiB (Go's bufio.Scanner, asyncio). Responses that merge several revisions stay below that as JSON.
 */
const gatewayResponseLimits = { eventsMax: 100, bytesMax: 30 * 1024 };

const cancellationsPerSlice = 500;

/** With this code a client signs in again and resumes its watches, if it knows the new password. */
const passwordChanged = { code: StatusCode.unavailable, message: "etcdserver: the user's password has changed" };

/** What the watch service needs of the member. */
export interface WatchedMember {
  readonly clock: Clock;
  readonly random: Random;
  readonly mvcc: Pick<Mvcc, "currentRevision">;
  readonly watchHub: WatchHub;
  readonly headers: Pick<MemberHeaders, "watch">;
  readonly flushQueue: Pick<FlushQueue, "add">;
  readonly watchSends: Pick<WatchSendTimes, "sent">;
  readonly metrics: Pick<MemberMetrics, "streamFailures">;
  readonly requests: Pick<Requests, "refusal">;
  readonly quarantine: Pick<Quarantine, "isActive" | "onChange">;
  readonly auth: Pick<AuthTable, "passwordHash" | "permissions" | "revision" | "refuseRange">;
}

export function watchServices(member: WatchedMember, options: WatchServiceOptions): Handlers {
  const intervalMs = options.progressNotifyMs > 0 ? options.progressNotifyMs : limits.watchProgressNotifyMs;
  const fragmentBytes = options.maxRequestBytes + limits.grpcOverheadBytes;
  const open = (context: Context): StreamReceiver => {
    const progressIntervalMs = intervalMs + member.random.integer(Math.ceil(intervalMs * jitter));
    return openWatch(member, context, { progressIntervalMs, fragmentBytes }, options);
  };
  return new Map([[watch.watch.path, { kind: "stream", open }]]);
}

/** Events wait in their stream, where watchers share their bytes, until the connection has room for a copy. */
function fitsConnection(call: ServerCall, eventBytes: number): boolean {
  return eventBytes === 0 || call.canSend?.(eventBytes) !== false;
}

interface StreamOptions {
  readonly progressIntervalMs: number;
  readonly fragmentBytes: number;
}

function openWatch(
  member: WatchedMember,
  context: Context,
  options: StreamOptions,
  service: WatchServiceOptions,
): StreamReceiver {
  const { quotas, audit } = service;
  const { call } = context;
  const hub = member.watchHub;
  const responseLimits = call.peer.isGateway ? gatewayResponseLimits : undefined;
  const stream = hub.openStream({ nowMs: member.clock.now(), responseLimits, ...options });
  const registered = quotas?.watchStreams.open(stream, context.clientName, call.peer.address);
  const recount = (): void => registered && quotas?.watchStreams.update(registered);
  const session = openSession(member, context, stream, service);
  const reconsider = permissionCheck(member, context, session);
  let blocked = false;
  let paused = false;
  const closeStream = slicedClose(member, stream, recount);
  const close = (): void => {
    stopListening();
    closeStream();
  };
  const pump = (): void => {
    if (member.quarantine.isActive && !call.ended) context.refuse("corrupt");
    if (!call.ended) reconsider();
    // A call that the server has ended is not cancelled.
    if (call.ended) return close();
    recount();
    while (!blocked && !call.ended && fitsConnection(call, stream.nextEventBytes)) {
      const response = stream.next(member.headers.watch);
      if (response === undefined) break;
      const { pieces } = response;
      member.watchSends.sent(response.eventCount);
      blocked = !(pieces === undefined
        ? call.send(response.sizeBytes, (target, offset) => response.write(target, offset))
        : call.sendPieces(pieces, response.owner));
    }
    if (paused && !stream.isReplyQueueFull) {
      paused = false;
      call.resumeReceiving();
    }
  };
  const stopListening = member.quarantine.onChange(pump);
  stream.onReady(() => member.flushQueue.add(pump));
  call.onDrain(() => {
    blocked = false;
    pump();
  });
  call.onCancel((status) => {
    close();
    countStreamFailure(member.metrics, "watch", status);
  });
  return {
    onMessage(bytes) {
      const request = decodeRequest(call, watch.watch.request, bytes);
      if (request === undefined) {
        countStreamFailure(member.metrics, "watch", malformedStream);
        return close();
      }
      const refusal = session.handle(request);
      recount();
      audit?.watchHandled(call, bytes, refusal);
      if (!stream.isReplyQueueFull) return;
      paused = true;
      call.pauseReceiving();
    },
    // A client that will ask no more still gets its events, until it goes away.
    onHalfClose() {},
  };
}

/** Returns a function that closes the stream, once. It may have a hundred thousand watchers; one with few is closed at once. */
function slicedClose(
  { clock, watchHub }: Pick<WatchedMember, "clock" | "watchHub">,
  stream: ReturnType<WatchHub["openStream"]>,
  done: () => void,
): () => void {
  let watchers: Iterator<Parameters<WatchHub["cancel"]>[0]> | undefined;
  const slice = (): true | undefined => {
    watchers ??= stream.watchers()[Symbol.iterator]();
    for (let count = 0; count < cancellationsPerSlice; count++) {
      const next = watchers.next();
      if (next.done === true) {
        watchHub.closeStream(stream);
        return true;
      }
      watchHub.cancel(next.value);
    }
    return undefined;
  };
  return () => {
    if (watchers === undefined) runSlices(clock, slice, done);
  };
}

function openSession(
  member: WatchedMember,
  context: Context,
  stream: ReturnType<WatchHub["openStream"]>,
  { onStreamFull, quotas }: WatchServiceOptions,
): WatchSession {
  const user = context.clientName;
  return new WatchSession(member.watchHub, stream, {
    admit: () => {
      const refusal = quotas?.admitWatcher(user);
      return refusal && `rpc error: code = ResourceExhausted desc = ${refusal.message}`;
    },
    authorize: (key, rangeEnd) => {
      const range = [latin1FromBytes(key), latin1FromBytes(rangeEnd)] as const;
      return member.requests.refusal(context, { refusal: (auth, caller) => auth.refuseRange(caller, ...range) });
    },
    currentRevision: () => member.mvcc.currentRevision(),
    longKeyBytesMax: keptBytesMax(member.clock),
    onFull: () => onStreamFull?.(context.call),
  });
}

/**
 * Returns a check that ends the watches whose user has lost the permission or was deleted, and the stream whose token was
 * given for an earlier password; etcd would go on. A token that has merely expired ends nothing.
 */
function permissionCheck({ auth }: WatchedMember, context: Context, session: WatchSession): () => void {
  let permissions = auth.permissions;
  let username = context.caller?.username ?? "";
  const passwordNow = (): ReturnType<typeof auth.passwordHash> =>
    username === "" || tokenOf(context.call) === undefined ? undefined : auth.passwordHash(username);
  let password = passwordNow();
  return () => {
    if (permissions === auth.permissions) return;
    permissions = auth.permissions;
    username = context.caller?.username ?? username;
    const caller = { username, authRevision: username === "" ? 0 : auth.revision };
    try {
      const current = passwordNow();
      password ??= current;
      if (current !== undefined && current !== password && !isSameHash(current, password))
        return context.call.end(passwordChanged);
      session.reconsider((key, rangeEnd) => auth.refuseRange(caller, key, rangeEnd));
    } catch (error) {
      // The check reads users and roles, which may be damaged.
      context.failed(error);
    }
  };
}
