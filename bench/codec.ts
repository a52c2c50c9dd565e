/**
 * The generated codecs beside protobufjs, in one run: a put of a 16-byte key and a 256-byte value, and the response to a
 * range of one key. Prints nanoseconds of CPU time for one message and the ratio.
 *
 *   node build/bench/codec.js [--rounds N]
 */

import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import {
  createRangeResponse,
  decodePutRequest,
  decodeRangeResponse,
  encodePutRequest,
  encodeRangeResponse,
  PutRequestSpans,
  scanPutRequest,
  sizePutRequest,
  sizeRangeResponse,
} from "@etcd-ts/api/etcdserverpb";
import protobuf from "protobufjs";

/** Handles one message, and returns something that depends on it. */
type Step = () => number;

/** Ways to do the same work, by name; the others are held against the first. */
interface Comparison {
  readonly work: string;
  readonly ways: Readonly<Record<string, Step>>;
}

const messagesPerRound = 200_000;

const key = new Uint8Array(16).fill(107);
const value = new Uint8Array(256).fill(118);
const put = { key, value, lease: 0n, prevKv: false };
const putBytes = bytesOf(sizePutRequest(put), (target) => encodePutRequest(put, target, 0));
const response = createRangeResponse({
  header: {
    clusterId: 14_841_639_068_965_178_418n,
    memberId: 10_276_657_743_932_975_437n,
    revision: 234_568,
    raftTerm: 4,
  },
  kvs: [{ key, value, createRevision: 123_456, modRevision: 234_567, version: 3, lease: 0n }],
  count: 1,
});
const responseBytes = bytesOf(sizeRangeResponse(response), (target) => encodeRangeResponse(response, target, 0));
const output = new Uint8Array(1 << 20);

export function run(args: readonly string[]): void {
  const rounds = Number(args[args.indexOf("--rounds") + 1] ?? 0) || 7;
  for (const { work, ways } of comparisons()) {
    const names = Object.keys(ways);
    const loops = Object.values(ways).map(loopOf);
    // Rounds alternate, so that a slow moment of the machine meets all ways.
    const times = loops.map((): number[] => []);
    for (let round = -2; round < rounds; round++) {
      loops.forEach((loop, i) => {
        const nanoseconds = measure(loop);
        if (round >= 0) times[i]?.push(nanoseconds);
      });
    }
    const [base = 0, ...others] = times.map(median);
    console.log(`${work}: ${names[0]} ${base.toFixed(0)} ns`);
    others.forEach((time, i) => {
      console.log(`  ${names[i + 1]} ${time.toFixed(0)} ns, ${(base / time).toFixed(1)}×`);
    });
  }
}

function comparisons(): readonly Comparison[] {
  const putType = theirType("PutRequest");
  const responseType = theirType("RangeResponse");
  const theirPut = putType.decode(putBytes);
  const theirResponse = responseType.decode(responseBytes);
  const spans = new PutRequestSpans();
  return [
    {
      work: "encode a put",
      ways: {
        protobufjs: () => putType.encode(theirPut).finish().length,
        "into the output buffer": () => encodePutRequest(put, output, room(sizePutRequest(put))),
        "into an array of its own": () => encodePutRequest(put, new Uint8Array(sizePutRequest(put)), 0),
      },
    },
    {
      work: "decode a put",
      ways: {
        protobufjs: () => (putType.decode(putBytes) as unknown as { key: Uint8Array }).key.length,
        "in place": () => {
          scanPutRequest(putBytes, 0, putBytes.length, spans);
          return spans.valueEnd;
        },
        "to a message with views": () => decodePutRequest(putBytes).key.length,
      },
    },
    {
      work: "encode the response to a range",
      ways: {
        protobufjs: () => responseType.encode(theirResponse).finish().length,
        "into the output buffer": () => encodeRangeResponse(response, output, room(sizeRangeResponse(response))),
      },
    },
    {
      work: "decode the response to a range",
      ways: {
        protobufjs: () => (responseType.decode(responseBytes) as unknown as { kvs: unknown[] }).kvs.length,
        "to a message with views": () => decodeRangeResponse(responseBytes).kvs.length,
      },
    },
  ];
}

const root = new protobuf.Root();
const library = dirname(createRequire(import.meta.url).resolve("protobufjs/package.json"));
root.resolvePath = (_origin, target) => join(target.startsWith("google/") ? library : "proto", target);
root.loadSync("etcdserverpb/rpc.proto");

function theirType(name: string): protobuf.Type {
  return root.lookupType(`etcdserverpb.${name}`);
}

let written = 0;

/** Where the next `size` bytes go: behind the last ones, or at the beginning again. */
function room(size: number): number {
  const at = written + size > output.length ? 0 : written;
  written = at + size;
  return at;
}

/** A loop of its own for each step: one loop for all would pay for calls that the compiler cannot see through. */
function loopOf(step: Step): (count: number) => number {
  const source = "return (count) => { let sum = 0; for (let i = 0; i < count; i++) sum += step(); return sum; }";
  return new Function("step", source)(step) as (count: number) => number;
}

function bytesOf(size: number, encode: (target: Uint8Array) => void): Uint8Array {
  const bytes = new Uint8Array(size);
  encode(bytes);
  return bytes;
}

/** CPU time, garbage collection included: other processes of the machine do not count. */
function measure(loop: (count: number) => number): number {
  const start = process.cpuUsage();
  const checksum = loop(messagesPerRound);
  const { user, system } = process.cpuUsage(start);
  if (!(checksum > 0)) throw new Error("nothing was done");
  return ((user + system) * 1000) / messagesPerRound;
}

function median(values: readonly number[]): number {
  return [...values].sort((a, b) => a - b)[values.length >> 1] ?? 0;
}

if (process.argv[1]?.endsWith("codec.js")) run(process.argv.slice(2));
