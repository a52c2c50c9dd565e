import { expect, onTestFinished, test } from "vitest";
import { DirectOutput } from "./direct-output.js";
import { LineWriter } from "./line-writer.js";

/** A target that accepts `room` bytes, and then fails with `code`. */
function setUp(code: string, room: number, delayMs = 0) {
  const seen = { room, text: "", dropped: 0, failures: [] as string[] };
  const write = (bytes: Uint8Array) => {
    if (seen.room === 0) throw Object.assign(new Error(code), { code });
    const taken = Buffer.from(bytes.subarray(0, seen.room));
    seen.room -= taken.length;
    seen.text += taken;
    return taken.length;
  };
  const output = new DirectOutput({ write });
  const options = { waitingBytesMax: 5000, delayMs, gapLine: (count: number) => `gap ${count}\n` };
  const lines = new LineWriter(output, { ...options, onFailure: (error) => seen.failures.push(error) });
  lines.onDropped = (count) => {
    seen.dropped += count;
  };
  onTestFinished(() => lines.close());
  return { seen, lines, other: new LineWriter(output, options) };
}

test("a stalled reader gets the first lines, and then the number of the rest, without a further line", async () => {
  const { seen, lines } = setUp("EAGAIN", 1);
  for (let n = 0; n < 100; n++) lines.write(`${n}\n`);
  seen.room = 1000;
  await expect.poll(() => seen.text).toBe("0\n1\n2\n3\n4\n5\n6\n7\n8\n9\ngap 90\n");
  expect(seen).toMatchObject({ dropped: 90, failures: [] });
});

test("the last line is kept although the queue is full", async () => {
  const { seen, lines } = setUp("EAGAIN", 0);
  for (let n = 0; n < 100; n++) lines.write(`${n}\n`);
  lines.writeBeyondLimit("fatal\n");
  seen.room = 1000;
  await lines.close();
  expect(seen.text).toMatch(/9\ngap 90\nfatal\n$/);
});

test.each([0, 100])("each line that a failure loses is counted once, with a delay of %i ms", async (delayMs) => {
  const { seen, lines } = setUp("ENOSPC", 6, delayMs);
  for (const line of ["one\n", "two\n", "three\n", "four\n"]) lines.write(line);
  lines.flush();
  seen.room = 1000;
  lines.write("five\n");
  await lines.close();
  expect(seen).toMatchObject({ text: "one\ntw\ngap 3\nfive\n", dropped: 3, failures: ["ENOSPC"] });
});

test("two writers of one stream do not mix their lines", () => {
  const { seen, lines, other } = setUp("EAGAIN", 2);
  lines.write("first\n");
  seen.room = 1000;
  other.write("second\n");
  expect(seen.text).toBe("first\nsecond\n");
});
