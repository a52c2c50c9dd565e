/**
 * The high-level API, which covers what most programs need:
 *
 *     await using etcd = connect("127.0.0.1:2379");
 *     const users = etcd.keyspace("users/", json<User>());
 *     await users.put("ada", { name: "Ada" });
 *
 * Every wait takes a `signal` and a `timeoutMs`. `client` is the same connection for direct use of etcd's API.
 */

import { EtcdError, isEtcdError } from "@etcd-ts/api";
import type { KeyValue } from "@etcd-ts/api/mvccpb";
import type { CallOptions } from "../caller.js";
import { EtcdClient, type EtcdClientOptions } from "../client.js";
import { isOfNestedName, queuePrefix } from "../concurrency/queue.js";
import type { WriteOptions } from "../fence.js";
import { foreign, refuseLateFence } from "../foreign-options.js";
import { toText } from "../keys.js";
import type { Loop } from "../leavable.js";
import { type Compare, compareList, type Op, opList, type Txn } from "../ops.js";
import { callRules, check, checkOptions, is, type Rule, type Rules } from "../options.js";
import type { ConnectionStatus, StatusListener } from "../status.js";
import { type LoopCall, loopCall } from "../whole-call.js";
import { type Announcement, type AnnounceOptions, announce } from "./announcement.js";
import { type Codec, text } from "./codec.js";
import { Counter, type CounterOptions } from "./counter.js";
import { expiringTxn } from "./expiry.js";
import { followPrefix, type ReadPair } from "./follow.js";
import {
  type Held,
  type HeldLeadership,
  type HoldOptions,
  holdLeadership,
  holdLock,
  type LeadOptions,
  type LockOptions,
  lead,
  tryHoldLock,
} from "./held.js";
import { JobQueue } from "./jobs/job-queue.js";
import { Keyspace, type KeyspaceOptions } from "./keyspace.js";
import { holdLease, type Lease } from "./lease.js";
import { besideTxnRules } from "./method-rules.js";

const defaultEndpoint = "localhost:2379";
const connectForm = "use connect(endpoints, options)";
const endpointsRule: Rule = { ...is.array, expected: `the endpoints (${connectForm})` };
const misplacedEndpoints: Rules = foreign("endpoints endpoint hosts host servers url", connectForm);
const commitRules: Rules = {
  ...foreign("check checks when condition conditions guard", 'use "if"', ["if"]),
  if: compareList,
  then: opList,
  else: opList,
  compare: 'use "if"',
  success: 'use "then"',
  failure: 'use "else"',
};

/** Conditions, and what is done when all hold, or not. */
interface Commit {
  readonly if?: readonly Compare[];
  readonly then?: readonly Op[];
  readonly else?: readonly Op[];
}

interface Committed {
  readonly succeeded: boolean;
  readonly revision: number;
}

/**
 * A connection to a cluster, which is made at the first call. Endpoints are `host:port` or http, https, unix or unixs
 * URLs, in an array or separated by commas; default `localhost:2379`. Throws TypeError for an invalid endpoint.
 */
export function connect(endpoints?: string | readonly string[], options?: Omit<EtcdClientOptions, "endpoints">): Etcd;
export function connect(
  given?: string | readonly string[],
  options: Omit<EtcdClientOptions, "endpoints"> = {},
  third?: unknown,
): Etcd {
  const endpoints = given === undefined ? defaultEndpoint : given;
  const list = check(
    "the first argument of connect",
    typeof endpoints === "string" ? splitEndpoints(endpoints) : endpoints,
    endpointsRule,
  );
  check("the options of connect", options, is.object);
  if (given === undefined) checkOptions("connect", { ...options }, misplacedEndpoints);
  if (Array.isArray(options)) throw new TypeError(`connect takes no array as its second argument; ${connectForm}`);
  if (is.object.accepts(third)) throw new TypeError(`connect takes no third argument; ${connectForm}`);
  return new Etcd(new EtcdClient({ ...options, endpoints: list, waitForReady: options.waitForReady ?? false }));
}

/** A socket's path may contain commas, so it ends only where another URL begins. */
function splitEndpoints(text: string): string[] {
  // A password may contain commas too, and the error can hide it only if it is in one piece.
  if (text.includes("@") && !/(^|,)\s*unixs?:/i.test(text)) return [text];
  const parts = text.split(/^unixs?:/i.test(text) ? /,\s*(?=(?:unixs?|https?):)/i : ",");
  return parts.length === 1 ? parts : parts.map((part) => part.trim()).filter((part) => part !== "");
}

/** A connection to a cluster; made by `connect`. */
export class Etcd implements AsyncDisposable {
  readonly client: EtcdClient;

  constructor(client: EtcdClient) {
    this.client = client;
    client.explainDenials();
  }

  /** The keys that start with `prefix`, named without it. Values are text unless a codec says otherwise. */
  keyspace(prefix: string): Keyspace<string>;
  keyspace<T, Input>(
    prefix: string,
    codec: Codec<T, Input> & { readonly transforms: true },
    options?: KeyspaceOptions,
  ): Keyspace<T, Input>;
  keyspace<T>(prefix: string, codec: Codec<T>, options?: KeyspaceOptions): Keyspace<T>;
  keyspace(
    prefix: string,
    codec: Codec<unknown> = text as Codec<unknown>,
    options: KeyspaceOptions = {},
  ): Keyspace<unknown> {
    return new Keyspace(this.client, prefix, codec, options);
  }

  /** A count in one key, which any number of clients can raise at once. With a `ttl` it counts within a window. */
  counter(key: string, options?: CounterOptions): Counter;
  counter(key: string, options: CounterOptions = {}, third?: unknown): Counter {
    refuseLateFence("counter", third);
    return new Counter(this.client, key, options);
  }

  /** A queue of jobs, which are text unless a codec says otherwise. It owns the keys under `NAME/.queue/`. */
  queue(name: string): JobQueue<string>;
  queue<T, Input = T>(name: string, codec: Codec<T, Input>): JobQueue<T, Input>;
  queue(name: string, codec: Codec<unknown> = text as Codec<unknown>, third?: unknown): JobQueue<unknown> {
    if (is.object.accepts(third)) throw new TypeError("queue takes no options; give them to enqueue or work");
    return new JobQueue(this.client, name, codec);
  }

  /**
   * Waits for a lock, through outages too; it is granted in the order of the requests. The keys under `NAME/` are its queue, so
   * store no data there. `etcdctl lock NAME` is the same lock.
   */
  lock(name: string, options: LockOptions = {}): Promise<Held> {
    return holdLock(this.client, name, options);
  }

  /** Takes a lock if it is free, and resolves with undefined otherwise. */
  tryLock(name: string, options: LockOptions = {}): Promise<Held | undefined> {
    return tryHoldLock(this.client, name, options);
  }

  /**
   * Waits to be elected. Others see `value`, such as the leader's name or address. `etcdctl elect NAME` is the same
   * election.
   */
  campaign(name: string, value: string, options: HoldOptions = {}): Promise<HeldLeadership> {
    return holdLeadership(this.client, name, value, options);
  }

  /**
   * Campaigns until `signal` is aborted or the connection is closed, and calls `work` at the start of each term. The term lasts
   * until it is lost or released, also when `work` returns earlier; `term.signal` is aborted at its end, and the next campaign
   * waits for `work` to settle. Rejects with the signal's reason, or with an error of `work` that neither an outage nor the end
   * of the term explains.
   */
  lead(
    name: string,
    value: string,
    work: (term: HeldLeadership) => unknown,
    options: LeadOptions = {},
  ): Promise<never> {
    return lead(this.client, name, value, work, options);
  }

  /** The leader's value now, and each time it changes; undefined while there is no leader. */
  leader(name: string, wait: CallOptions = {}): Loop<string | undefined> {
    const election = check("the name", name, is.name);
    const checked = checkOptions("leader", wait, callRules);
    return loopCall(this.client.clock, checked, (call) => leaders(this.client, election, call));
  }

  /** Keeps a key in place until it is released; puts it again when it was deleted or its lease was lost. */
  announce(key: string, value: string, options?: AnnounceOptions): Promise<Announcement>;
  announce<T>(
    key: string,
    value: T,
    options: AnnounceOptions<T> & { readonly codec: Codec<unknown, T> },
  ): Promise<Announcement<T>>;
  announce<T>(key: string, value: T, options: AnnounceOptions<T> = {}): Promise<Announcement<T>> {
    return announce(this.client, key, value, options);
  }

  /** Grants a lease for keys to share, waiting through outages, and renews it until it is released or lost. */
  lease(options: HoldOptions = {}): Promise<Lease> {
    return holdLease(this.client, options);
  }

  /** Does `then` if all conditions hold, otherwise `else`, at one revision; resolves with whether they held. With a lost lock as its options, it does neither, and rejects. */
  commit(txn: Commit, wait?: WriteOptions): Promise<boolean>;
  async commit(txn: Commit, wait: WriteOptions = {}, third?: unknown): Promise<boolean> {
    refuseLateFence("commit", third);
    return (await this.commitWithRevision(txn, wait)).succeeded;
  }

  /** Works like `commit`. `revision` is that of its writes, or the current one if it changed nothing. */
  commitWithRevision(txn: Commit, wait?: WriteOptions): Promise<Committed>;
  async commitWithRevision(txn: Commit, wait: WriteOptions = {}, third?: unknown): Promise<Committed> {
    refuseLateFence("commit", third);
    const { if: compare, then: success, else: failure } = checkOptions("a transaction", txn, commitRules);
    const request = { compare, success, failure };
    const misplaced = besideTxnRules(request);
    if (typeof txn === "object") checkOptions("a transaction", txn, misplaced);
    if (typeof wait === "object") checkOptions("commit", wait, misplaced);
    const call = withCallOptionsOf(txn, checkOptions("commit", wait, callRules));
    const { response } = await expiringTxn(this.client, request, call).catch((error: unknown) => {
      throw withOpsLimit(error, request, call);
    });
    return { succeeded: response.succeeded, revision: response.header.revision };
  }

  get status(): ConnectionStatus {
    return this.client.status;
  }

  /** Calls the listener each time `status` changes. */
  on(event: "status", listener: StatusListener): this {
    this.client.on(event, listener);
    return this;
  }

  /** Removes a listener that `on` has added. */
  off(event: "status", listener: StatusListener): this {
    this.client.off(event, listener);
    return this;
  }

  /** Ends all calls, loops and views. */
  close(): void {
    this.client.close();
  }

  /** Calls `close`. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
  }
}

/** A deadline, signal, fence or metadata inside the transaction applies too, unless the options have their own. */
function withCallOptionsOf(txn: Commit & WriteOptions, call: WriteOptions): WriteOptions {
  const inTxn = { signal: txn.signal, timeoutMs: txn.timeoutMs, metadata: txn.metadata };
  const defaults = checkOptions("a transaction", inTxn, callRules);
  const { signal = defaults.signal, timeoutMs = defaults.timeoutMs, metadata = defaults.metadata } = call;
  return { ...call, signal, timeoutMs, metadata, fence: call.fence || txn.fence };
}

/** The server's text must stay etcd's, which names neither the limit nor its value. */
function withOpsLimit(error: unknown, txn: Txn, { fence }: WriteOptions): unknown {
  const { compare = [], success = [], failure = [] } = txn;
  if (!isEtcdError(error) || error.reason !== "tooManyOps") return error;
  const { code, reason, outcome } = error;
  const counts = `"if" has ${compare.length}, "then" ${success.length} and "else" ${failure.length}`;
  const nested = nestedOpsOf(txn);
  const deductions = [
    ...(nested > 0 ? [`, less ${nested} for an enqueue or a nested transaction`] : []),
    ...(fence ? [", less 1 for the lock"] : []),
  ];
  const limit = `the server's --max-txn-ops, 128 by default${deductions.join("")}`;
  const message = `${error.message}: ${counts}; the limit for each is ${limit}`;
  return Object.assign(new EtcdError({ code, message, outcome }, error), { reason });
}

/** The longest list of a nested transaction counts against the limit of those around it. Source: etcd v3rpc/key.go checkTxnRequest. */
function nestedOpsOf({ success = [], failure = [] }: Txn): number {
  return [...success, ...failure].reduce((max, { request }) => {
    if (request?.kind !== "requestTxn") return max;
    const { compare = [], success = [], failure = [] } = request.value;
    return Math.max(max, Math.max(compare.length, success.length, failure.length) + nestedOpsOf(request.value));
  }, 0);
}

/** The candidate with the oldest key leads. Source: etcd client/v3/concurrency/election.go. */
async function* leaders(
  client: EtcdClient,
  name: string,
  call: LoopCall,
): AsyncGenerator<string | undefined, void, undefined> {
  let last: string | undefined;
  let isFirst = true;
  const prefix = queuePrefix(name);
  const read: ReadPair<KeyValue> = (value) => (isOfNestedName(prefix, value) ? undefined : { value });
  for await (const { values: candidates } of followPrefix(client, { prefix: `${name}/`, read }, call)) {
    const [oldest] = [...candidates.values()].sort((a, b) => a.createRevision - b.createRevision);
    const value = oldest === undefined ? undefined : toText(oldest.value);
    if (value === last && !isFirst) continue;
    isFirst = false;
    last = value;
    yield value;
  }
}
