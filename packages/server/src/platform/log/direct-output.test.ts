import { expect, test, vi } from "vitest";
import { DirectOutput } from "./direct-output.js";

test("another output continues a half-written line, and each batch counts as whole", () => {
  let written = "";
  const outputUpTo = (lengthMax: number) =>
    new DirectOutput({
      write(bytes) {
        const part = Buffer.from(bytes.subarray(0, lengthMax - written.length));
        written += part;
        return part.length;
      },
    });
  const [full, other, done] = [outputUpTo(3), outputUpTo(100), vi.fn()];
  for (const line of ["first\n", "second\n"]) full.send({ bytes: Buffer.from(line), done });
  full.poll();
  full.moveTo(other);
  other.poll();
  expect(written).toBe("first\nsecond\n");
  expect(done.mock.calls).toEqual([[{ writtenBytes: 6 }], [{ writtenBytes: 7 }]]);
});
