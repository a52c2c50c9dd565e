import { crc32c } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { BlockReader, BlockWriter } from "./checksum-blocks.js";
import { AppendStreamDecoder, MessageStreamDecoder, StreamFormatError } from "./stream-codec.js";

const texts = ["amount=100", "x", "the last block"];
const writer = new BlockWriter(crc32c);
const blocks = texts.map((text) => {
  const block = Buffer.alloc(100);
  return block.subarray(
    0,
    writer.encode((_target, at) => at + block.write(text, at), block, 0),
  );
});
const stream = Buffer.concat(blocks);

function read(bytes: Uint8Array, chunkBytes: number) {
  let text = "";
  const reader = new BlockReader(crc32c, (piece) => (text += Buffer.from(piece)));
  for (let at = 0; at < bytes.length; at += chunkBytes) {
    if (!reader.push(bytes.subarray(at, at + chunkBytes))) return { text, isDamaged: true };
  }
  return { text, isDamaged: false };
}

test("the data arrive however the stream is cut", () => {
  for (let size = 1; size <= stream.length; size++)
    expect(read(stream, size)).toEqual({ text: texts.join(""), isDamaged: false });
});

test("every flipped bit is found, and nothing of its block is delivered", () => {
  for (let bit = 0; bit < 8 * stream.length; bit++) {
    const damaged = Uint8Array.from(stream);
    damaged[bit >> 3] ^= 1 << (bit & 7);
    const intact = texts.filter((_, i) => Buffer.concat(blocks.slice(0, i + 1)).length <= bit >> 3).join("");
    expect(read(damaged, 5)).toEqual({ text: intact, isDamaged: true });
  }
});

test("a lost block is found", () => {
  expect(read(Buffer.concat([blocks[0], blocks[2]]), 100)).toEqual({ text: texts[0], isDamaged: true });
});

test("a reader that expects no blocks refuses them", () => {
  expect(() => new MessageStreamDecoder(() => {}).push(stream)).toThrow(StreamFormatError);
  expect(() => new AppendStreamDecoder(1n, 2n, () => {}).push(stream)).toThrow(StreamFormatError);
});
