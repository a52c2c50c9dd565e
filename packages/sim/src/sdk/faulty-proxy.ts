/**
 * A gRPC proxy between a client and each member. It resets some writes, whose request has arrived by then, or arrives seconds later,
 * or never. On some connections it also rewrites the headers of a retry.
 */

import type { Connection, Transport } from "@etcd-ts/client";
import type { MetadataEntries } from "@etcd-ts/grpc";
import type { Incarnation } from "../incarnation.js";
import type { SimRandom } from "../random.js";

const reset = { code: 14, message: "the stream was reset", unprocessed: false } as const;
/** The SDK believes this of an attempt without an id, so only the others get it falsely. */
const goAway = { code: 14, message: "the connection is draining", unprocessed: true, wasSent: true } as const;
const writePath = /\/(Put|DeleteRange|Txn|LeaseGrant|LeaseRevoke)$/;

export function behindFaultyProxy(transport: Transport, process: Incarnation, random: SimRandom): Transport {
  const wrappers = new WeakMap<Connection, Connection>();
  const wrap = (connection: Connection): Connection => {
    const wrapper =
      wrappers.get(connection) ??
      resetting(random.chance(0.2) ? rewriting(connection, random) : connection, process, random);
    wrappers.set(connection, wrapper);
    return wrapper;
  };
  return {
    get endpoints() {
      return transport.endpoints;
    },
    setEndpoints: (endpoints) => transport.setEndpoints(endpoints),
    connect: (timeoutMs, signal) => {
      const found = transport.connect(timeoutMs, signal);
      return found instanceof Promise ? found.then(wrap) : wrap(found);
    },
    connectTo: (endpoint) => wrap(transport.connectTo(endpoint)),
    close: () => transport.close(),
  };
}

/** Replaces the key, or removes the key or the position. It does so in writes only, or in all calls. */
function rewriting(connection: Connection, random: SimRandom): Connection {
  const removed = random.pick(["idempotency-key", "idempotency-key", "retry-position"]);
  const setsKey = removed === "idempotency-key" && random.chance(0.7);
  const isForAllCalls = random.chance(0.5);
  return {
    open(path, options, receiver) {
      if (!isForAllCalls && !writePath.test(path)) return connection.open(path, options, receiver);
      // Such a proxy may also drop the headers that it does not know, so that only the call for a position reveals it.
      const isKept = (name: string): boolean => name !== removed && !(isForAllCalls && name === "retry-check");
      const added: MetadataEntries = setsKey ? [[removed, `${random.fraction()} ${random.fraction()}`]] : [];
      const metadata = [...(options.metadata ?? []).filter(([name]) => isKept(name)), ...added];
      return connection.open(path, { ...options, metadata }, receiver);
    },
  };
}

function resetting(connection: Connection, process: Incarnation, random: SimRandom): Connection {
  const nothing = (): void => {};
  return {
    open(path, options, receiver) {
      if (!writePath.test(path) || !random.chance(0.15)) return connection.open(path, options, receiver);
      const { metadata = [] } = options;
      const status = metadata.some(([name]) => name === "idempotency-key") && random.chance(0.3) ? goAway : reset;
      const requestDelayMs = random.pick([0, 0, 0, random.exponential(100), random.exponential(4000), 1e9]);
      process.setTimer(random.exponential(random.pick([2, 50, 2000])), () => receiver.onEnd(status));
      return {
        ...{ ended: false, unsentBytes: 0, send: () => false },
        ...{ halfClose: nothing, cancel: nothing, pauseReceiving: nothing, resumeReceiving: nothing },
        sendLast: (sizeBytes, write) => {
          process.setTimer(requestDelayMs, () => {
            connection.open(path, { metadata }, { onMessage: nothing, onEnd: nothing }).sendLast(sizeBytes, write);
          });
        },
      };
    },
  };
}
