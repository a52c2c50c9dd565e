import { compressSync, uncompressSync } from "lz4-napi";
import { expect, onTestFinished, test, vi } from "vitest";
import { portableLz4 } from "../../storage/blocks/lz4.js";
import { drawFrom } from "../../storage/blocks/testing/block-fixture.js";
import { startWasmDecoder } from "./lz4-wasm.js";

const decoders = [startWasmDecoder(), portableLz4.decode];
const cases = Number(process.env.LZ4_CASES ?? 1500);

/** Noise and repetitions, with lengths and distances on both sides of the decoders' thresholds. */
function sample(draw) {
  const bytes = Buffer.alloc(draw(draw(100) === 0 ? 100_000 : [20, 300, 3000][draw(3)]) * (1 + draw(2)));
  for (let at = 0; at < bytes.length;) {
    const distance = draw(3) === 0 ? 0 : draw(Math.min(at, [4, 40, 70_000][draw(3)]) + 1);
    for (let left = 1 + draw([20, 100, 600][draw(3)]); left > 0 && at < bytes.length; left--, at++) {
      bytes[at] = distance === 0 ? draw(256) : bytes[at - distance];
    }
  }
  return bytes;
}

function nativeResult(packed) {
  try {
    return uncompressSync(packed);
  } catch {
    return undefined;
  }
}

test("both decoders give any part of what either compressor was given", () => {
  const draw = drawFrom(1);
  for (let i = 0; i < cases; i++) {
    const original = sample(draw);
    const packed = i % 2 === 0 ? compressSync(original) : portableLz4.compress(original);
    expect(original.equals(uncompressSync(packed))).toBe(true);
    const end = draw(2) === 0 ? original.length : draw(original.length + 1);
    const start = draw(2) * draw(end + 1);
    for (const decode of decoders) expect(original.subarray(start, end).equals(decode(packed, start, end))).toBe(true);
  }
});

test("on damaged input the decoders agree with each other, and with lz4-napi where that accepts it", () => {
  const draw = drawFrom(2);
  let accepted = 0;
  for (let i = 0; i < cases; i++) {
    const original = sample(draw);
    let packed = compressSync(original);
    for (let left = draw(4); left > 0; left--) packed[4 + draw(packed.length - 4)] = [0, 255, draw(256)][draw(3)];
    if (draw(3) === 0) packed = packed.subarray(0, draw(packed.length));
    const size = original.length + draw(2) * draw(100);
    const whole = Buffer.from(portableLz4.decode(packed, 0, size));
    for (const end of [size, draw(size + 1)]) {
      for (const decode of decoders) expect(whole.subarray(0, end).equals(decode(packed, 0, end))).toBe(true);
    }
    const native = nativeResult(packed);
    if (native === undefined) continue;
    accepted++;
    expect(whole.subarray(0, native.length).equals(native)).toBe(true);
  }
  expect(accepted / cases).toBeGreaterThan(0.2);
  expect(accepted / cases).toBeLessThan(0.8);
});

test("no byte of an earlier result shows through what cannot be decoded", () => {
  const packed = compressSync(Buffer.alloc(1000, "secret"));
  for (const decode of decoders) {
    decode(packed, 0, 1000);
    expect(decode(new Uint8Array(packed.length), 0, 1000)).toEqual(new Uint8Array(1000));
  }
});

test("values around the size of the WebAssembly memory are decoded", () => {
  const original = Buffer.alloc(5 << 20, "abc");
  const packed = compressSync(original);
  for (const spare of [65, 64, 63, 1, 0, -1, -100_000]) {
    const end = (4 << 20) - packed.length - spare;
    expect(original.subarray(0, end).equals(decoders[0](packed, 0, end))).toBe(true);
  }
});

test("without WebAssembly there is no decoder, and no exception", () => {
  vi.stubGlobal("WebAssembly", undefined);
  onTestFinished(() => vi.unstubAllGlobals());
  expect(startWasmDecoder()).toBeUndefined();
});
