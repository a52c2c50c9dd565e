import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { enumDescriptors, messageDescriptors } from "./gen/descriptors.js";
import { kv, methodsByPath, toJson } from "./index.js";
import { JsonStream, jsonStepBytes } from "./json-stream.js";

/** The whole text, written into room for `targetBytes` at a time. */
function streamed(typeName: string, pieces: readonly Uint8Array[], targetBytes: number): string {
  const stream = new JsonStream(typeName, pieces);
  const target = new Uint8Array(targetBytes);
  let text = "";
  while (!stream.ended) {
    const end = stream.fill(target, 0);
    expect(end).toBeGreaterThan(0);
    text += Buffer.from(target.subarray(0, end)).toString("latin1");
  }
  return Buffer.from(text, "latin1").toString();
}

/** Any message of a type, by its descriptor. */
function messages(typeName: string, depth: number): fc.Arbitrary<object> {
  const fields: Record<string, fc.Arbitrary<unknown>> = {};
  for (const field of messageDescriptors[typeName]!) {
    const one = (): fc.Arbitrary<unknown> => {
      switch (field.kind) {
        case "bool":
          return fc.boolean();
        case "string":
          return fc.oneof(fc.string({ unit: "grapheme" }), fc.constant('\u0000\b\n\u001f"\\\u007f<é𝄞'));
        case "bytes":
          return fc.uint8Array({ maxLength: 300 });
        case "uint32":
          return fc.integer({ min: 0, max: 2 ** 32 - 1 });
        case "enum":
          return fc.constantFrom(...Object.values(enumDescriptors[field.type!]!), 99, -1);
        case "int64":
          return field.exact ? fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }) : fc.integer({ min: -9 });
        case "uint64":
          return field.exact ? fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }) : fc.nat({ max: Number.MAX_SAFE_INTEGER });
        case "message":
          return depth === 0 ? fc.constant(undefined) : messages(field.type!, depth - 1);
      }
    };
    if (field.repeated) {
      fields[field.property] = depth === 0 ? fc.constant([]) : fc.array(one(), { maxLength: 4 });
    } else if (field.oneof !== undefined) {
      const value = one().map((value) => (value === undefined ? undefined : { kind: field.property, value }));
      const other = fields[field.oneof];
      fields[field.oneof] = other === undefined ? value : fc.oneof(other, value);
    } else fields[field.property] = field.presence ? fc.option(one(), { nil: undefined }) : one();
  }
  return fc.record(fields);
}

/** Cuts bytes at some places. */
function cut(bytes: Uint8Array, places: readonly number[]): Uint8Array[] {
  const ends = [...places.map((place) => place % (bytes.length + 1)), bytes.length].sort((a, b) => a - b);
  return ends.map((end, index) => bytes.subarray(ends[index - 1] ?? 0, end));
}

describe("JsonStream", () => {
  it.each([...methodsByPath.values()].map((method) => [method.path, method.response] as const))(
    "writes answers of %s as toJson does, however they are cut",
    (_, codec) => {
      const property = fc.property(
        messages(codec.typeName, 3),
        fc.array(fc.nat()),
        fc.integer({ min: jsonStepBytes, max: 1000 }),
        (message, places, targetBytes) => {
          const bytes = new Uint8Array(codec.size(message));
          codec.encode(message, bytes, 0);
          const expected = toJson(codec, codec.decode(bytes));
          expect(streamed(codec.typeName, cut(bytes, places), targetBytes)).toBe(expected);
        },
      );
      fc.assert(property, { numRuns: 30 });
    },
  );

  it("refuses fields out of order: the text would have a name twice", () => {
    const [more, count] = [Uint8Array.of(0x18, 1), Uint8Array.of(0x20, 1)];
    expect(streamed(kv.range.response.typeName, [more, count], 200)).toBe('{"more":true,"count":"1"}');
    expect(() => streamed(kv.range.response.typeName, [count, more], 200)).toThrow("in order");
  });
});
