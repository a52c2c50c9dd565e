import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { decodeUtf8, encodeUtf8, sizeUtf8 } from "./utf8.js";

describe("utf8", () => {
  it("writes what TextEncoder writes, lone surrogates included", () => {
    fc.assert(
      fc.property(
        fc.string({ unit: fc.integer({ min: 0, max: 0xffff }).map((u) => String.fromCharCode(u)) }),
        (text) => {
          const expected = new TextEncoder().encode(text);
          expect(sizeUtf8(text)).toBe(expected.length);
          expect(encodeUtf8(text)).toEqual(expected);
        },
      ),
    );
  });

  it("reads well-formed text of any length", () => {
    fc.assert(
      fc.property(fc.string({ unit: "binary", maxLength: 300 }), fc.nat(3000), (text, padding) => {
        const long = text + "x".repeat(padding) + text;
        const bytes = new TextEncoder().encode(long);
        expect(decodeUtf8(bytes, 0, bytes.length)).toBe(long);
      }),
    );
  });

  it.each([
    ["a stray continuation byte", "80"],
    ["an overlong form", "c080"],
    ["an overlong form of three bytes", "e09fbf"],
    ["a surrogate", "eda080"],
    ["a code point above U+10FFFF", "f4908080"],
    ["a sequence that is cut off", "61e282"],
  ])("refuses %s, and then reads on", (_name, hex) => {
    const bytes = Buffer.from(hex, "hex");
    expect(decodeUtf8(bytes, 0, bytes.length)).toBeUndefined();
    expect(decodeUtf8(Uint8Array.of(0x61), 0, 1)).toBe("a");
  });

  it.each(["\ufeffroot", "\ufeff\ufeff", "\ufffd", "\uffff\0"])("keeps every character of %j, as Go does", (text) => {
    const bytes = encodeUtf8(text);
    expect([decodeUtf8(bytes, 0, bytes.length), decodeUtf8(bytes, 0, bytes.length)]).toEqual([text, text]);
  });

  it("reads only its range", () => {
    const bytes = new TextEncoder().encode("ab€cd");
    expect(decodeUtf8(bytes, 1, 5)).toBe("b€");
    expect(decodeUtf8(bytes, 1, 4)).toBeUndefined();
  });
});
