import { randomBytes } from "node:crypto";
import { expect, test } from "vitest";
import { nodeClock } from "../../platform/clock.js";
import { nodeCompression } from "../../platform/encoding/compression.js";
import { nodeDigest } from "../../platform/encoding/digest.js";
import { Slices } from "../../scheduler/slices.js";
import { BodyReader, readRowStream, writeRowStream } from "./row-stream.js";

const codec = { digest: nodeDigest, compression: nodeCompression };
const row = (bucket: string, key: string, value: Buffer | string) => [bucket, Buffer.from(key), Buffer.from(value)];
const described = (rows) => rows.map(([bucket, key, value]) => `${bucket} ${key} ${nodeDigest.sha256(value)}`);

async function write(rows, check = () => {}): Promise<Buffer> {
  const source = {
    *visit(wanted, visitor) {
      for (const [bucket, key, value] of rows) if (bucket === wanted) yield visitor(key, value);
    },
  };
  const pieces = [];
  for await (const piece of writeRowStream(codec, source, { slices: new Slices(nodeClock), check })) pieces.push(piece);
  return Buffer.concat(pieces);
}

async function read(stream: Buffer, { pieceBytes = 65_537, bytesMax = 1e9 } = {}) {
  async function* pieces() {
    for (let at = 0; at < stream.length; at += pieceBytes) yield stream.subarray(at, at + pieceBytes);
  }
  const body = new BodyReader(pieces());
  if (!(await body.isRowStream())) throw Object.assign(new Error("an image"), { name: "ImageFormatError" });
  const rows = [];
  await readRowStream(codec, body, bytesMax, (bucket, key, value) => void rows.push(row(bucket, key, value)));
  return rows;
}

const small = [row("key", "a", "pod ".repeat(50)), row("key", "b", ""), row("meta", "c", "1")];

test("rows of any size arrive in order; those that can be compressed are, and the others do not grow", async () => {
  const rows = [
    row("key", "text", "pod ".repeat(600_000)),
    ...Array.from({ length: 30 }, (_, i) => row("key", `random${i}`, randomBytes(100_000))),
    ...small,
  ];
  const stream = await write(rows);
  expect(stream.length).toBeLessThan(3_020_000);
  expect(described(await read(stream))).toEqual(described(rows));
  expect(await read(await write(small), { pieceBytes: 1 })).toEqual(small);
});

test("a stream that is cut, longer, too large or changed in any byte is refused", async () => {
  const stream = await write(small);
  const refused = (reading) => expect(reading).rejects.toMatchObject({ name: "ImageFormatError" });
  await refused(read(Buffer.concat([stream, Buffer.of(0)])));
  await refused(read(stream, { bytesMax: 100 }));
  for (let at = 0; at < stream.length; at++) {
    await refused(read(stream.subarray(0, at)));
    await refused(read(Buffer.from(stream).fill(stream[at] ^ 0xff, at, at + 1)));
  }
});

test("no row is read once the database is given up", async () => {
  let checks = 0;
  const check = () => {
    if (++checks === 2) throw new Error("given up");
  };
  await expect(write(small, check)).rejects.toThrow("given up");
});
