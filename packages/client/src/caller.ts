/** Makes the calls of all services: metadata, deadlines, retries, errors. */

import { Buffer } from "node:buffer";
import { EtcdError, type Method, type Outcome } from "@etcd-ts/api";
import { createResponseHeader, type ResponseHeader } from "@etcd-ts/api/etcdserverpb";
import {
  GrpcError,
  type MessageWriter,
  type MetadataEntries,
  StatusCode,
  type UnaryRequest,
  unary,
} from "@etcd-ts/grpc";
import { AsyncQueue } from "./async-queue.js";
import { bounded, type Wait } from "./bounds.js";
import { decodeCopy } from "./decode-copy.js";
import { explainDenial, type Identity } from "./denial.js";
import { abortReason, Code, closedError, deadlineError } from "./errors.js";
import { hedge } from "./hedge.js";
import { MemberHealth } from "./member-health.js";
import { NewWatches } from "./new-watches.js";
import { Probes, requireLeaderEntry } from "./probes.js";
import {
  attemptsMax,
  backoffMs,
  type Failure,
  failureOf,
  isOverload,
  isServed,
  isTransient,
  mayRetry,
  outageWaitMs,
  retryDelayMs,
  usualTimeoutMs,
} from "./retry.js";
import { keyHeader, RetryPositions } from "./retry-positions.js";
import { StallCheck } from "./stall-check.js";
import { hasFixedAuthRevision, Tokens } from "./tokens.js";
import { isTraced, traced, tracedStream } from "./tracing.js";
import type { CallReceiver, CancelSignal, ClientClock, Connection, ConnectionCall, Transport } from "./transport.js";
import { judgeAttempt, type Sending, WriteAttempts } from "./write-attempts.js";

/** Every method of the client takes these options. */
export interface CallOptions {
  /** Gives the call up: it rejects with the signal's `reason`. Whether a write has happened is then not known. */
  readonly signal?: CancelSignal | undefined;
  /** Limits the call with all its retries. The default is the client's `timeoutMs`. */
  readonly timeoutMs?: number | undefined;
  /** Further metadata, e.g. of a caller on whose behalf the call is made. */
  readonly metadata?: MetadataEntries | undefined;
  /** @internal Gets the trailers of a unary call that has succeeded. */
  readonly onTrailers?: ((trailers: MetadataEntries) => void) | undefined;
  /** @internal A check that the SDK repeats by itself. It is not traced, because each would begin a trace of its own. */
  readonly isBackground?: boolean | undefined;
}

/** A response whose header is there: every etcd server sends one. */
export type WithHeader<T> = Omit<T, "header"> & { readonly header: ResponseHeader };

/** How a method may be repeated, and for how long it is tried. */
export interface CallRules {
  /** Doing it twice does no harm: it is retried, and also sent to another member when one does not respond. */
  readonly repeatable: boolean;
  /** A write that members deduplicate: where they confirm that, it gets a key and is retried. */
  readonly takesKey?: boolean;
  /** This server and no other. */
  readonly endpoint?: string | undefined;
  /** Only the call's own timeout counts, e.g. for a defragmentation. */
  readonly untimed?: boolean;
  /** It carries no token: it is the one that fetches it. */
  readonly anonymous?: boolean;
  /**
   * Called with the send time of each attempt, on the client's clock, unless it may get the response of an earlier
   * attempt.
   */
  readonly onSend?: (nowMs: number) => void;
}

/** Identifies the client. A token is fetched with name and password, and again when the server no longer takes it. */
export type Credentials =
  | { readonly username: string; readonly password: string }
  /** A token made elsewhere, e.g. a JWT; it is sent as it is. */
  | { readonly token: string };

export interface CallerOptions {
  readonly transport: Transport;
  readonly clock: ClientClock;
  readonly timeoutMs: number | undefined;
  readonly attemptsMax: number;
  /** See `EtcdClientOptions.retryWrites`. */
  readonly retryWrites: boolean;
  /** Fetches a token; undefined: calls carry none, or always `token`. */
  readonly authenticate: ((caller: Caller) => Promise<string | undefined>) | undefined;
  readonly token: string | undefined;
}

interface Received<Response> {
  readonly message: Response;
  readonly trailers?: MetadataEntries;
}

/** The most times that one call replaces a token that the server does not know. */
const renewalsMax = 3;
/** The most new connections on which one call tries to get past a learner. */
const redialsMax = 2;
/** The speed of a slow link. A hedged copy of a write that is still being sent would take half of that bandwidth. */
const slowLinkBytesPerMs = 100;

/** How a stream is opened. */
export interface StreamOptions extends CallOptions {
  readonly requireLeader?: boolean;
  readonly endpoint?: string | undefined;
  /** Called with the connection that was chosen. */
  readonly onConnection?: (connection: Connection) => void;
}

export class Caller {
  readonly transport: Transport;
  readonly clock: ClientClock;
  readonly health: MemberHealth;
  readonly stalls: StallCheck;
  readonly probes: Probes;
  readonly newWatches: NewWatches;
  /** See `EtcdClient.responseCount`. */
  responseCount = 0;
  /** See `EtcdClient.explainDenials`. */
  identity: Identity | undefined;
  readonly #options: CallerOptions;
  readonly #closing: AbortController = new AbortController();
  /**
   * Ends the pauses in progress. A listener on `closing` for each would trigger Node's warning about leaked listeners.
   */
  readonly #sleepers: Set<() => void> = new Set();
  readonly #tokens: Tokens;
  readonly #positions: RetryPositions | undefined;
  #busyCount = 0;
  /** The logins in a row that overloaded members have refused, and the earliest time for the next one. */
  #refusedLogins = 0;
  #nextLoginAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: CallerOptions) {
    const { token, authenticate } = options;
    this.#options = options;
    this.transport = options.transport;
    this.clock = options.clock;
    this.health = new MemberHealth(this.transport, this.clock, (connection) => this.probes.isCurrent(connection));
    this.stalls = new StallCheck(this.health, this.clock);
    this.#positions = options.retryWrites ? new RetryPositions(this.clock) : undefined;
    this.#tokens = new Tokens({
      token,
      authenticate: authenticate === undefined ? undefined : () => this.#logIn(authenticate),
    });
    this.probes = new Probes(this.#tokens);
    this.newWatches = new NewWatches(this.clock);
  }

  /** Returns the default timeout of a call, or undefined if there is no limit. */
  get timeoutMs(): number | undefined {
    return this.#options.timeoutMs;
  }

  get retriesWrites(): boolean {
    return this.#positions !== undefined;
  }

  /** Aborted when the client is closed. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  close(): void {
    this.#closing.abort();
    for (const wake of [...this.#sleepers]) wake();
    this.transport.close();
  }

  /** Counts the operations that a caller is waiting for. They keep the process alive. */
  setBusy(isBusy: boolean): void {
    this.#busyCount += isBusy ? 1 : -1;
    if (this.#busyCount === (isBusy ? 1 : 0)) this.clock.setBusy?.(isBusy);
  }

  /** Makes a unary call, again where the rules of `retry.ts` allow it. */
  unary<Request, RequestInit, Response extends { readonly header: ResponseHeader | undefined }, ResponseInit>(
    method: Method<Request, RequestInit, Response, ResponseInit>,
    request: RequestInit,
    rules: CallRules,
    options: CallOptions = {},
  ): Promise<WithHeader<Response>> {
    const { signal, timeoutMs, metadata, onTrailers } = options;
    const response =
      !isTraced() || options.isBackground === true
        ? this.#unary(method, request, rules, options)
        : traced(method.path, metadata, (withHeaders, onConnection) =>
            this.#unary(method, request, rules, { signal, timeoutMs, onTrailers, metadata: withHeaders }, onConnection),
          );
    const { identity } = this;
    if (identity === undefined) return response;
    // This comes after the tracing, which must not publish keys.
    return response.catch((error: unknown) => {
      throw explainDenial(error, identity, { path: method.path, request: request as object, metadata });
    });
  }

  async #unary<Request, RequestInit, Response extends { readonly header: ResponseHeader | undefined }, ResponseInit>(
    method: Method<Request, RequestInit, Response, ResponseInit>,
    request: RequestInit,
    rules: CallRules,
    options: CallOptions,
    onConnection?: (connection: Connection) => void,
  ): Promise<WithHeader<Response>> {
    const attempts = this.#attemptsOf(rules, options);
    const wire = wireOf(method, request, { encodesOnce: attempts !== undefined });
    const signal = options.signal ?? undefined;
    const timeoutMs = options.timeoutMs ?? (rules.untimed === true ? undefined : this.#options.timeoutMs);
    const deadline = timeoutMs === undefined ? undefined : this.clock.now() + timeoutMs;
    const outlastsOutage = (timeoutMs ?? 0) > usualTimeoutMs && rules.endpoint === undefined;
    const state: RetryState = {
      outlastsOutage,
      attempt: 0,
      renewals: 0,
      outcome: "notDone",
      deadline,
      rules,
      signal,
      attempts,
      onConnection,
    };
    this.setBusy(true);
    try {
      for (; ; state.attempt++) {
        if (rules.anonymous !== true && !this.#tokens.isReady) await this.#renewToken(state, undefined);
        let remainingMs = this.#remainingMs(state);
        const picked =
          rules.endpoint === undefined
            ? this.health.pick(remainingMs, signal)
            : this.transport.connectTo(rules.endpoint);
        const connection = picked instanceof Promise ? await picked : picked;
        // This comes after the wait for a connection, so that an outage does not use up the time for the watches.
        if (rules.takesKey === true && !this.newWatches.isEmpty) {
          await this.newWatches.registered({ timeoutMs: this.#remainingMs(state), signal });
          remainingMs = this.#remainingMs(state);
        }
        onConnection?.(connection);
        const carried = this.#tokens.metadata;
        const metadata = options.metadata === undefined ? carried : [...carried, ...options.metadata];
        if (attempts?.isRepeat !== true) rules.onSend?.(this.clock.now());
        try {
          const sending = { metadata, timeoutMs: remainingMs, signal };
          const { message, trailers = [] } = await (rules.endpoint === undefined && this.health.hasChoice
            ? this.#sendTracked(connection, method.path, wire, state, sending)
            : send({ connection, opener: connection, attempts }, method.path, wire, sending));
          this.responseCount++;
          options.onTrailers?.(trailers);
          return withHeader(message);
        } catch (thrown) {
          const failure = failureOf(thrown);
          const isRedialled = rules.endpoint === undefined && this.#leaveLearner(connection, failure.error);
          await this.#prepareRetry({ ...failure, isRedialled, metadata }, state, carried);
        }
      }
    } catch (error) {
      if (attempts?.isInDoubt === true) state.outcome = "unknown";
      throw signal?.aborted === true ? abortReason(signal) : withOutcome(error, state.outcome);
    } finally {
      attempts?.end();
      this.setBusy(false);
    }
  }

  /**
   * A single endpoint that leads to a learner may be a gateway or a load balancer, where a new connection reaches
   * another member. Returns whether later calls use a new connection.
   */
  #leaveLearner(connection: Connection, { reason }: EtcdError): boolean {
    if (reason !== "notSupportedForLearner" || this.health.hasChoice) return false;
    return this.transport.redial?.(connection) === true;
  }

  /** A key that the program has set itself is left to the program. */
  #attemptsOf({ takesKey, repeatable }: CallRules, { metadata }: CallOptions): WriteAttempts | undefined {
    if (this.#positions === undefined || takesKey !== true) return undefined;
    if (metadata?.some(([name]) => name.toLowerCase() === keyHeader) === true) return undefined;
    return new WriteAttempts(this.#positions, this.clock, {
      repeatable,
      endpointCount: this.transport.endpoints.length,
    });
  }

  /** One attempt among several members: records which of them respond, and hedges what may be repeated. */
  #sendTracked<Response>(
    first: Connection,
    path: string,
    wire: UnaryRequest<Response>,
    { rules: { repeatable, untimed }, attempts, onConnection }: RetryState,
    options: Sending,
  ): Promise<Received<Response>> {
    const { health, clock } = this;
    const sendTo = async (connection: Connection, opener: Connection, timeoutMs: number | undefined) => {
      health.sent(connection);
      try {
        const response = await send({ connection, opener, attempts }, path, wire, { ...options, timeoutMs });
        health.responded(connection);
        onConnection?.(connection);
        return response;
      } catch (error) {
        if (isServed(error)) health.responded(connection);
        else if (error instanceof GrpcError && error.code === Code.dataLoss) health.suspect(connection);
        throw error;
      }
    };
    if ((!repeatable && attempts === undefined) || untimed === true) return sendTo(first, first, options.timeoutMs);
    const request = { health, clock, timeoutMs: options.timeoutMs, send: sendTo };
    if (attempts === undefined) return hedge(first, request);
    const sentByMs = clock.now() + wire.sizeBytes / slowLinkBytesPerMs;
    const maySend = (): boolean => attempts.maySend && attempts.pauseMs === 0 && clock.now() >= sentByMs;
    return hedge(first, { ...request, maySend, judge: judgeAttempt });
  }

  /** Opens a stream on the next ready server. Rejects with `EtcdError` when there is none, or no token. */
  openStream(
    method: { readonly path: string },
    receiver: CallReceiver,
    options: StreamOptions = {},
  ): Promise<ConnectionCall> {
    if (!isTraced()) return this.#openStream(method, receiver, options);
    const { signal, timeoutMs } = options;
    return tracedStream(method.path, options.metadata, receiver, (metadata, observed, trace) => {
      const onConnection = (connection: Connection): void => {
        trace(connection);
        options.onConnection?.(connection);
      };
      return this.#openStream(method, observed, { ...options, signal, timeoutMs, metadata, onConnection });
    });
  }

  async #openStream(
    method: { readonly path: string },
    receiver: CallReceiver,
    options: StreamOptions,
  ): Promise<ConnectionCall> {
    const { signal, timeoutMs } = options;
    const deadline = timeoutMs === undefined ? undefined : this.clock.now() + timeoutMs;
    if (!this.#tokens.isReady) await this.#renewToken({ deadline, signal }, undefined);
    const remainingMs = this.#remainingMs({ deadline, signal });
    const connection =
      options.endpoint === undefined
        ? await this.health.pick(remainingMs, signal)
        : this.transport.connectTo(options.endpoint);
    options.onConnection?.(connection);
    const metadata = [
      ...this.#tokens.metadata,
      ...(options.requireLeader === true ? [requireLeaderEntry] : []),
      ...(options.metadata ?? []),
    ];
    const left = { timeoutMs: this.#remainingMs({ deadline, signal }), signal };
    const observed: CallReceiver = {
      onMessage: (message, mayKeep) => receiver.onMessage(message, mayKeep),
      onDrain: () => receiver.onDrain?.(),
      onEnd: (status) => {
        if (options.endpoint === undefined && status.code !== StatusCode.ok) {
          this.#leaveLearner(connection, new EtcdError(status));
        }
        receiver.onEnd(status);
      },
    };
    return connection.open(method.path, { metadata, ...left }, observed);
  }

  /**
   * A server-streaming call, as an iterator. Receiving pauses while `waitingMax` responses are queued. Leaving the loop
   * cancels the call.
   */
  serverStream<Request, RequestInit, Response, ResponseInit>(
    method: Method<Request, RequestInit, Response, ResponseInit>,
    request: RequestInit,
    options: CallOptions & { readonly endpoint?: string | undefined } = {},
    waitingMax = 4,
  ): AsyncIterableIterator<Response> {
    const { signal } = options;
    let call: ConnectionCall | undefined;
    let left = false;
    let renewals = 0;
    let hasResponded = false;
    const responses: AsyncQueue<Response> = new AsyncQueue({
      onEmpty: () => call?.resumeReceiving(),
      onWaiting: (isWaiting) => this.setBusy(isWaiting),
      onReturn: () => {
        left = true;
        call?.cancel();
      },
    });
    const end = (error?: unknown): void => responses.end(signal?.aborted === true ? abortReason(signal) : error);
    const receiver: CallReceiver = {
      onMessage: (message, mayKeep) => {
        hasResponded = true;
        try {
          responses.push(decodeCopy(method.response, message, mayKeep));
        } catch (error) {
          end(error);
          call?.cancel();
        }
        if (responses.size >= waitingMax) call?.pauseReceiving();
      },
      onEnd: (status) => {
        if (status.code === StatusCode.ok) return end();
        const error = new EtcdError(status);
        if (left || hasResponded || !this.curedByToken(error) || renewals++ >= renewalsMax) return end(error);
        this.authenticate().then(open, end);
      },
    };
    const open = (): void => {
      this.openStream(method, receiver, options).then((opened) => {
        call = opened;
        if (left) return opened.cancel();
        const codec = method.request;
        const write: MessageWriter = (target, offset) => void codec.encode(request, target, offset);
        // Go's grpc-proxy cancels a stream of renewals as soon as the client has closed its side.
        if (method.clientStreaming) opened.send(codec.size(request), write);
        else opened.sendLast(codec.size(request), write);
      }, end);
    };
    open();
    return responses;
  }

  /** Replaces a token that was refused. Concurrent callers share one request. */
  authenticate(): Promise<void> {
    return this.#tokens.renew();
  }

  /** See `EtcdClient.forgetToken`. */
  forgetToken(): void {
    this.#tokens.forget();
  }

  /** Returns true when a new token may cure the error. */
  curedByToken(error: EtcdError): boolean {
    return this.#tokens.cures(error);
  }

  async sleep(delayMs: number, signal: CancelSignal | undefined): Promise<void> {
    await new Promise<void>((resolve) => {
      const done = (): void => {
        timer.cancel();
        signal?.removeEventListener("abort", done);
        this.#sleepers.delete(done);
        resolve();
      };
      const timer = this.clock.setTimer(delayMs, done);
      signal?.addEventListener("abort", done);
      this.#sleepers.add(done);
      if (signal?.aborted === true || this.closing.aborted) done();
    });
  }

  /** Throws when the call should not go on. */
  #remainingMs({ deadline, signal }: Pick<RetryState, "deadline" | "signal">): number | undefined {
    if (this.closing.aborted) throw closedError();
    if (signal?.aborted === true) throw abortReason(signal);
    if (deadline === undefined || deadline === Number.POSITIVE_INFINITY) return undefined;
    const remainingMs = deadline - this.clock.now();
    if (remainingMs <= 0) throw deadlineError();
    return remainingMs;
  }

  /** All calls and streams share the pause after a refusal, so that together they do not log in more often than one would. */
  async #logIn(authenticate: NonNullable<CallerOptions["authenticate"]>): Promise<string | undefined> {
    const pauseMs = this.#nextLoginAtMs - this.clock.now();
    if (pauseMs > 0) await this.sleep(pauseMs, undefined);
    try {
      const token = await authenticate(this);
      this.#refusedLogins = 0;
      return token;
    } catch (error) {
      if (isOverload(error))
        this.#nextLoginAtMs = this.clock.now() + backoffMs(this.#refusedLogins++, this.clock.random());
      throw error;
    }
  }

  /** Waits for a token, no longer than the call may take: others wait for it too. */
  async #renewToken(
    call: Pick<RetryState, "deadline" | "signal"> & Partial<Pick<RetryState, "outlastsOutage">>,
    refused: MetadataEntries | undefined,
  ): Promise<void> {
    for (;;) {
      const wait: Wait = { timeoutMs: this.#remainingMs(call), signal: call.signal };
      try {
        return await bounded(this.clock, wait, (bounds) => bounds.race(this.#tokens.renew(refused)));
      } catch (error) {
        // The shared login has the client's timeout, which may be shorter than this call's.
        const hasTime = call.outlastsOutage === true && this.clock.now() + outageWaitMs < (call.deadline ?? 0);
        if (!hasTime || !isTransient(error)) throw error;
        if (!isOverload(error)) await this.sleep(outageWaitMs, call.signal);
      }
    }
  }

  /** Returns when the call may be made again, throws its error when not. */
  async #prepareRetry(failure: FailedAttempt, state: RetryState, carried: MetadataEntries): Promise<void> {
    const { error } = failure;
    const { attempt, deadline, rules, signal, attempts } = state;
    if (error.outcome === "unknown") state.outcome = "unknown";
    const over = deadline !== undefined && this.clock.now() >= deadline;
    // A change of users or roles has overtaken the call, which has had no effect.
    const isOvertaken = error.reason === "authOldRevision";
    // Such a call, and a write with an unknown outcome, are also retried until their deadline, unless the program has limited
    // the attempts.
    const isPersistent =
      state.outlastsOutage || ((isOvertaken || attempts?.isRepeat === true) && Number.isFinite(deadline));
    const goesToDeadline = isPersistent && this.#options.attemptsMax === attemptsMax;
    const isExhausted = !goesToDeadline && attempt + 1 >= this.#options.attemptsMax;
    if (this.closing.aborted || signal?.aborted === true || isExhausted) throw error;
    const keepsToken = isOvertaken && (rules.anonymous === true || !hasFixedAuthRevision(failure.metadata));
    // If no time is left for a new token, the call fails with a deadline error, which is transient, and not with a
    // token error.
    if (!keepsToken && this.curedByToken(error) && rules.anonymous !== true) {
      // A new token does not replace one in the call's own metadata.
      const isLimited = !isOvertaken || hasFixedAuthRevision(failure.metadata.slice(carried.length));
      if (isLimited && state.renewals++ >= renewalsMax) throw error;
      return this.#renewToken(state, carried);
    }
    if (over) throw error;
    const endpointCount = rules.endpoint === undefined ? this.transport.endpoints.length : 1;
    const mayRepeat =
      (failure.isRedialled && attempt < redialsMax) ||
      mayRetry(failure, { repeatable: rules.repeatable, endpointCount, attempt });
    if (!keepsToken && !(attempts?.goesOn(error) ?? mayRepeat)) throw error;
    const delayMs = Math.max(retryDelayMs(attempt + 1, endpointCount, this.clock.random()), attempts?.pauseMs ?? 0);
    if (deadline !== undefined && this.clock.now() + delayMs >= deadline) throw error;
    if (delayMs > 0) await this.sleep(delayMs, signal);
  }
}

interface FailedAttempt extends Failure {
  /** A learner has refused the call, and the next attempt has a new connection. */
  readonly isRedialled: boolean;
  /** What the attempt was sent with: the client's token, and then the call's own metadata. */
  readonly metadata: MetadataEntries;
}

/** A call with all its attempts. */
interface RetryState {
  attempt: number;
  /** Tokens fetched because one was refused. */
  renewals: number;
  /** The outcome of all attempts together. */
  outcome: Outcome;
  readonly deadline: number | undefined;
  /** See `usualTimeoutMs`. */
  readonly outlastsOutage: boolean;
  readonly rules: CallRules;
  readonly signal: CancelSignal | undefined;
  /** It is set only for a write that may get a key. */
  readonly attempts: WriteAttempts | undefined;
  /** Called with the connection of each attempt, and with the one whose response is taken. */
  readonly onConnection: ((connection: Connection) => void) | undefined;
}

/** With `encodesOnce`, all attempts have the bytes that the request has now, even if the program changes its buffers. */
function wireOf<Request, RequestInit, Response, ResponseInit>(
  { request: encoder, response: decoder }: Method<Request, RequestInit, Response, ResponseInit>,
  request: RequestInit,
  { encodesOnce }: { readonly encodesOnce: boolean },
): UnaryRequest<Response> {
  const sizeBytes = encoder.size(request);
  const decode = (message: Uint8Array, mayKeep?: boolean): Response => decodeCopy(decoder, message, mayKeep);
  if (!encodesOnce)
    return { sizeBytes, write: (target, offset) => void encoder.encode(request, target, offset), decode };
  const bytes = Buffer.allocUnsafe(sizeBytes);
  encoder.encode(request, bytes, 0);
  return { sizeBytes, write: (target, offset) => target.set(bytes, offset), decode };
}

/** One attempt at the member behind `connection`, whose call is opened through `opener`. */
function send<Response>(
  {
    connection,
    opener,
    attempts,
  }: { readonly connection: Connection; readonly opener: Connection; readonly attempts: WriteAttempts | undefined },
  path: string,
  wire: UnaryRequest<Response>,
  sending: Sending,
): Promise<Received<Response>> {
  if (attempts === undefined) return unary(opener, path, wire, sending);
  return attempts.send(connection, sending, (attempt) => unary(opener, path, wire, attempt));
}

/** The error that ended a call may describe only its last attempt, or the request for its token. */
function withOutcome(error: unknown, outcome: Outcome): unknown {
  if (!(error instanceof EtcdError) || error.outcome === outcome) return error;
  const { code, message, cause } = error;
  return new EtcdError({ code, message, outcome }, cause);
}

/** Every etcd response has a header, although the protobuf types cannot express that. */
export function withHeader<T extends { readonly header: ResponseHeader | undefined }>(response: T): WithHeader<T> {
  return { ...response, header: response.header ?? createResponseHeader() };
}
