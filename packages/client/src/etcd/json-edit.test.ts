import * as v from "valibot";
import { describe, expect, it } from "vitest";
import { z } from "zod";
import { toBytes, toText } from "../keys.js";
import { nodeClock } from "../transport.js";
import { json, text } from "./codec.js";
import { Entries } from "./entries.js";

/** What `update` would write. */
async function updated(codec, stored, change) {
  const entries = new Entries("", codec, () => {}, nodeClock);
  const value = await codec.decode(toBytes(stored));
  const edit = entries.editOf(toBytes(stored), value);
  const { bytes, checking } = entries.encode("k", change(value), edit);
  await checking;
  return toText(bytes);
}

const inPlace = (change) => (value) => {
  change(value);
  return value;
};
const n = z.number();
const ms = n.transform((seconds) => seconds * 1000);
const list = (item) => json(z.object({ items: z.array(z.object(item)) }));
const people = '{"items":[{"id":1,"by":"ada"},{"id":2,"by":"bob"},{"id":3,"by":"eve"}]}';
const [a, b] = ["7587869753155469573", "7587869753155469574"];

describe.each([
  ["by a copy", (value) => ({ ...value, n: value.n + 1 })],
  ["in place", inPlace((value) => value.n++)],
  ["in a clone", (value) => inPlace((clone) => clone.n++)(structuredClone(value))],
])("a change of one field %s leaves alone", (_, change) => {
  it.each([
    ["an unknown field", json(z.object({ n })), '"owner":"ada"'],
    ["an unknown field under Valibot", json(v.object({ n: v.number() })), '"owner":"ada"'],
    ["a field that a function drops", json((value) => ({ n: value.n })), '"owner":"ada"'],
    ["a nested unknown field", json(z.object({ n, o: z.object({ a: n }) })), '"o":{"a":1,"b":[2]}'],
    ["a multiplied field", json(z.object({ n, t: ms })), '"t":5'],
    ["a date", json(z.object({ n, at: z.coerce.date() })), '"at":"2020-01-01"'],
    ["a set", json(z.object({ n, s: z.array(n).transform((all) => new Set(all)) })), '"s":[1,1]'],
    ["a bigint", json(z.object({ n, id: z.coerce.bigint() })), '"id":"12"'],
    ["a default", json(z.object({ n, d: n.default(Math.random) })), '"x":0'],
    ["a sorted array", json(z.object({ n, s: z.array(n).transform((all) => all.toSorted()) })), '"s":[2,1]'],
    ["a large integer", json(), `"id":${a}`],
    ["other numbers", json(), '"x":[1.10,1e400,-0,0.12345678901234567890]'],
    ["escapes and white space", json(), '\n  "\\u0061 \\"{" : [ "]" , { } ]\n'],
    ["a field named __proto__", json(), '"__proto__":{"a":1.0}'],
  ])("%s", async (_, codec, rest) => {
    expect(await updated(codec, `{"n":1,${rest}}`, change)).toBe(`{"n":2,${rest}}`);
  });
});

it.each([
  [json(z.object({ n, m: n.optional() })), '{"n":1,"m":2,"x":3}', ({ n }) => ({ n }), '{"n":1,"x":3}'],
  [json(z.object({ n, m: n.default(7) })), '{"n":1}', (o) => ({ ...o, m: 8 }), '{"n":1,"m":8}'],
  [
    json(z.object({ o: z.object({ n, m: n }).default({ n: 1, m: 2 }) })),
    "{}",
    inPlace(({ o }) => o.n++),
    '{"o":{"n":2,"m":2}}',
  ],
  [json(z.object({ s: z.string().trim() })), '{"s":"a"}', () => ({ s: " b" }), '{"s":" b"}'],
  [json(z.object({ p: z.string().transform(Number) })), '{"p":"80"}', ({ p }) => ({ p: `${p + 1}` }), '{"p":"81"}'],
  [
    json(z.object({ at: z.coerce.date() })),
    '{"at":5}',
    inPlace(({ at }) => at.setTime(0)),
    '{"at":"1970-01-01T00:00:00.000Z"}',
  ],
  [json(), `\ufeff {"id":${a}}\n`, ({ id }) => ({ ids: [id] }), `\ufeff {"ids":[${a}]}\n`],
  [json(), `[{"id":${a}},{"id":${b}}]`, (all) => all.reverse(), `[{"id":${b}},{"id":${a}}]`],
  [json(), `[{"id":${a}},{"id":${b}}]`, (all) => [{ ...all[1], n: 1 }], `[{"id":${b},"n":1}]`],
  [
    list({ t: ms }),
    '{"items":[{"t":1},{"t":2}]}',
    inPlace(({ items }) => items.reverse()),
    '{"items":[{"t":2},{"t":1}]}',
  ],
  [json(z.record(z.string(), z.object({ n }))), '{"a":{"n":1,"x":1}}', ({ a }) => ({ b: a }), '{"b":{"n":1,"x":1}}'],
])("case %# is written as meant", async (codec, stored, change, expected) => {
  expect(await updated(codec, stored, change)).toBe(expected);
});

it.each([
  [(items) => [...items, { id: 4 }], "1ada 2bob 3eve 4"],
  [(items) => [{ id: 0 }, ...items], "0 1ada 2bob 3eve"],
  [(items) => items.filter(({ id }) => id !== 2), "1ada 3eve"],
  [(items) => structuredClone(items).slice(1), "2bob 3eve"],
  [(items) => [...items.slice(1), { id: 4 }], "2bob 3eve 4"],
  [(items) => items.map((item) => ({ ...item, id: item.id + 1 })), "2ada 3bob 4eve"],
  [inPlace((items) => items[1].id++), "1ada 3bob 3eve"],
])("hidden fields stay with their items: %s", async (change, expected) => {
  const { items } = JSON.parse(await updated(list({ id: n }), people, ({ items }) => ({ items: change(items) })));
  expect(items.map(({ id, by = "" }) => id + by).join(" ")).toBe(expected);
});

class Money {
  add() {}
}

const sorted = json(z.array(n).transform((all) => all.toSorted()));
const renamed = json(z.object({ a_b: n }).transform(({ a_b }) => ({ aB: a_b })));

it.each([
  ['"t" would not be read', json(z.object({ t: ms })), '{"t":5}', ({ t }) => ({ t: t + 1000 })],
  ['"t" would not be read', json(z.object({ t: ms })), '{"t":5}', inPlace((value) => value.t++)],
  [
    '"items.1.t" would not',
    list({ t: ms }),
    '{"items":[{"t":1}]}',
    ({ items }) => ({ items: [...items, { ...items[0], t: 2 }] }),
  ],
  ["the value would not be read", json(ms), "5", (t) => t + 1],
  ["would not be read", sorted, "[3,1,2]", inPlace((all) => all.splice(0, 1, 9))],
  ['"aB" would not be read', renamed, '{"a_b":1}', () => ({ aB: 2 })],
  [
    "other items than are stored",
    json(z.array(n).transform((all) => all.filter(Boolean))),
    "[0,1]",
    (all) => [...all, 2],
  ],
  ["reordered", list({ id: n }), people, inPlace(({ items }) => items.reverse())],
  ["reordered", list({ id: n }), people, ({ items }) => ({ items: structuredClone(items).reverse() })],
  [
    "reordered",
    list({ id: n }),
    people,
    ({ items }) => ({ items: items.map((item) => ({ ...item, id: 0 })).reverse() }),
  ],
  ["reordered", list({}), people, inPlace(({ items }) => items.reverse())],
  ["new item in place", list({ id: n }), people, inPlace(({ items }) => items.splice(1, 1, { id: 9 }))],
  ["cannot be told apart", json(), `[${a},${b}]`, (all) => all.slice(1)],
  ["too large", json(), `{"id":${a}}`, ({ id }) => ({ id: id + 5000 })],
  ["too large", json(), `{"a":${a},"b":${b}}`, (ids) => ({ ...ids, c: ids.a })],
  ['"s" is a Set', json(z.object({ s: z.any() })), '{"s":1}', () => ({ s: new Set() })],
  [
    "without public fields",
    json(z.object({ m: n.transform(() => new Money()) })),
    '{"m":1}',
    () => ({ m: new Money() }),
  ],
  ["expected number", json(z.object({ n })), '{"n":1}', () => ({ n: "2" })],
  ["not UTF-8", text, Uint8Array.of(0xff), (value) => `${value}!`],
  ["not UTF-8", json(), Uint8Array.of(91, 34, 0xff, 34, 93), (all) => [...all, 1]],
])("refuses a change that would store a wrong value: %s, case %#", async (message, codec, stored, change) => {
  await expect(updated(codec, stored, change)).rejects.toThrow(message);
});

it("the callback's values keep no marks", async () => {
  let kept;
  await updated(list({ id: n }), people, ({ items }) => {
    kept = [items[0], { ...items[1] }];
    return { items: kept };
  });
  expect(kept.flatMap(Object.getOwnPropertySymbols)).toEqual([]);
});
