/** HTTP/2 and gRPC, both ends of a connection, each with its HPACK. */

import {
  ChunkPool,
  ClientConnection,
  clientLimits,
  encodeHeaderBlock,
  grpcServices,
  HpackDecoder,
  type HttpHandler,
  type MethodHandler,
  nodeGunzip,
  type PeerInfo,
  ServerConnection,
  type ServiceTable,
  serverLimits,
  TimerWheel,
} from "@etcd-ts/grpc";
import { Flag, FrameType, preface } from "../../generator/frames.js";
import type { SeededRandom } from "../random-messages.js";
import { type FuzzTarget, inChunks, latin1 } from "../target.js";

type Pairs = readonly (readonly [name: string, value: string])[];

function frame(type: number, flags: number, id: number, payload: Uint8Array = new Uint8Array(0)): Uint8Array {
  const head = Buffer.alloc(9);
  head.writeUIntBE(payload.length, 0, 3);
  head.writeUInt8(type, 3);
  head.writeUInt8(flags, 4);
  head.writeUInt32BE(id, 5);
  return Buffer.concat([head, payload]);
}

function headers(id: number, flags: number, pairs: Pairs): Uint8Array {
  const block = encodeHeaderBlock(pairs.map(([name, value]) => ({ name, value })));
  return frame(FrameType.headers, flags | Flag.endHeaders, id, block);
}

function uint32(value: number): Uint8Array {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

/** A gRPC message with its prefix. */
function message(random: SeededRandom): Uint8Array {
  const body = random.bytes(random.pick([0, 1, 20, 300, 20_000]));
  return Buffer.concat([Uint8Array.of(random.chance(10) ? 1 : 0), uint32(body.length), body]);
}

/** Frames that either end may send at any time. */
function controlFrame(random: SeededRandom, id: number): Uint8Array {
  const { ping, priority, resetStream, settings, windowUpdate, goAway } = FrameType;
  return random.pick([
    () => frame(ping, random.below(2), 0, random.bytes(8)),
    () => frame(windowUpdate, 0, random.pick([0, id]), uint32(1 + random.below(2 ** 30))),
    () => frame(resetStream, 0, id, uint32(random.below(14))),
    () => frame(priority, 0, id, random.bytes(5)),
    () => frame(goAway, 0, 0, Buffer.concat([uint32(id), uint32(random.below(14)), random.bytes(random.below(9))])),
    () => frame(settings, 0, 0, Buffer.concat([Uint8Array.of(0, 1 + random.below(6)), uint32(random.below(2 ** 31))])),
    () => frame(settings, Flag.ack, 0),
  ])();
}

const echo: readonly MethodHandler[] = [
  { kind: "request", handle: (call, request) => call.respond(request.length, (target, at) => target.set(request, at)) },
  {
    kind: "stream",
    open: (call) => {
      call.onDrain(() => call.resumeReceiving());
      return {
        onMessage(bytes) {
          if (!call.send(bytes.length, (target, at) => target.set(bytes, at))) call.pauseReceiving();
        },
        onHalfClose: () => call.end({ code: 0, message: "" }),
      };
    },
  },
];
const paths = ["/test.Echo/Unary", "/test.Echo/Stream"];
const table: ServiceTable = new Map(echo.map((handler, i) => [paths[i] ?? "", handler]));
const services = grpcServices(table);
/** What is not gRPC: answered with its own body. */
const http: HttpHandler = (exchange) => {
  exchange.receive({
    onData: (bytes) => {
      exchange.open(200, {});
      exchange.send(bytes);
    },
    onEnd: () => exchange.end(),
  });
};
const peer: PeerInfo = { address: "127.0.0.1:1", tls: false, commonName: undefined };

function request(random: SeededRandom, id: number): Uint8Array {
  const always: Pairs = [
    [":method", random.pick(["POST", "GET"])],
    [":scheme", "http"],
    [":path", random.pick(paths)],
    [":authority", "test"],
    ["te", "trailers"],
    ["content-type", random.pick(["application/grpc", "application/grpc", "application/json"])],
  ];
  const sometimes: Pairs = [
    ["grpc-timeout", random.pick(["1S", "100m", "99999999H", "0n"])],
    ["x-trace-bin", "AAEC"],
    ["grpc-encoding", random.pick(["gzip", "identity"])],
    ["x-long", "v".repeat(300)],
  ];
  const pairs = [...always, ...sometimes.filter(() => random.chance(3))];
  const messages = Array.from({ length: random.below(3) }, () => frame(FrameType.data, 0, id, message(random)));
  const last = frame(FrameType.data, Flag.endStream, id, message(random));
  return Buffer.concat([headers(id, 0, pairs), ...messages, last]);
}

function response(random: SeededRandom, id: number): Uint8Array {
  const status: Pairs = [
    [":status", "200"],
    ["content-type", "application/grpc"],
  ];
  const trailers: Pairs = [
    ["grpc-status", String(random.below(18))],
    ["grpc-message", "not %E2%82%AC found"],
  ];
  if (random.chance(3)) return headers(id, Flag.endStream, [...status, ...trailers]);
  const data = frame(FrameType.data, 0, id, message(random));
  return Buffer.concat([headers(id, 0, status), data, headers(id, Flag.endStream, trailers)]);
}

/** Calls or answers on the first streams, control frames among them. */
function traffic(random: SeededRandom, exchange: (random: SeededRandom, id: number) => Uint8Array): Uint8Array[] {
  const frames: Uint8Array[] = [frame(FrameType.settings, 0, 0)];
  for (let id = 1; id < 2 + random.below(8); id += 2) {
    frames.push(exchange(random, id));
    if (random.chance(2)) frames.push(controlFrame(random, id));
  }
  return frames;
}

/** The connection's output is thrown away as fast as it comes. */
function receiveAll(
  { connection }: ServerConnection | ClientConnection,
  wheel: TimerWheel,
  chunks: Iterable<Uint8Array>,
  pool: ChunkPool,
): void {
  let nowMs = 0;
  const flush = (): void => {
    for (let sentBytes = -1; sentBytes !== 0;) {
      sentBytes = 0;
      for (const { bytes, lengthBytes } of connection.flush()) {
        sentBytes += lengthBytes;
        pool.release(bytes);
      }
      connection.sent(sentBytes);
    }
  };
  for (const chunk of chunks) {
    connection.receive(chunk, ++nowMs);
    flush();
  }
  // Whatever waits for the peer is given up in time.
  for (let minute = 0; minute < 3; minute++) {
    nowMs += 60_000;
    wheel.advance(nowMs);
    flush();
  }
  connection.close("the end");
  flush();
}

export const http2Server: FuzzTarget = {
  sample: (random) => Buffer.concat([latin1(preface), ...traffic(random, request)]),
  decode(input, random) {
    const [pool, wheel] = [new ChunkPool(), new TimerWheel(0)];
    const config = { services, http, limits: serverLimits, pool, timers: wheel, gunzip: nodeGunzip, peer };
    const server = new ServerConnection(config, { onOutput: () => undefined, onOver: () => undefined });
    server.connection.start();
    receiveAll(server, wheel, inChunks(input, random), pool);
  },
};

const receiver: Parameters<ClientConnection["open"]>[2] = { onMessage: () => undefined, onEnd: () => undefined };

export const http2Client: FuzzTarget = {
  sample: (random) => Buffer.concat(traffic(random, response)),
  decode(input, random) {
    const [pool, wheel] = [new ChunkPool(), new TimerWheel(0)];
    const identity = { scheme: "http", authority: "test", userAgent: "fuzz" } as const;
    const ignore = (): void => undefined;
    const client = new ClientConnection(
      { ...identity, limits: clientLimits, pool, timers: wheel, gunzip: nodeGunzip },
      { onOutput: ignore, onReady: ignore, onGoAway: ignore, onOver: ignore },
    );
    client.connection.start();
    for (let i = 0; i < 4; i++) client.open(paths[i % 2] ?? "", {}, receiver).sendLast(3, () => undefined);
    receiveAll(client, wheel, inChunks(input, random), pool);
  },
};

/** Strings in Huffman's code, and what they say. Source: RFC 7541 appendix C.4, C.6. */
const huffmanStrings = ["8cf1e3c2e5f23a6ba0ab90f4ff", "86a8eb10649cbf", "8825a849e95ba97d7f", "8925a849e95bb8e8b4bf"];

/** One field in each of the ways there are to write it. */
function field(random: SeededRandom): Uint8Array {
  const text = (): Uint8Array => {
    if (random.chance(2)) return Buffer.from(random.pick(huffmanStrings), "hex");
    const bytes = latin1("x".repeat(random.below(100)));
    return Buffer.concat([Uint8Array.of(bytes.length), bytes]);
  };
  return random.pick([
    () => Uint8Array.of(0x80 | (1 + random.below(66))),
    () => Buffer.concat([Uint8Array.of(0x40), text(), text()]),
    () => Buffer.concat([Uint8Array.of(0x40 | (1 + random.below(62))), text()]),
    () => Buffer.concat([Uint8Array.of(random.pick([0, 0x10]) | (1 + random.below(14))), text()]),
    () => Uint8Array.of(0x3f, 0x20 + random.below(0x40), 0x1e),
  ])();
}

/** Blocks of one connection: each finds the table that those before it have left. */
export const hpack: FuzzTarget = {
  sample: (random) => Buffer.concat(Array.from({ length: 1 + random.below(12) }, () => field(random))),
  decode(input, random) {
    const decoder = new HpackDecoder({ tableBytesMax: 4096, listBytesMax: 16_384, pairsMax: 100 });
    for (const block of inChunks(input, random)) decoder.decode(block, 0, block.length);
  },
};
