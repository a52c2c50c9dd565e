/** Calls on a connection of their own, without retries, and without decoding what nobody reads. */

import { type MessageCodec, messageBytes } from "@etcd-ts/api";
import { GrpcChannel, unary } from "@etcd-ts/grpc";

type ClientCall = ReturnType<GrpcChannel["open"]>;
type ClientCallOptions = Parameters<GrpcChannel["open"]>[1];

export interface Address {
  readonly host: string;
  readonly port: number;
}

interface Callable<Request, Init, Response> {
  readonly path: string;
  readonly request: MessageCodec<Request, Init>;
  readonly response: { decode(bytes: Uint8Array): Response };
}

export const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

export class Wire {
  readonly channel: GrpcChannel;

  private constructor({ host, port }: Address) {
    this.channel = new GrpcChannel({ target: { host, port } });
  }

  static async open(address: Address): Promise<Wire> {
    const wire = new Wire(address);
    await wire.channel.connect();
    return wire;
  }

  async call<Request, Init, Response>(
    method: Callable<Request, Init, Response>,
    request: NoInfer<Init>,
    options: ClientCallOptions = {},
  ): Promise<Response> {
    const decode = (message: Uint8Array): Response => method.response.decode(message.slice());
    const encoded = writerOf(messageBytes(method.request, request));
    return (await unary(this.channel, method.path, { ...encoded, decode }, options)).message;
  }

  /** Sends an encoded request and drops the response. */
  async send(path: string, request: Uint8Array, options: ClientCallOptions = {}): Promise<void> {
    await unary(this.channel, path, { ...writerOf(request), decode: () => undefined }, options);
  }
}

/** False when the sender must wait for `onDrain`. */
export function sendOn(call: ClientCall, message: Uint8Array): boolean {
  const { sizeBytes, write } = writerOf(message);
  return call.send(sizeBytes, write);
}

function writerOf(message: Uint8Array): { sizeBytes: number; write: (target: Uint8Array, offset: number) => void } {
  return { sizeBytes: message.length, write: (target, offset) => target.set(message, offset) };
}
