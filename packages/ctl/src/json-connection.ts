/** Unary calls through a member's JSON gateway over HTTP/1.1, for a member that refuses gRPC because it is quarantined. */

import { type IncomingMessage, request } from "node:http";
import { type AnyMethod, errorSpecs, JsonReader, methodsByPath, toJson } from "@etcd-ts/api";
import { textOf } from "@etcd-ts/cli";
import type { CallReceiver, Connection, ConnectionCall, ConnectionCallOptions } from "@etcd-ts/client";
import { type DialTls, dial, type Status, StatusCode, setLongTimeout } from "@etcd-ts/grpc";

export interface JsonTarget {
  readonly target: { readonly host: string; readonly port: number } | { readonly path: string };
  /** Called for each connection; undefined: in the clear. */
  readonly tls: (() => DialTls) | undefined;
}

interface Exchange {
  readonly path: string;
  /** Makes it a POST. */
  readonly body?: string;
  readonly token?: string | undefined;
  readonly signal: AbortSignal;
}

/** The metrics are the largest response that is expected, with less than a megabyte. */
const responseBytesMax = 16 << 20;

export class JsonConnection implements Connection {
  readonly #member: JsonTarget;

  constructor(member: JsonTarget) {
    this.#member = member;
  }

  open(path: string, { metadata, timeoutMs, signal }: ConnectionCallOptions, receiver: CallReceiver): ConnectionCall {
    const controller = new AbortController();
    const finish = (): void => {
      timer?.cancel();
      signal?.removeEventListener("abort", onAbort);
      controller.abort();
    };
    const end = (status: Status, message?: Uint8Array): void => {
      if (controller.signal.aborted) return;
      finish();
      if (message !== undefined) receiver.onMessage(message, true);
      receiver.onEnd({ ...status, unprocessed: false });
    };
    const onAbort = (): void => end({ code: StatusCode.cancelled, message: "context canceled" });
    const onTimeout = (): void => end({ code: StatusCode.deadlineExceeded, message: "context deadline exceeded" });
    const timer = timeoutMs === undefined ? undefined : setLongTimeout(onTimeout, timeoutMs, { background: true });
    signal?.addEventListener("abort", onAbort);
    const token = metadata?.find(([name]) => name === "token" || name === "authorization")?.[1].toString();
    const send: ConnectionCall["sendLast"] = (sizeBytes, write) => {
      const bytes = new Uint8Array(sizeBytes);
      write(bytes, 0);
      this.#call(methodsByPath.get(path), bytes, { token, signal: controller.signal })
        .catch((error: unknown) => this.#explain(error, controller.signal))
        .then(({ status, message }) => end(status, message), onAbort);
    };
    const nothing = (): void => {};
    return {
      get ended() {
        return controller.signal.aborted;
      },
      unsentBytes: 0,
      send: (sizeBytes, write) => {
        send(sizeBytes, write);
        return true;
      },
      sendLast: send,
      halfClose: nothing,
      cancel: finish,
      pauseReceiving: nothing,
      resumeReceiving: nothing,
    };
  }

  /** Rejects when the gateway does not take the call. */
  async #call(
    method: AnyMethod | undefined,
    bytes: Uint8Array,
    options: Pick<Exchange, "token" | "signal">,
  ): Promise<Outcome> {
    const path = method?.httpPost[0];
    if (method === undefined || path === undefined || method.serverStreaming) throw new Error("this call needs gRPC");
    const body = toJson(method.request, method.request.decode(bytes));
    const response = await this.#exchange({ path, body, ...options });
    if (!response.isJson) throw new Error(`its JSON gateway responds with HTTP status ${response.status}`);
    if (response.status !== 200) {
      const { code = StatusCode.unknown, message = "" } = JSON.parse(response.body.toString()) as Partial<Status>;
      return { status: { code, message } };
    }
    const reader = new JsonReader(method.response.typeName, response.body);
    while (!reader.step());
    return { status: { code: StatusCode.ok, message: "" }, message: reader.message() };
  }

  /** The gateway may be off, or refuse a client certificate; the metrics still say whether the member is quarantined. */
  async #explain(error: unknown, signal: AbortSignal): Promise<Outcome> {
    const metrics = await this.#exchange({ path: "/metrics", signal }).catch(() => undefined);
    if (metrics?.body.includes("\netcd_ts_quarantined 1\n") === true) {
      const message = `${errorSpecs.corrupt.message}: the member is quarantined and refuses gRPC, and ${textOf(error)}`;
      return { status: { code: StatusCode.dataLoss, message } };
    }
    const message = `the server refuses gRPC, as a quarantined member does, and HTTP/1.1 has failed: ${textOf(error)}`;
    return { status: { code: StatusCode.unavailable, message } };
  }

  async #exchange({ path, body, token, signal }: Exchange): Promise<HttpResponse> {
    const { target, tls } = this.#member;
    const options = {
      ...("port" in target && target),
      ...{ path, signal, method: body === undefined ? "GET" : "POST" },
      headers: token === undefined ? {} : { authorization: token },
      createConnection: () => dial(target, tls?.()),
    };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request(options, resolve).on("error", reject).end(body);
    });
    const chunks: Buffer[] = [];
    let sizeBytes = 0;
    for await (const chunk of response as AsyncIterable<Buffer>) {
      chunks.push(chunk);
      sizeBytes += chunk.length;
      if (sizeBytes > responseBytesMax) throw new Error("the response is too large");
    }
    const isJson = response.headers["content-type"] === "application/json";
    return { status: response.statusCode, isJson, body: Buffer.concat(chunks) };
  }
}

interface Outcome {
  readonly status: Status;
  readonly message?: Uint8Array;
}

interface HttpResponse {
  readonly status: number | undefined;
  readonly isJson: boolean;
  readonly body: Buffer;
}
