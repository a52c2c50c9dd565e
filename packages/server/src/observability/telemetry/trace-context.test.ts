import { expect, test } from "vitest";
import { readTraceParent } from "./trace-context.js";

const trace = "0af7651916cd43dd8448eb211c80319c";
const span = "b7ad6b7169203331";

test("a context as the standard has it", () => {
  const context = readTraceParent(`00-${trace}-${span}-01`);
  expect(Buffer.from(context?.traceId ?? []).toString("hex")).toBe(trace);
  expect(Buffer.from(context?.spanId ?? []).toString("hex")).toBe(span);
  expect(context?.isSampled).toBe(true);
  expect(readTraceParent(`00-${trace}-${span}-02`)?.isSampled).toBe(false);
});

test("a later version may have more behind it, this one not", () => {
  expect(readTraceParent(`cc-${trace}-${span}-01-what`)).toBeDefined();
  expect(readTraceParent(`00-${trace}-${span}-01-what`)).toBeUndefined();
});

test.each([
  "",
  `ff-${trace}-${span}-01`,
  `00-${trace.toUpperCase()}-${span}-01`,
  `00-${"0".repeat(32)}-${span}-01`,
  `00-${trace}-${"0".repeat(16)}-01`,
  `00-${trace}-${span}`,
])("%j is none", (text) => expect(readTraceParent(text)).toBeUndefined());
