import { expect, test } from "vitest";
import { ImageFile } from "./image-file.js";
import { ImageReader } from "./image-reader.js";
import { layOutImage, writeImage } from "./image-writer.js";

function opened(bytes) {
  const counts = { calls: 0, bytes: 0 };
  const readNow = (offset, target) => {
    // A view that outlives its read shows these.
    new Uint8Array(target.buffer).fill(0xff);
    const part = bytes.subarray(offset, offset + target.length);
    target.set(part);
    counts.calls++;
    counts.bytes += part.length;
    return part.length;
  };
  return { counts, image: new ImageFile({ read: expect.unreachable, readNow }, bytes.length) };
}

function resultOf(task) {
  for (let step = task.next(); ; step = task.next()) if (step.done) return step.value;
}

const pages = 1024;

test.each([
  ["in order", 1, { calls: 30, bytes: 1.1 }],
  ["in any order", 389, { calls: pages, bytes: 2.1 }],
])("pages that lie %s take few calls and bytes", (_, stride, limits) => {
  const bytes = Buffer.alloc(pages * 4096);
  for (let page = 0; page < pages; page++) bytes.writeUInt16LE(page, page * 4096 + 4094);
  const { image, counts } = opened(bytes);
  for (let number = 0; number < pages; number++) {
    const page = (number * stride) % pages;
    image.read(page * 4096, 16);
    expect(Buffer.from(image.read(page * 4096, 4096)).readUInt16LE(4094)).toBe(page);
  }
  expect(counts.calls).toBeLessThanOrEqual(limits.calls);
  expect(counts.bytes).toBeLessThanOrEqual(limits.bytes * bytes.length);
  expect([image.read(bytes.length - 5, 16).length, image.read(bytes.length + 5, 16).length]).toEqual([5, 0]);
});

test("the reader keeps no view of a page that it has left", () => {
  const rows = Array.from({ length: 400 }, (_, at) => [`key${1000 + at}`, "v".repeat(at === 200 ? 300_000 : at * 9)]);
  function* source(_bucket, visit) {
    for (const [key, value] of rows) visit(Buffer.from(key), Buffer.from(value));
    yield;
  }
  const { image } = opened(Buffer.concat([...writeImage(resultOf(layOutImage(["a", "b"], source)), source)]));
  const reader = resultOf(ImageReader.open((offset, length) => image.read(offset, length)));
  expect(Array.from(reader.rows("b"), (row) => row.map((part) => Buffer.from(part).toString()))).toEqual(rows);
});
