/**
 * A cluster whose keys all begin with a prefix that its callers neither write nor see. Locks, elections and whatever
 * else this client makes of keys lie within it too. The names given to etcd's Lock and Election services, and the keys
 * in role permissions, get no prefix, as with etcd's client and proxy.
 *  Source: etcd client/v3/namespace, by what it does.
 */

import { concatBytes, kv, lease, type Method, messageBytes, prefixRangeEnd, watch, zeroByte } from "@etcd-ts/api";
import type {
  Compare,
  DeleteRangeResponse,
  PutResponse,
  RangeResponse,
  RequestOp,
  ResponseOp,
  TxnRequest,
  TxnResponse,
} from "@etcd-ts/api/etcdserverpb";
import type { KeyValue } from "@etcd-ts/api/mvccpb";
import type { MessageWriter } from "@etcd-ts/grpc";
import type { CallReceiver, Connection, ConnectionCall, Transport } from "./transport.js";

type Rewrite = (message: Uint8Array) => Uint8Array;

/** Says how a namespace translates the messages of one method. */
interface Translation {
  readonly request: Rewrite;
  readonly response: Rewrite;
}

/** The keys below a prefix, as if there were no others. */
export class Namespace {
  readonly #prefix: Uint8Array;
  readonly #end: Uint8Array;
  readonly #translations: ReadonlyMap<string, Translation>;

  /** `prefix` is not empty. */
  constructor(prefix: Uint8Array) {
    this.#prefix = prefix;
    this.#end = prefixRangeEnd(prefix);
    const range = (request: { readonly key: Uint8Array; readonly rangeEnd: Uint8Array }) => this.#range(request);
    this.#translations = new Map([
      translation(kv.range, range, this.#found),
      translation(kv.rangeStream, range, ({ rangeResponse }) => ({
        rangeResponse: rangeResponse && this.#found(rangeResponse),
      })),
      translation(kv.put, (put) => ({ ...put, key: this.#inward(put.key) }), this.#replaced),
      translation(kv.deleteRange, range, this.#deleted),
      translation(kv.txn, this.#translateRequest, this.#translateResponse),
      translation(
        lease.leaseTimeToLive,
        (request) => request,
        (response) => ({ ...response, keys: response.keys.filter((key) => this.#has(key)).map(this.#outward) }),
      ),
      translation(
        watch.watch,
        ({ requestUnion }) => ({
          requestUnion:
            requestUnion?.kind === "createRequest"
              ? { kind: requestUnion.kind, value: this.#watched(requestUnion.value) }
              : requestUnion,
        }),
        (response) => ({
          ...response,
          events: response.events.map(({ type, kv: pair, prevKv }) => ({
            type,
            kv: pair && this.#pair(pair),
            prevKv: prevKv && this.#pair(prevKv),
          })),
        }),
      ),
    ]);
  }

  /** The same servers, of which callers see the keys of the namespace only. */
  within(transport: Transport): Transport {
    const wrap = (connection: Connection): Connection => ({
      server: connection.server,
      open: (path, options, receiver) => {
        const rewrite = this.#translations.get(path);
        if (rewrite === undefined) return connection.open(path, options, receiver);
        return new TranslatedCall(
          connection.open(path, options, translated(receiver, rewrite.response)),
          rewrite.request,
        );
      },
    });
    // Callers recognise a member by its connection, so each has one wrapper.
    const wrappers = new WeakMap<Connection, Connection>();
    const inside = (connection: Connection): Connection => {
      const wrapper = wrappers.get(connection) ?? wrap(connection);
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
        return found instanceof Promise ? found.then(inside) : inside(found);
      },
      connectTo: (endpoint) => inside(transport.connectTo(endpoint)),
      close: () => transport.close(),
    };
  }

  /** An empty key stays empty, so that the server refuses the request. */
  #inward(key: Uint8Array): Uint8Array {
    return key.length === 0 ? key : concatBytes([this.#prefix, key]);
  }

  #range<R extends { readonly key: Uint8Array; readonly rangeEnd: Uint8Array }>(request: R): R {
    const { key, rangeEnd } = request;
    const isUnbounded = rangeEnd.length === 1 && rangeEnd[0] === 0;
    return { ...request, key: this.#inward(key), rangeEnd: isUnbounded ? this.#end : this.#inward(rangeEnd) };
  }

  /** In a watch, an empty key means the lowest possible key. */
  #watched<R extends { readonly key: Uint8Array; readonly rangeEnd: Uint8Array }>(request: R): R {
    return this.#range(request.key.length === 0 ? { ...request, key: zeroByte } : request);
  }

  #has(key: Uint8Array): boolean {
    return this.#prefix.every((byte, i) => key[i] === byte);
  }

  readonly #outward = (key: Uint8Array): Uint8Array => key.subarray(this.#prefix.length);

  readonly #pair = (pair: KeyValue): KeyValue => ({ ...pair, key: this.#outward(pair.key) });

  readonly #found = (response: RangeResponse): RangeResponse => ({ ...response, kvs: response.kvs.map(this.#pair) });

  readonly #replaced = (response: PutResponse): PutResponse => ({
    ...response,
    prevKv: response.prevKv && this.#pair(response.prevKv),
  });

  readonly #deleted = (response: DeleteRangeResponse): DeleteRangeResponse => ({
    ...response,
    prevKvs: response.prevKvs.map(this.#pair),
  });

  readonly #translateRequest = ({ compare, success, failure }: TxnRequest): TxnRequest => ({
    compare: compare.map((comparison): Compare => this.#range(comparison)),
    success: success.map(this.#operation),
    failure: failure.map(this.#operation),
  });

  readonly #operation = ({ request }: RequestOp): RequestOp => {
    switch (request?.kind) {
      case "requestRange":
        return { request: { kind: request.kind, value: this.#range(request.value) } };
      case "requestPut":
        return { request: { kind: request.kind, value: { ...request.value, key: this.#inward(request.value.key) } } };
      case "requestDeleteRange":
        return { request: { kind: request.kind, value: this.#range(request.value) } };
      case "requestTxn":
        return { request: { kind: request.kind, value: this.#translateRequest(request.value) } };
      case undefined:
        return { request };
    }
  };

  readonly #translateResponse = (response: TxnResponse): TxnResponse => ({
    ...response,
    responses: response.responses.map(this.#result),
  });

  readonly #result = ({ response }: ResponseOp): ResponseOp => {
    switch (response?.kind) {
      case "responseRange":
        return { response: { kind: response.kind, value: this.#found(response.value) } };
      case "responsePut":
        return { response: { kind: response.kind, value: this.#replaced(response.value) } };
      case "responseDeleteRange":
        return { response: { kind: response.kind, value: this.#deleted(response.value) } };
      case "responseTxn":
        return { response: { kind: response.kind, value: this.#translateResponse(response.value) } };
      case undefined:
        return { response };
    }
  };
}

function translation<Request, RequestInit, Response, ResponseInit>(
  { path, request, response }: Method<Request, RequestInit, Response, ResponseInit>,
  inward: (message: Request) => RequestInit,
  outward: (message: Response) => ResponseInit,
): [path: string, translation: Translation] {
  return [
    path,
    {
      request: (message) => messageBytes(request, inward(request.decode(message))),
      response: (message) => messageBytes(response, outward(response.decode(message))),
    },
  ];
}

function translated(receiver: CallReceiver, rewrite: Rewrite): CallReceiver {
  return {
    onMessage: (message) => receiver.onMessage(rewrite(message)),
    onEnd: (status) => receiver.onEnd(status),
    onDrain: () => receiver.onDrain?.(),
  };
}

/** Throws `DecodeError` for a message that is not a valid request of the method. */
class TranslatedCall implements ConnectionCall {
  readonly #call: ConnectionCall;
  readonly #rewrite: Rewrite;

  constructor(call: ConnectionCall, rewrite: Rewrite) {
    this.#call = call;
    this.#rewrite = rewrite;
  }

  get ended(): boolean {
    return this.#call.ended;
  }

  get unsentBytes(): number {
    return this.#call.unsentBytes;
  }

  send(sizeBytes: number, write: MessageWriter): boolean {
    const message = this.#rewritten(sizeBytes, write);
    return this.#call.send(message.length, (target, offset) => target.set(message, offset));
  }

  sendLast(sizeBytes: number, write: MessageWriter): void {
    const message = this.#rewritten(sizeBytes, write);
    this.#call.sendLast(message.length, (target, offset) => target.set(message, offset));
  }

  halfClose(): void {
    this.#call.halfClose();
  }

  cancel(): void {
    this.#call.cancel();
  }

  pauseReceiving(): void {
    this.#call.pauseReceiving();
  }

  resumeReceiving(): void {
    this.#call.resumeReceiving();
  }

  #rewritten(sizeBytes: number, write: MessageWriter): Uint8Array {
    const message = new Uint8Array(sizeBytes);
    write(message, 0);
    return this.#rewrite(message);
  }
}
