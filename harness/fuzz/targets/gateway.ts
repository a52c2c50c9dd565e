/** The JSON gateway: path, headers and body of a request. The first byte of an input chooses the method. */

import { type AnyMethod, methodsByHttpPath, toJson } from "@etcd-ts/api";
import type { HttpBodyReceiver, HttpExchange, MethodHandler, ServerCall } from "@etcd-ts/grpc";
import { createGateway, createNodeEnv } from "@etcd-ts/server/internal";
import { codecOf, randomMessage } from "../random-messages.js";
import { type FuzzTarget, inChunks, latin1 } from "../target.js";

const requestBytesMax = 2 * 1024 * 1024;
const routes = [...methodsByHttpPath];

/** Reads each request, as a service does, and answers with an empty message. */
function handlerOf(method: AnyMethod): MethodHandler {
  const respond = (call: ServerCall): void => call.respond(0, () => undefined);
  if (!method.clientStreaming) {
    return {
      kind: "request",
      handle(call, request) {
        method.request.decode(request);
        respond(call);
      },
    };
  }
  return {
    kind: "stream",
    open: (call) => ({ onMessage: (request) => void method.request.decode(request), onHalfClose: () => respond(call) }),
  };
}

const { clock } = createNodeEnv({ logLevel: "fatal" });
const options = {
  services: new Map(routes.map(([, method]) => [method.path, handlerOf(method)])),
  requestBytesMax,
  clock,
  setTimer: () => ({ cancel: () => undefined }),
  writeBase64(bytes: Uint8Array, from: number, to: number, target: Uint8Array, offset: number): number {
    const text = latin1(Buffer.from(bytes.subarray(from, to)).toString("base64"));
    target.set(text, offset);
    return offset + text.length;
  },
};
const gateway = createGateway(options);

/** Answers are thrown away. */
class Exchange implements HttpExchange {
  readonly protocol = "HTTP/1.1";
  readonly method = "POST";
  readonly target: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly peer = { address: "127.0.0.1:1", tls: false, commonName: undefined };
  readonly commonHeaders = {};
  ended = false;
  receiver: HttpBodyReceiver | undefined;
  /** Settles with the exchange; rejects with what is a fault of the gateway's. */
  readonly done: Promise<void>;
  #resolve: () => void = () => undefined;
  #reject: (error: unknown) => void = () => undefined;

  constructor(target: string, headers: Readonly<Record<string, string>>) {
    this.target = target;
    this.headers = headers;
    this.done = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
  }

  receive(receiver: HttpBodyReceiver): void {
    this.receiver = receiver;
  }

  pauseReceiving(): void {}

  resumeReceiving(): void {}

  respond(): void {
    this.end();
  }

  open(): void {}

  send(): boolean {
    return true;
  }

  end(): void {
    this.ended = true;
    this.#resolve();
  }

  abort(): void {
    this.end();
  }

  fail(error: unknown): void {
    this.ended = true;
    this.#reject(error);
  }

  onCancel(): void {}

  onDrain(): void {}
}

export const gatewayRequests: FuzzTarget = {
  sample(random) {
    const route = random.pick(routes);
    const { typeName } = route[1].request;
    const values = Array.from({ length: 1 + random.below(3) }, () =>
      toJson(codecOf(typeName), randomMessage(random, typeName)),
    );
    const headers = random.pick(["", "5S", "1H"]);
    return Buffer.concat([
      Uint8Array.of(routes.indexOf(route)),
      latin1(`${headers}\n`),
      Buffer.from(values.join(random.pick(["", "\n"]))),
    ]);
  },
  async decode(input, random) {
    const [path = ""] = routes[(input[0] ?? 0) % routes.length] ?? [];
    const headEnd = input.indexOf(0x0a);
    const value = Buffer.from(input.subarray(1, Math.max(1, headEnd))).toString("latin1");
    const exchange = new Exchange(path, { "grpc-timeout": value, "grpc-metadata-x-bin": value });
    gateway(exchange);
    for (const chunk of inChunks(input.subarray(headEnd + 1), random)) exchange.receiver?.onData(chunk);
    exchange.receiver?.onEnd();
    await exchange.done;
  },
};
