/**
 * The member's client of itself, for the services that are made of others' calls: locks and elections. It calls the
 * handlers without the checks in front of them, which the caller's own call has passed, and with the caller's token.
 *
 * Source: etcd server/etcdserver/api/v3client.
 */

import { errorSpecs, isEtcdError, watch } from "@etcd-ts/api";
import { type Connection, EtcdClient, type LeaseHolder, singleConnection } from "@etcd-ts/client";
import type { ByteBudget } from "@etcd-ts/grpc";
import { connectInProcess, type MetadataEntries, type ServiceTable, type Status, StatusCode } from "@etcd-ts/grpc";
import { isRelayed } from "../auth/authentication.js";
import type { Clock } from "../env.js";
import { relayedMetadata } from "../relayed-call.js";
import { keptBytesBudget } from "../scheduler/kept-bytes.js";
import { keptRequests } from "../scheduler/limits.js";
import { Scheduler, schedulerOf, type WorkQueue } from "../scheduler/scheduler.js";
import type { Context } from "./context.js";
import { flowHeader } from "./flow.js";

/** `queue` paces the calls that are served with it, and `kept` counts their bytes until they end. */
export type OwnClient = EtcdClient & { readonly queue: WorkQueue; readonly kept: ByteBudget };

/** Nothing is repeated here: failures are the caller's to judge. */
export function ownClient(services: ServiceTable, clock: Clock): OwnClient {
  const client = new EtcdClient({
    transport: singleConnection(endingWatches(connectInProcess(services, clock))),
    clock: {
      now: () => clock.now(),
      setTimer: (delayMs, callback) => clock.setTimer(delayMs, callback),
      random: () => 0.5,
    },
    timeoutMs: 0,
    attemptsMax: 1,
  });
  return Object.assign(client, {
    queue: (schedulerOf(clock) ?? new Scheduler(clock)).queues.locks,
    kept: keptBytesBudget(clock),
  });
}

/** The SDK resumes a watch after DATA_LOSS, at another member. This client has no other, and its callers must move on. */
function endingWatches(connection: Connection): Connection {
  return {
    open(path, options, receiver) {
      if (path !== watch.watch.path) return connection.open(path, options, receiver);
      return connection.open(path, options, {
        onMessage: (message, mayKeep) => receiver.onMessage(message, mayKeep),
        onDrain: () => receiver.onDrain?.(),
        onEnd: (status) =>
          receiver.onEnd(status.code === StatusCode.dataLoss ? { ...status, code: StatusCode.unknown } : status),
      });
    },
  };
}

/** A name is also held as a prefix, as the end of its range and as a key. */
const copiesOfRequest = 4;
/** A caller that names no lease gets one with this TTL, in seconds. Nobody renews it. */
const sessionTtl = 60;
/** Names under which a token arrives over gRPC and HTTP. Source: etcd api/v3rpc/rpctypes/metadatafields.go. */
const tokenNames: ReadonlySet<string> = new Set(["token", "authorization"]);

/** Carries the common name of the caller's certificate to `Admission.admitOwn`, which alone believes it. */
export const commonNameHeader = "caller-common-name";

/**
 * Says to `Admission.admitOwn`, which alone believes it, that the member itself calls: it takes back what a caller has left
 * who may not do that any more.
 */
export const memberHeader = "caller-is-member";
const leavingMetadata: MetadataEntries = [[memberHeader, ""]];
/** As in etcd, callers of these services can block a queue with any key under its name. */
const asService = { leavingMetadata, waitsForAllKeys: true };

/** What a caller's work goes on with: given up when the call ends, under the caller's name. */
export interface CallerContext {
  readonly signal: AbortSignal;
  readonly metadata: MetadataEntries;
}

/**
 * Nobody hears it. Without a reason each of thousands that leave at once would have an exception of its own. Made at the
 * first need: its stack keeps the code that it names, which would be all of the program's start.
 */
let callIsOver: Error | undefined;

/**
 * Does a call's work and ends the call with its error, if any. Errors of the client's table arrive as Unknown, their
 * texts unchanged, as from etcd, whose in-process client gives them no code. Beginning and giving up wait for the scheduler,
 * because thousands of waiters may come or go at once. `work` keeps `keptBytes` of the request meanwhile.
 */
export function serve(
  { queue, kept }: OwnClient,
  requester: Context,
  keptBytes: number,
  work: (context: CallerContext) => Promise<void>,
): void {
  const { call, flow } = requester;
  const countedBytes = keptBytes > keptRequests.smallBytesMax ? keptBytes * copiesOfRequest : 0;
  if (queue.rejects(flow) || !kept.take(countedBytes)) return requester.refuse("requestTooManyRequests");
  const begin = async (): Promise<void> => {
    if (call.ended) return;
    const controller = new AbortController();
    call.onCancel(() => {
      callIsOver ??= new Error("the caller has gone");
      queue.run(() => controller.abort(callIsOver), 0, flow);
    });
    const { commonName } = call.peer;
    const metadata = call.metadata.filter(([name]) => tokenNames.has(name));
    if (commonName !== undefined) metadata.push([commonNameHeader, commonName]);
    if (commonName !== undefined && isRelayed(call)) metadata.push(relayedMetadata);
    metadata.push([flowHeader, flow]);
    await work({ signal: controller.signal, metadata });
  };
  const fail = (error: unknown): void => call.end(statusOfError(error));
  const run = (): void =>
    void begin()
      .catch(fail)
      .finally(() => kept.release(countedBytes));
  queue.run(run, keptBytes, flow);
}

function statusOfError(error: unknown): Status {
  const message = error instanceof Error ? error.message : String(error);
  if (!isEtcdError(error)) return { code: 2, message };
  const known = error.reason !== undefined && errorSpecs[error.reason].clientIdentifier !== undefined;
  return { code: known ? 2 : (error.code as Status["code"]), message };
}

/** The caller's lease, or one of its own. */
export async function leaseHolder(client: EtcdClient, leaseId: bigint, context: CallerContext): Promise<LeaseHolder> {
  if (leaseId !== 0n) return { client, leaseId, ...asService };
  const { id } = await client.lease.grant(sessionTtl, context);
  return { client, leaseId: id, ...asService };
}
