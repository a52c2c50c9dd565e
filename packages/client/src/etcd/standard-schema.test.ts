import { describe, expect, test } from "vitest";
import { z } from "zod";
import { parse } from "./standard-schema.js";

const upper = z.string().transform(async (text) => text.toUpperCase());
const codec = z.codec(z.string(), z.string(), { decode: async (text) => text.toUpperCase(), encode: (text) => text });

describe.each([
  ["a transform", upper],
  ["a pipe", upper.pipe(z.string())],
  ["a codec", codec],
  ["a preprocessor", z.preprocess(async (text) => text.toUpperCase(), z.string())],
  [
    "a check",
    z
      .string()
      .toUpperCase()
      .refine(async () => true),
  ],
])("%s of zod that is asynchronous", (_, inner) => {
  test.each([
    ["alone", inner, (text) => text],
    ["in a field", z.object({ field: inner }), (field) => ({ field })],
    ["in a nested field", z.object({ a: z.strictObject({ b: inner.optional() }) }), (b) => ({ a: { b } })],
    ["in a list of objects", z.array(z.object({ field: inner.nullable() })), (field) => [{ field }]],
    ["in a tuple", z.tuple([inner, z.number()]), (text) => [text, 1]],
    ["in a record", z.record(z.string(), inner), (key) => ({ key })],
    ["in a union", z.union([z.number(), z.object({ field: inner })]), (field) => ({ field })],
    ["in an intersection", z.object({ a: inner }).and(z.object({ b: z.number() })), (a) => ({ a, b: 1 })],
    ["with a default and a fallback", z.object({ a: inner.default("").catch("") }), (a) => ({ a })],
    ["before a check of its object", z.object({ a: inner }).refine(({ a }) => a.length > 0), (a) => ({ a })],
  ])("accepts a valid value %s", async (_, schema, shape) => {
    expect(await parse(schema, shape("a"))).toEqual(shape("A"));
  });
});

test("a branch of a union that does not apply refuses no value", async () => {
  const schema = z.literal("").or(z.string().transform((url) => new URL(url).href));
  expect(await parse(schema, "")).toBe("");
});

test("a deeply nested value is read", async () => {
  const value = JSON.parse(`${"[".repeat(20_000)}${"]".repeat(20_000)}`);
  expect((await parse(z.any(), value)) === value).toBe(true);
});
