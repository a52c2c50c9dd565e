/** A client that sends what it likes, and reads or not. */

import { connect, type Socket } from "node:net";
import { encodeHeaderBlock } from "@etcd-ts/grpc";
import { Connection } from "../generator/connection.js";
import { Flag, FrameType, preface } from "../generator/frames.js";
import type { Victim } from "./attack.js";

type Pairs = readonly (readonly [name: string, value: string])[];

const connectMsMax = 20_000;

/** Undefined when the server does not take it. Its end is nobody's concern. */
export function dial({ host, port }: Pick<Victim, "host" | "port">, reads = true): Promise<Socket | undefined> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, noDelay: true });
    const timer = setTimeout(() => socket.destroy(), connectMsMax);
    socket.on("error", () => resolve(undefined));
    socket.on("close", () => resolve(undefined));
    socket.on("connect", () => {
      clearTimeout(timer);
      if (reads) socket.resume();
      resolve(socket);
    });
  });
}

/** Writes unless the connection has ended, and waits until the system has taken it. */
export function send(socket: Socket, bytes: Uint8Array | string): Promise<void> {
  return new Promise((resolve) => {
    if (socket.destroyed) return resolve();
    const done = (): void => {
      socket.off("close", done);
      resolve();
    };
    socket.once("close", done);
    socket.write(bytes, done);
  });
}

export function frame(type: number, flags: number, id: number, payload: Uint8Array = new Uint8Array(0)): Uint8Array {
  const head = Buffer.alloc(9);
  head.writeUIntBE(payload.length, 0, 3);
  head.writeUInt8(type, 3);
  head.writeUInt8(flags, 4);
  head.writeUInt32BE(id, 5);
  return Buffer.concat([head, payload]);
}

/** SETTINGS with these entries, in this order. */
export function settings(entries: readonly (readonly [id: number, value: number])[]): Uint8Array {
  const payload = Buffer.alloc(6 * entries.length);
  entries.forEach(([id, value], i) => {
    payload.writeUInt16BE(id, 6 * i);
    payload.writeUInt32BE(value, 6 * i + 2);
  });
  return frame(FrameType.settings, 0, 0, payload);
}

/** What begins every connection. */
export const greeting: Uint8Array = Buffer.concat([Buffer.from(preface, "latin1"), settings([])]);

/** Opens a gRPC call. */
export function callHeaders(id: number, path: string, more: Pairs = []): Uint8Array {
  const pairs: Pairs = [
    [":method", "POST"],
    [":scheme", "http"],
    [":path", path],
    [":authority", "hostile"],
    ["content-type", "application/grpc"],
    ["te", "trailers"],
    ...more,
  ];
  const block = encodeHeaderBlock(pairs.map(([name, value]) => ({ name, value })));
  return frame(FrameType.headers, Flag.endHeaders, id, block);
}

/** A gRPC message in frames; ends the client's side of the call if `isLast`. */
export function callMessage(id: number, body: Uint8Array, { isLast = true, compressed = false } = {}): Uint8Array {
  const head = Buffer.alloc(5);
  head.writeUInt8(compressed ? 1 : 0, 0);
  head.writeUInt32BE(body.length, 1);
  const bytes = Buffer.concat([head, body]);
  const frames: Uint8Array[] = [];
  for (let at = 0; at < bytes.length; at += 16_384) {
    const flags = isLast && at + 16_384 >= bytes.length ? Flag.endStream : 0;
    frames.push(frame(FrameType.data, flags, id, bytes.subarray(at, at + 16_384)));
  }
  return Buffer.concat(frames);
}

export interface Call {
  readonly path: string;
  readonly message: Uint8Array;
}

/** Many callers, each of whom makes its next call when the last one has ended, however it has. */
export async function callInLoops(
  victim: Victim,
  {
    connections,
    callers,
    endsAtMs,
  }: { readonly connections: number; readonly callers: number; readonly endsAtMs: number },
  next: (i: number) => Call,
): Promise<void> {
  let count = 0;
  const use = async (): Promise<void> => {
    while (performance.now() < endsAtMs) {
      let fail: () => void = () => undefined;
      const failed = new Promise<void>((resolve) => {
        fail = resolve;
      });
      const connection = await Connection.open(victim, fail).catch(() => undefined);
      if (connection === undefined) {
        await new Promise((resolve) => setTimeout(resolve, 100));
        continue;
      }
      const call = (): void => {
        if (performance.now() >= endsAtMs) return fail();
        const { path, message } = next(count++);
        connection.unary(path, message, message.length, {
          onMessage: () => undefined,
          onEnd: () => setImmediate(call),
        });
      };
      for (let i = 0; i < callers; i++) call();
      const timer = setTimeout(fail, endsAtMs - performance.now());
      await failed;
      clearTimeout(timer);
      connection.close();
    }
  };
  await Promise.all(Array.from({ length: connections }, use));
}
