/**
 * A client of an etcd cluster.
 *
 *     const client = new EtcdClient({ endpoints: ["127.0.0.1:2379"] });
 *     await client.kv.put("greeting", "hello");
 *     …
 *     client.close();
 *
 * Nothing is connected before the first call. `close` ends calls, watches and keepalives. A client that is not closed keeps
 * the process alive only while a call or the next item of a loop is waited for, or a lease is being renewed.
 */

import { isEtcdError, kv } from "@etcd-ts/api";
import { AuthClient } from "./auth.js";
import { Caller, type CallOptions, type Credentials } from "./caller.js";
import { ClusterClient } from "./cluster.js";
import { type Identity, identityOf } from "./denial.js";
import { foreign } from "./foreign-options.js";
import { type Bytes, toBytes } from "./keys.js";
import { KvClient } from "./kv.js";
import { LeaseClient } from "./lease.js";
import { credentialsRule, loginOptions } from "./login.js";
import { MaintenanceClient } from "./maintenance.js";
import { Namespace } from "./namespace.js";
import { check, checkOptions, is, oneOf, type Rule, type Rules } from "./options.js";
import { QuotaClient } from "./quota.js";
import { attemptsMax } from "./retry.js";
import { SocketTransport, type TlsOptions } from "./socket-transport.js";
import { type ConnectionStatus, StatusEvents, type StatusListener } from "./status.js";
import { type CancelSignal, type ClientClock, nodeClock, type Transport } from "./transport.js";
import { WatchClient, type WatchOptions } from "./watch.js";
import type { Watcher } from "./watcher.js";

/** Where a cluster is, and how it is called. Times are milliseconds, sizes bytes. */
export interface EtcdClientOptions {
  /** `host:port`, or an http, https, unix or unixs URL. Calls go to those that are ready, round-robin. */
  readonly endpoints: readonly string[];
  /** If it is set, the client uses TLS even for endpoints without `https`. */
  readonly tls?: TlsOptions | undefined;
  /** A function is called for each login, so that it can return a password that has changed. */
  readonly credentials?: Credentials | (() => Credentials | Promise<Credentials>) | undefined;
  /** All keys begin with it on the server, and are named without it here, those of locks and elections too; "" = none. */
  readonly namespace?: Bytes | undefined;
  /**
   * Limits a call with all its retries, unless the call has its own timeout. The default is 10 000, and 0 means no
   * limit.
   */
  readonly timeoutMs?: number | undefined;
  /** Limits one attempt to connect. The default is 5 000. With `waitForReady` an attempt has at least 20 000. */
  readonly dialTimeoutMs?: number | undefined;
  /**
   * If true, calls wait until their timeout for a server that has never been reached, e.g. because it is starting
   * alongside this program. If false, the default of `connect`, they reject as soon as no endpoint can be reached. By
   * default, an `EtcdClient` first waits a few seconds for a server that is not listening yet. Servers that were
   * reached once are always waited for.
   */
  readonly waitForReady?: boolean | undefined;
  /**
   * Whether a write whose outcome is unknown is sent again until its deadline, where the cluster guarantees to apply it only once.
   * Default true.
   */
  readonly retryWrites?: boolean | undefined;
  /** A PING goes out after this many milliseconds of silence while calls are open; 0 means never. Default 10 000. */
  readonly keepaliveTimeMs?: number | undefined;
  /**
   * The connection is closed if the server does not acknowledge the PING within this many milliseconds. Default 5 000.
   */
  readonly keepaliveTimeoutMs?: number | undefined;
  /** Largest message to and from a server. Default 2 MiB and 2³¹−1. */
  readonly sendMessageBytesMax?: number | undefined;
  readonly receiveMessageBytesMax?: number | undefined;
}

/** A client over another transport, e.g. `singleConnection(connectInProcess(…))`. */
export interface TransportClientOptions {
  readonly transport: Transport;
  readonly clock?: ClientClock | undefined;
  /** As for endpoints. */
  readonly credentials?: EtcdClientOptions["credentials"];
  /** All keys begin with it on the server, and are named without it here, those of locks and elections too; "" = none. */
  readonly namespace?: Bytes | undefined;
  readonly timeoutMs?: number | undefined;
  /** The most attempts for one call; 1 disables retries. Default 100. */
  readonly attemptsMax?: number | undefined;
  /** As for endpoints, but false by default. Each `Connection` must then lead to one server process for all its life. */
  readonly retryWrites?: boolean | undefined;
}

const defaultTimeoutMs = 10_000;
const defaultDialTimeoutMs = 5_000;
/** Source: grpc/grpc doc/connection-backoff.md MIN_CONNECT_TIMEOUT. */
const patientDialTimeoutMs = 20_000;
const defaultStartWaitMs = 5_000;
/** Servers treat more frequent PINGs as an attack. Source: etcd server/embed/config.go GRPCKeepAliveMinTime. */
const defaultKeepaliveTimeMs = 10_000;
const defaultKeepaliveTimeoutMs = 5_000;
/** Source: etcd client/v3/options.go defaultMaxCallSendMsgSize. */
const defaultSendMessageBytesMax = 2 * 1024 * 1024;

/** Node also takes several PEM texts in an array. */
const pemRule: Rule = { expected: is.bytes.expected, accepts: (value) => [value].flat().every(is.bytes.accepts) };

const tlsRules: Readonly<Record<keyof TlsOptions, Rule>> = {
  ca: pemRule,
  cert: pemRule,
  key: pemRule,
  caFile: is.string,
  certFile: is.string,
  keyFile: is.string,
  serverName: is.string,
  requireSubjectAltName: is.boolean,
  insecureSkipVerify: is.boolean,
};

const clientRules: Readonly<Record<keyof EtcdClientOptions | keyof TransportClientOptions, Rule>> = {
  endpoints: is.array,
  tls: is.object,
  credentials: credentialsRule,
  namespace: is.bytes,
  timeoutMs: is.number,
  dialTimeoutMs: is.number,
  waitForReady: is.boolean,
  retryWrites: is.boolean,
  keepaliveTimeMs: is.number,
  keepaliveTimeoutMs: is.number,
  sendMessageBytesMax: is.number,
  receiveMessageBytesMax: is.number,
  transport: is.object,
  clock: is.object,
  attemptsMax: is.number,
};

/** Options of clients such as ioredis, npm etcd3 and NATS. */
const otherClientRules: Rules = {
  ...foreign("keyPrefix prefix", 'use "namespace"', ["namespace"]),
  ...foreign(
    "auth username password pass token",
    'use "credentials: { username, password }" or "credentials: { token }"',
    ["credentials"],
  ),
  ...foreign("ssl secure ca cert caFile certFile rootCertificate", 'use "tls: { ca, cert, key }"', ["tls"]),
  ...foreign("commandTimeout requestTimeout defaultCallOptions", 'use "timeoutMs"', ["timeoutMs"]),
  ...foreign("connectTimeout connectionTimeout", 'use "dialTimeoutMs"', ["dialTimeoutMs"]),
  ...foreign("waitOnFirstConnect", 'use "waitForReady: true"'),
};

/** A client of a cluster, with all services of etcd. `connect` offers a simpler API for most of them. */
export class EtcdClient {
  readonly kv: KvClient;
  readonly lease: LeaseClient;
  readonly cluster: ClusterClient;
  readonly maintenance: MaintenanceClient;
  readonly auth: AuthClient;
  readonly quota: QuotaClient;
  /**
   * Ends the views, announcements, workers, campaigns and waits for locks that begin while it is set. A test server sets one for each test.
   *
   * @internal
   */
  scope: AbortSignal | undefined;
  readonly #caller: Caller;
  readonly #identity: Identity;
  readonly #watches: WatchClient;
  readonly #status: StatusEvents = new StatusEvents();

  /** Throws TypeError for an invalid endpoint, and for a misspelt option. */
  constructor(given: EtcdClientOptions | TransportClientOptions) {
    const options = checkOptions("a client", given, { ...otherClientRules, ...clientRules });
    const clock = ("clock" in options ? options.clock : undefined) ?? nodeClock;
    const { credentials, timeoutMs = defaultTimeoutMs } = options;
    const dialTimeoutMs = ("dialTimeoutMs" in options ? options.dialTimeoutMs : undefined) ?? defaultDialTimeoutMs;
    const prefix = toBytes(options.namespace ?? "");
    const servers =
      "transport" in options ? options.transport : socketTransport(options, clock, dialTimeoutMs, this.#status);
    if ("transport" in options) this.#status.set("connected");
    this.#caller = new Caller({
      transport: prefix.length === 0 ? servers : new Namespace(prefix).within(servers),
      clock,
      timeoutMs: timeoutMs === 0 ? undefined : timeoutMs,
      attemptsMax: ("attemptsMax" in options ? options.attemptsMax : undefined) ?? attemptsMax,
      retryWrites: options.retryWrites ?? !("transport" in options),
      ...loginOptions(credentials),
    });
    this.#identity = identityOf(options, prefix);
    this.kv = new KvClient(this.#caller);
    this.lease = new LeaseClient(this.#caller, dialTimeoutMs);
    this.cluster = new ClusterClient(this.#caller);
    this.maintenance = new MaintenanceClient(this.#caller);
    this.auth = new AuthClient(this.#caller);
    this.quota = new QuotaClient(this.#caller, this.kv, prefix.length > 0);
    this.#watches = new WatchClient(this.#caller);
  }

  /** Watches a key, or with a range option many; see `WatchClient.watch`. */
  watch(key: Bytes, options: WatchOptions = {}): Watcher {
    return this.#watches.watch(key, options);
  }

  /** See `WatchClient.requestProgress`. */
  requestProgress(): void {
    this.#watches.requestProgress();
  }

  /**
   * @internal The next call logs in again. Go etcd holds a request until it has applied the Raft index in its simple token, so after
   * a wipe it does not refuse an old token in time. Source: etcd server/auth/simple_token.go isValidSimpleToken.
   */
  forgetToken(): void {
    this.#caller.forgetToken();
  }

  /** @internal From now on, `permission denied` names the user and the keys. Programs that pass etcd's texts on do without. */
  explainDenials(): void {
    this.#caller.identity = this.#identity;
  }

  /** @internal The default timeout of a call; undefined if there is no limit. */
  get timeoutMs(): number | undefined {
    return this.#caller.timeoutMs;
  }

  /** @internal The number of unary calls that have succeeded. */
  get responseCount(): number {
    return this.#caller.responseCount;
  }

  get endpoints(): readonly string[] {
    return this.#caller.transport.endpoints;
  }

  /** Talks to these endpoints from now on. */
  setEndpoints(endpoints: readonly string[]): void {
    this.#caller.transport.setEndpoints(endpoints);
  }

  /**
   * Takes the endpoints from the cluster: the client URLs of its started voters. A client stays on a replica that it was
   * given. It keeps the endpoints of learners, and changes nothing while a replica serves it.
   */
  async syncEndpoints(options: { readonly signal?: AbortSignal } = {}): Promise<void> {
    const { header, members } = await this.cluster.memberList(options);
    const learners = members.filter(({ isLearner }) => isLearner);
    // Only a replica responds as a learner, and its endpoint may be an address that it does not advertise.
    if (learners.some(({ id }) => id === header.memberId)) return;
    const addressOf = (url: string): string => url.replace(/^https?:\/\//, "");
    const addresses = learners.flatMap(({ clientUrls }) => clientUrls.map(addressOf));
    const kept = this.endpoints.filter((endpoint) => addresses.includes(addressOf(endpoint)));
    const endpoints = members
      .filter(({ name, isLearner }) => name !== "" && !isLearner)
      .flatMap(({ clientUrls }) => clientUrls);
    if (endpoints.length > 0) this.setEndpoints([...endpoints, ...kept]);
  }

  /** @internal False if the first endpoint is a learner that is no replica. It needs no quorum, and keeps its connection. */
  async servesClients(options: CallOptions = {}): Promise<boolean> {
    try {
      // A transaction without operations is serializable.
      await this.#caller.unary(kv.txn, {}, { repeatable: true, endpoint: this.endpoints[0] }, options);
      return true;
    } catch (error) {
      if (isEtcdError(error) && error.reason === "notSupportedForLearner") return false;
      throw error;
    }
  }

  /** A client over a transport of the caller's own is `connected` until it is closed. */
  get status(): ConnectionStatus {
    return this.#status.status;
  }

  /** Calls the listener each time `status` changes. */
  on(event: "status", listener: StatusListener): this {
    check("the event", event, oneOf("status"));
    check("the listener", listener, is.function);
    this.#status.listeners.add(listener);
    return this;
  }

  /** Removes a listener that `on` has added. */
  off(_event: "status", listener: StatusListener): this {
    this.#status.listeners.delete(listener);
    return this;
  }

  /** Aborted when the client is closed. */
  get closing(): AbortSignal {
    return this.#caller.closing;
  }

  get clock(): ClientClock {
    return this.#caller.clock;
  }

  /** Pauses, keeping the process alive. Resolves early when the signal is aborted or the client is closed. */
  async sleep(delayMs: number, signal?: CancelSignal): Promise<void> {
    this.#caller.setBusy(true);
    await this.#caller.sleep(delayMs, signal);
    this.#caller.setBusy(false);
  }

  /** Ends everything at once. What was granted or locked on the server stays until its lease runs out. */
  close(): void {
    this.#status.set("closed");
    this.#watches.close();
    this.lease.close();
    this.#caller.close();
  }
}

function socketTransport(
  options: EtcdClientOptions,
  clock: ClientClock,
  dialTimeoutMs: number,
  status: StatusEvents,
): SocketTransport {
  const waitForReady = options.waitForReady ?? false;
  return new SocketTransport({
    endpoints: options.endpoints,
    tls: options.tls && checkOptions("tls", options.tls, tlsRules),
    clock,
    // A caller that waits anyway gains nothing from a short dial timeout, and on a busy machine no attempt might ever
    // finish.
    dialTimeoutMs: waitForReady ? Math.max(dialTimeoutMs, patientDialTimeoutMs) : dialTimeoutMs,
    waitForReady,
    startWaitMs: options.waitForReady === undefined ? defaultStartWaitMs : 0,
    keepaliveTimeMs: options.keepaliveTimeMs ?? defaultKeepaliveTimeMs,
    keepaliveTimeoutMs: options.keepaliveTimeoutMs ?? defaultKeepaliveTimeoutMs,
    sendMessageBytesMax: options.sendMessageBytesMax ?? defaultSendMessageBytesMax,
    receiveMessageBytesMax: options.receiveMessageBytesMax,
    onStatus: (next, detail) => status.set(next, detail),
  });
}
