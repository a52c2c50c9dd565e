/**
 * Measures who loads the member. It records calls only while somebody asks or the member has a backlog, so that
 * requests pay nothing for it otherwise. Under a backlog, a call may take longer than a whole measurement.
 */

import { type AnyMethod, bytesFromLatin1, encodeUtf8, keyPrefix, kv, latin1FromBytes, load, watch } from "@etcd-ts/api";
import type { TxnRequest } from "@etcd-ts/api/etcdserverpb";
import type { SlowRequest, TopResponse } from "@etcd-ts/api/loadpb";
import type { ServerCall, StatusCode } from "@etcd-ts/grpc";
import { decodeTxnStart } from "@etcd-ts/store";
import { type Authentication, clientName } from "../../auth/authentication.js";
import type { Clock } from "../../env.js";
import type { CallListener, CallRecord } from "../telemetry/call-listeners.js";
import { addTraffic, type Counts, HeavyHitters, noTraffic } from "./heavy-hitters.js";

export interface LoadMeterPorts {
  readonly clock: Clock;
  readonly authentication: Pick<Authentication, "callerOf">;
  readonly requests: { readonly hasBacklog: boolean };
}

interface Source {
  readonly user: string;
  readonly address: string;
  /** The first key of the request, as a latin1 string. */
  readonly key: string | undefined;
}

const keyBytesMax = 256;
/** The methods that wait for the member. A lock waits for its holder, which is no load. */
const queuedPaths: ReadonlySet<string> = new Set([kv.range, kv.put, kv.deleteRange, kv.txn].map(({ path }) => path));

export class Measurement {
  readonly #depth: number;
  readonly #limit: number;
  readonly #total = noTraffic();
  readonly #prefixes = new HeavyHitters();
  readonly #users = new HeavyHitters();
  readonly #addresses = new HeavyHitters();
  readonly #slowest: SlowRequest[] = [];

  constructor({ depth, limit }: { readonly depth: number; readonly limit: number }) {
    this.#depth = depth;
    this.#limit = limit;
  }

  add({ user, address, key }: Source, counts: Counts): void {
    addTraffic(this.#total, counts);
    this.#users.add(latin1FromBytes(encodeUtf8(user)), counts);
    this.#addresses.add(latin1FromBytes(encodeUtf8(hostOf(address))), counts);
    if (key !== undefined) this.#prefixes.add(keyPrefix(key, this.#depth), counts);
  }

  addLatency(method: string, { user, address, key = "" }: Source, microseconds: number): void {
    const slowest = this.#slowest;
    if (microseconds <= (slowest[this.#limit - 1]?.microseconds ?? -1)) return;
    slowest.push({ method, key: bytesFromLatin1(key), user, address, microseconds });
    slowest.sort((a, b) => b.microseconds - a.microseconds).splice(this.#limit);
  }

  result(): Pick<TopResponse, "addresses" | "prefixes" | "slowest" | "total" | "users"> {
    return {
      total: { name: new Uint8Array(), ...this.#total },
      prefixes: this.#prefixes.top(this.#limit),
      users: this.#users.top(this.#limit),
      addresses: this.#addresses.top(this.#limit),
      slowest: this.#slowest,
    };
  }
}

/** What a meter shares with its calls. */
interface Underway {
  readonly measurements: Set<Measurement>;
  /** The recorded unary calls of the KV service. */
  readonly calls: Set<MeteredCall>;
}

export class LoadMeter implements CallListener {
  readonly #underway: Underway = { measurements: new Set(), calls: new Set() };
  readonly #ports: LoadMeterPorts;

  constructor(ports: LoadMeterPorts) {
    this.#ports = ports;
  }

  get measurementCount(): number {
    return this.#underway.measurements.size;
  }

  /** Calls that are waiting count as if they arrived now. */
  start(measurement: Measurement): void {
    this.#underway.measurements.add(measurement);
    for (const call of this.#underway.calls) call.addRequestTo(measurement);
  }

  /** Calls that are still waiting count with their latency so far. */
  end(measurement: Measurement): void {
    this.#underway.measurements.delete(measurement);
    for (const call of this.#underway.calls) call.addLatencyTo(measurement);
  }

  hears({ path }: AnyMethod): boolean {
    return path !== load.top.path;
  }

  /** A stream may live to see a measurement that begins later. */
  begin(call: ServerCall, method: AnyMethod): CallRecord | undefined {
    if (this.measurementCount === 0 && !method.serverStreaming && !this.#ports.requests.hasBacklog) return undefined;
    return new MeteredCall(this.#ports, this.#underway, call, method);
  }
}

class MeteredCall implements CallRecord {
  readonly #ports: LoadMeterPorts;
  readonly #measurements: ReadonlySet<Measurement>;
  readonly #openCalls: Set<MeteredCall>;
  readonly #call: ServerCall;
  readonly #method: AnyMethod;
  #key: string | undefined;
  #requestBytes = 0;

  constructor(ports: LoadMeterPorts, { measurements, calls }: Underway, call: ServerCall, method: AnyMethod) {
    this.#ports = ports;
    this.#measurements = measurements;
    this.#openCalls = calls;
    this.#call = call;
    this.#method = method;
  }

  /** A watch stream's events count towards the key of its first watcher. */
  received(message: Uint8Array): void {
    this.#key ??= firstKey(this.#method.path, message);
    this.#requestBytes = message.length;
    if (queuedPaths.has(this.#method.path)) this.#openCalls.add(this);
    this.#add(1, message.length, 0, 0);
  }

  sent(sizeBytes: number): void {
    this.#add(0, 0, sizeBytes, 0);
  }

  ended(code: StatusCode): void {
    this.#openCalls.delete(this);
    if (this.#measurements.size === 0 || this.#method.serverStreaming) return;
    if (code !== 0) this.#add(0, 0, 0, 1);
    for (const measurement of this.#measurements) this.addLatencyTo(measurement);
  }

  addRequestTo(measurement: Measurement): void {
    measurement.add(this.#source, { requests: 1, receivedBytes: this.#requestBytes, sentBytes: 0, errors: 0 });
  }

  addLatencyTo(measurement: Measurement): void {
    const microseconds = Math.round((this.#ports.clock.now() - this.#call.arrivedMs) * 1000);
    measurement.addLatency(this.#method.path, this.#source, microseconds);
  }

  #add(requests: number, receivedBytes: number, sentBytes: number, errors: number): void {
    if (this.#measurements.size === 0) return;
    const source = this.#source;
    for (const measurement of this.#measurements)
      measurement.add(source, { requests, receivedBytes, sentBytes, errors });
  }

  get #source(): Source {
    const call = this.#call;
    const user = clientName(this.#ports.authentication.callerOf(call), call);
    return { user, address: call.peer.address, key: this.#key };
  }
}

/** Each connection has a port of its own, so a client that reconnects would be spread over many rows. */
function hostOf(address: string): string {
  return address.replace(/^\[?(.*?)\]?:\d+$/, "$1");
}

function firstKey(path: string, message: Uint8Array): string | undefined {
  try {
    const key = firstKeyBytes(path, message);
    return key === undefined ? undefined : latin1FromBytes(key.subarray(0, keyBytesMax));
  } catch {
    // The handler refuses a malformed request.
    return undefined;
  }
}

function firstKeyBytes(path: string, message: Uint8Array): Uint8Array | undefined {
  for (const method of [kv.put, kv.range, kv.rangeStream, kv.deleteRange]) {
    if (method.path === path) return method.request.decode(message).key;
  }
  if (path === kv.txn.path) return keyOfTxn(decodeTxnStart(message).request);
  const request = path === watch.watch.path ? watch.watch.request.decode(message).requestUnion : undefined;
  return request?.kind === "createRequest" ? request.value.key : undefined;
}

function keyOfTxn({ compare, success, failure }: TxnRequest): Uint8Array | undefined {
  const request = (success[0] ?? failure[0])?.request;
  if (request === undefined) return compare[0]?.key;
  return request.kind === "requestTxn" ? keyOfTxn(request.value) : request.value.key;
}
