/** The connection of a client and all its namespaces: makes their calls, or hands them to a mock. */

import { auth, EtcdError as ClientError, type Method, methodsByPath } from "@etcd-ts/api";
import type { ResponseHeader } from "@etcd-ts/api/etcdserverpb";
import { Caller, type CallRules } from "../../caller.js";
import { Code } from "../../errors.js";
import { KeepAliveStream } from "../../keep-alive.js";
import { attemptsMax } from "../../retry.js";
import { SocketTransport } from "../../socket-transport.js";
import { nodeClock, type Transport } from "../../transport.js";
import { WatchStream } from "../../watch-stream.js";
import { openCallStream } from "./call-stream.js";
import { type CallOptions, type CallOptionsFactory, type ICallable, type ServiceName, timeoutOf } from "./calls.js";
import { type Fields, fromMessage, toMessage } from "./convert.js";
import { ClientClosedError, castGrpcError } from "./errors.js";
import type { CallContext } from "./gen/rpc.js";
import { hostsOf, type IOptions, type IPolicy, limitsOf, tlsOf, withoutProtocol } from "./options.js";

const defaultDialTimeoutMs = 30_000;
/** Without a limit of its own, as grpc-js: the server has one, and says what it is. */
const messageBytesMax = 2 ** 31 - 1;
const keepaliveTimeMs = 10_000;
const keepaliveTimeoutMs = 5_000;
/**
 * How long a call waits for an unreachable server, e.g. one that is restarting. `etcd3` makes four attempts in that
 * time.
 */
const connectPatienceMs = 1_000;

/** Doing these twice does no harm. */
const repeatable: ReadonlySet<string> = new Set([
  "range",
  "leaseTimeToLive",
  "leaseLeases",
  "memberList",
  "status",
  "hash",
  "hashKV",
  "authStatus",
  "authenticate",
  "userGet",
  "userList",
  "roleGet",
  "roleList",
]);

/** A method of any service, as `Caller.unary` takes it. */
type AnyUnary = Method<object, object, { readonly header: ResponseHeader | undefined }, object>;

interface Host {
  readonly endpoint: string;
  readonly policy: IPolicy;
}

export class ConnectionPool implements ICallable {
  readonly callOptionsFactory: CallOptionsFactory | undefined;
  readonly caller: Caller;
  readonly keepAlives: KeepAliveStream;
  readonly watches: WatchStream;
  readonly #options: IOptions;
  /** Only where the user has brought policies for them. */
  readonly #hosts: readonly Host[];
  #nextHost = 0;
  #mock: Partial<ICallable> | undefined;

  constructor(options: IOptions) {
    const endpoints = hostsOf(options).map(withoutProtocol);
    const dialTimeoutMs = options.dialTimeout ?? defaultDialTimeoutMs;
    this.#options = options;
    this.callOptionsFactory = options.defaultCallOptions;
    this.caller = new Caller({
      transport: impatient(
        new SocketTransport({
          endpoints,
          tls: tlsOf(options),
          clock: nodeClock,
          dialTimeoutMs,
          waitForReady: true,
          keepaliveTimeMs,
          keepaliveTimeoutMs,
          sendMessageBytesMax: messageBytesMax,
          ...limitsOf(options),
        }),
      ),
      clock: nodeClock,
      timeoutMs: undefined,
      attemptsMax,
      retryWrites: false,
      token: undefined,
      authenticate: options.auth === undefined ? undefined : () => this.#authenticate(),
    });
    this.keepAlives = new KeepAliveStream(this.caller, dialTimeoutMs);
    this.watches = new WatchStream(this.caller, { requireLeader: true });
    const policyOf = options.faultHandling?.host;
    this.#hosts =
      policyOf === undefined
        ? []
        : hostsOf(options).map((host) => ({ endpoint: withoutProtocol(host), policy: policyOf(host) }));
  }

  mock(callable: Partial<ICallable>): void {
    this.#mock = callable;
  }

  unmock(): void {
    this.#mock = undefined;
  }

  /** Leases that a mock has granted are not renewed. */
  get isMocked(): boolean {
    return this.#mock !== undefined;
  }

  /** Ends calls and watches; leases run out by themselves. */
  close(): void {
    const closed = new ClientClosedError("Watch");
    this.watches.endAll(closed);
    this.keepAlives.close(new ClientError({ code: Code.canceled, message: closed.message }, closed));
    this.caller.close();
  }

  exec<T>(service: ServiceName, method: string, params: unknown, options?: CallOptions): Promise<T> {
    return this.#exec({ isRepeatable: repeatable.has(method) }, service, method, params, options);
  }

  /** The same pool, for a caller who knows that repeating its calls does no harm. */
  get repeating(): ICallable {
    return {
      exec: (...call) => this.#exec({ isRepeatable: true }, ...call),
      openStream: (...call) => this.openStream(...call),
    };
  }

  async #exec<T>(
    { isRepeatable }: { readonly isRepeatable: boolean },
    ...[service, method, params, options]: Parameters<ICallable["exec"]>
  ): Promise<T> {
    if (this.#mock?.exec !== undefined) return this.#mock.exec(service, method, params);
    const context = { service, method, params, isStream: false } as CallContext;
    const call = (endpoint?: string): Promise<T> =>
      this.#call(service, method, params as Fields, {
        rules: { repeatable: isRepeatable, endpoint },
        timeoutMs: timeoutOf(options, this.callOptionsFactory, context),
      });
    const attempt = (): Promise<T> => (this.#hosts.length === 0 ? call() : this.#throughHosts(call));
    const policy = this.#options.faultHandling?.global;
    return policy === undefined ? attempt() : policy.execute(attempt);
  }

  async openStream<T>(service: ServiceName, method: string, params: unknown, options?: CallOptions): Promise<T> {
    if (this.#mock?.openStream !== undefined) return this.#mock.openStream(service, method, params);
    this.#assertOpen(service);
    const context = { service, method, isStream: true } as CallContext;
    const timeoutMs = timeoutOf(options, this.callOptionsFactory, context);
    return openCallStream(this.caller, methodOf(service, method), params as Fields | undefined, timeoutMs) as T;
  }

  async #call<T>(
    service: ServiceName,
    name: string,
    params: Fields,
    { rules, timeoutMs }: { readonly rules: CallRules; readonly timeoutMs: number | undefined },
  ): Promise<T> {
    this.#assertOpen(service);
    const method = methodOf(service, name);
    try {
      const response = await this.caller.unary(method, toMessage(method.request.typeName, params), rules, {
        timeoutMs,
      });
      return fromMessage(method.response.typeName, response) as T;
    } catch (error) {
      if (this.caller.closing.aborted) throw new ClientClosedError(service, error);
      throw error instanceof Error ? castGrpcError(error) : error;
    }
  }

  /** The next host; the one after it when a host's policy does not let the call through, e.g. an open circuit. */
  async #throughHosts<T>(call: (endpoint: string) => Promise<T>): Promise<T> {
    let refusal: unknown;
    for (let i = 0; i < this.#hosts.length; i++) {
      const host = this.#hosts[this.#nextHost++ % this.#hosts.length] as Host;
      let isThrough = false;
      try {
        return await host.policy.execute(() => {
          isThrough = true;
          return call(host.endpoint);
        });
      } catch (error) {
        if (isThrough) throw error;
        refusal = error;
      }
    }
    throw refusal;
  }

  async #authenticate(): Promise<string | undefined> {
    const { auth: user, defaultCallOptions } = this.#options;
    const params = { name: user?.username ?? "", password: user?.password ?? "" };
    const context = { service: "Auth", method: "authenticate", isStream: false, params } as const;
    const own = typeof user?.callOptions === "function" ? user.callOptions(context) : user?.callOptions;
    const rules = { repeatable: true, anonymous: true };
    const timeoutMs = timeoutOf(own, defaultCallOptions, context);
    return (await this.caller.unary(auth.authenticate, params, rules, { timeoutMs })).token;
  }

  #assertOpen(service: ServiceName): void {
    if (this.caller.closing.aborted) throw new ClientClosedError(service);
  }
}

function methodOf(service: ServiceName, name: string): AnyUnary {
  const method = methodsByPath.get(`/etcdserverpb.${service}/${name.charAt(0).toUpperCase()}${name.slice(1)}`);
  if (method === undefined) throw new TypeError(`etcd has no method ${name} in its service ${service}`);
  return method as unknown as AnyUnary;
}

/**
 * Calls without a deadline do not wait forever for a server that is gone, while watches and leases keep trying. A
 * server that has not refused a connection yet may only be slow, so the dial timeout applies to it.
 */
function impatient(transport: SocketTransport): Transport {
  const connect: Transport["connect"] = (timeoutMs = Number.POSITIVE_INFINITY, signal) => {
    const connection = transport.connect(Math.min(timeoutMs, connectPatienceMs), signal);
    if (!(connection instanceof Promise)) return connection;
    return connection.catch((error: unknown) => {
      const isLate = error instanceof ClientError && error.code === Code.deadlineExceeded;
      if (!isLate || timeoutMs <= connectPatienceMs) throw error;
      if (transport.mayStillConnect) return connect(timeoutMs - connectPatienceMs, signal);
      const message = error.message.replace("context deadline exceeded", "No connection established");
      throw new ClientError({ code: Code.unavailable, message, unprocessed: true }, error);
    });
  };
  return {
    get endpoints() {
      return transport.endpoints;
    },
    setEndpoints: (endpoints) => transport.setEndpoints(endpoints),
    connect,
    connectTo: (endpoint) => transport.connectTo(endpoint),
    close: () => transport.close(),
  };
}
