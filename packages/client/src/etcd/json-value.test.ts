import { expect, it } from "vitest";
import { toJson } from "./json-value.js";

class Money {
  #cents = 1;
  get cents() {
    return this.#cents;
  }
}

class Secret {
  #text = "a";
  reveal() {
    return this.#text;
  }
}

const loop = { a: {} };
loop.a.b = loop;

it.each([
  [{ tags: [new Set([1])] }, 'the field "tags.0" is a Set, which JSON cannot hold; write [...set]'],
  [new Map(), "the value is a Map"],
  [{ a: { b: Number.NaN } }, '"a.b" is NaN'],
  [[-1 / 0], '"0" is -Infinity'],
  [[1, undefined], '"1" is undefined'],
  [Array(1), '"0" is undefined'],
  [undefined, "the value is undefined"],
  [{ at: new Date("never") }, '"at" is an invalid Date'],
  [{ at: Date.now }, '"at" is a function'],
  [{ id: 1n }, '"id" is a bigint'],
  [{ p: Promise.resolve() }, "await it first"],
  [{ e: new Error("x") }, '"e" is an Error'],
  [{ r: /x/ }, '"r" is a RegExp'],
  [{ b: new Uint8Array(1) }, '"b" is a Uint8Array'],
  [{ a: { toJSON: () => Number.NaN } }, '"a" is NaN'],
  [{ m: new Money() }, '"m" is an instance of Money without public fields'],
  [new Secret(), "an instance of Secret without public fields"],
  [Object.assign(new Map(), { a: 1 }), "is a Map"],
  [loop, '"a.b" is a circular reference'],
])("refuses what JSON would change, case %#", (value, message) => {
  expect(() => toJson(value)).toThrow(message);
});

it("writes dates, absent fields, instances, shared parts and what has toJSON", () => {
  const shared = new (class {
    n = 1;
  })();
  const value = { at: new Date(0), none: undefined, a: shared, b: shared, url: new URL("a://b"), nothing: null };
  expect(toJson(value)).toBe(JSON.stringify(value));
});

it("writes instances without state or with a tag, modules, and fields that toJSON leaves out", async () => {
  class Filters {
    describe() {}
  }
  const tagged = { x: 1, [Symbol.toStringTag]: "Point" };
  const module = Object.assign(Object.create(null), { port: 80, [Symbol.toStringTag]: "Module" });
  expect(toJson([new Filters(), tagged, module, { secret: { toJSON() {} } }])).toBe('[{},{"x":1},{"port":80},{}]');
});
