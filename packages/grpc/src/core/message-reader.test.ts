import { randomBytes } from "node:crypto";
import { expect, test } from "vitest";
import { MessageReader } from "./message-reader.js";

/** A message of this many bytes, all the same, with its prefix. */
function frame(size: number, fill: number): Uint8Array {
  const bytes = new Uint8Array(5 + size).fill(fill);
  new DataView(bytes.buffer).setUint32(1, size);
  bytes[0] = 0;
  return bytes;
}

function newReader(): MessageReader {
  return new MessageReader({ sizeMax: 1 << 20, encoding: undefined, gunzip: undefined, server: true });
}

/** Bytes of the arrays that are made meanwhile. */
function bytesAllocated(work: () => void): number {
  const RealArray = Uint8Array;
  let allocated = 0;
  globalThis.Uint8Array = class extends RealArray {
    constructor(...args: [number]) {
      super(...args);
      if (typeof args[0] === "number") allocated += args[0];
    }
    static override [Symbol.hasInstance](value: unknown): boolean {
      return value instanceof RealArray;
    }
  } as typeof Uint8Array;
  try {
    work();
  } finally {
    globalThis.Uint8Array = RealArray;
  }
  return allocated;
}

test("messages come whole and in order, wherever the data are cut and whenever the sink stops", () => {
  const sizes = [0, 3, 60, 300, 0, 7, 1000];
  const data = Buffer.concat(sizes.map((size, i) => frame(size, i)));
  for (let part = 1; part <= data.length; part += part < 20 ? 1 : 97) {
    for (const stops of [false, true]) {
      const reader = newReader();
      const seen: number[] = [];
      let isStopped = false;
      const onMessage = (message: Uint8Array): boolean => {
        expect(isStopped).toBe(false);
        seen.push(message.length);
        isStopped = stops;
        return !stops;
      };
      for (let at = 0; at < data.length; at += part) {
        const end = Math.min(data.length, at + part);
        isStopped = false;
        expect(reader.push(data, at, end, { onMessage })).toBeUndefined();
      }
      while (seen.length < sizes.length) {
        isStopped = false;
        expect(reader.resume({ onMessage })).toBeUndefined();
      }
      expect([seen, reader.heldBytes]).toEqual([sizes, 0]);
    }
  }
});

test.each([1000, 16_384, 32_768, 50_001, 200_000])("large messages in parts of %i bytes keep every byte", (part) => {
  const messages = [7, 49_147, 65_531, 65_532, 300_000, 0, 1 << 20, 9].map((size) => randomBytes(size));
  const data = Buffer.concat(messages.flatMap((body) => [frame(body.length, 0).subarray(0, 5), body]));
  for (const partsPerPush of [1, 3, 40]) {
    const reader = newReader();
    const seen: Uint8Array[] = [];
    const sink = { onMessage: (message: Uint8Array) => seen.push(message) > 0 };
    for (let at = 0; at < data.length; at += part) {
      const end = Math.min(data.length, at + part);
      if ((at / part) % partsPerPush === 0) reader.push(data, at, end, sink);
      else reader.hold(data, at, end);
    }
    reader.resume(sink);
    expect(seen.map((message, i) => Buffer.compare(message, messages[i]))).toEqual(messages.map(() => 0));
    expect(reader.heldBytes).toBe(0);
  }
});

test.each([8, 32, 56])("%i frames of an unfinished message allocate little more than their size", (frames) => {
  const reader = newReader();
  const data = frame(1 << 20, 1);
  const allocated = bytesAllocated(() => {
    for (let i = 0; i < frames; i++) reader.push(data, i * 16_384, (i + 1) * 16_384, { onMessage: () => true });
  });
  expect(reader.heldBytes).toBe(frames * 16_384);
  expect(allocated).toBeLessThanOrEqual(reader.heldBytes + 32_768);
});

test("only a message that is cut is copied", () => {
  const reader = newReader();
  const data = Buffer.concat(Array.from({ length: 500 }, (_, i) => frame(60, i)));
  let seen = 0;
  const allocated = bytesAllocated(() => {
    for (let at = 0; at < data.length; at += 16_384) {
      reader.push(data, at, Math.min(data.length, at + 16_384), { onMessage: () => ++seen > 0 });
    }
  });
  expect(seen).toBe(500);
  expect(allocated).toBeLessThan(200);
});

test("a message that was put together may be kept, and stays as it is", () => {
  const reader = newReader();
  const data = Buffer.concat([frame(5000, 1), frame(10, 2), frame(5000, 3), frame(10, 4)]);
  const kept: Uint8Array[] = [];
  const onMessage = (message: Uint8Array, mayKeep: boolean): boolean => {
    if (mayKeep) kept.push(message);
    return true;
  };
  for (let at = 0; at < data.length; at += 3000) {
    const part = data.slice(at, at + 3000);
    reader.push(part, 0, part.length, { onMessage });
    part.fill(9);
  }
  expect(kept.map((message) => [message.length, message.every((byte) => byte === message[0])])).toEqual([
    [5000, true],
    [5000, true],
  ]);
  expect(kept.map((message) => message[0])).toEqual([1, 3]);
});

test("messages that wait while the sink takes none are copied a few times, however many there are", () => {
  const reader = newReader();
  const count = 1000;
  const messages = Array.from({ length: count }, (_, i) => frame(60, i));
  const allocated = bytesAllocated(() => {
    for (const bytes of messages) reader.hold(bytes, 0, bytes.length);
  });
  expect(reader.heldBytes).toBe(count * 65);
  expect(allocated).toBeLessThan(8 * reader.heldBytes);
  const seen: number[] = [];
  expect(reader.resume({ onMessage: (message) => seen.push(message[59] as number) > 0 })).toBeUndefined();
  expect(seen).toEqual(Array.from({ length: count }, (_, i) => i & 0xff));
});
