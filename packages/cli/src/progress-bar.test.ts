import { expect, it } from "vitest";
import { ProgressBar, progressText } from "./progress-bar.js";

it("tells how far the work is, within the terminal's width", () => {
  const bar = `======>${"-".repeat(21)}`;
  expect(progressText(25, 500, { total: 100, unit: "count" }, 50)).toBe(`25 / 100 [${bar}]  25% 50/s`);
  expect(progressText(100, 500, { total: 100, unit: "count" }, 26)).toBe("100 / 100 100% 200/s");
  expect(progressText(2_000_000, 1000, { total: 0, unit: "bytes" }, 80)).toBe("2.0 MB 2.0 MB/s");
  for (let columns = 1; columns < 120; columns++) {
    expect(progressText(12_345, 1000, { total: 99_999, unit: "bytes" }, columns).length).toBeLessThan(columns);
  }
});

it("draws a few times a second, and the end always", () => {
  let now = 0;
  const written: string[] = [];
  const terminal = { columns: 80, write: (text: string) => void written.push(text) };
  const bar = new ProgressBar(terminal, { total: 1000, unit: "count", now: () => now });
  for (; now < 1000; now++) bar.show(now + 1);
  expect(written.length).toBe(10);
  bar.end();
  expect(written.slice(10).join("")).toMatch(/^\r1000 \/ 1000 \[=+\] 100% 1000\/s.*\n$/);
});

it("follows a total that grows", () => {
  const written: string[] = [];
  const terminal = { columns: 80, write: (text: string) => void written.push(text) };
  const bar = new ProgressBar(terminal, { total: 10, unit: "count", now: () => 0 });
  bar.show(10);
  bar.show(50, 200);
  bar.end();
  expect(written[1]).toMatch(/^\r50 \/ 200 .* 25%/);
});
