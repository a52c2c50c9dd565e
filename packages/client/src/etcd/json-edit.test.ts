import { isDeepStrictEqual } from "node:util";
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
  const encoded = entries.encode("k", change(value), edit);
  await encoded.checking;
  return toText(encoded.bytes);
}

const inPlace = (change) => (value) => {
  change(value);
  return value;
};
const n = z.number();
const ms = n.transform((seconds) => seconds * 1000);
const list = (item) => json(z.object({ items: z.array(z.object(item)) }));
const people = '{"items":[{"id":1,"by":"ada"},{"id":2,"by":"bob"},{"id":3,"by":"eve"}]}';
const item = z.object({ id: n, n });
const job = z
  .object({ id: n, locked_by: z.string().optional() })
  .transform((o) => ({ id: o.id, lockedBy: o.locked_by }));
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
    ["a default", json(z.object({ n, d: n.default(7) })), '"x":0'],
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
  [json(), `[{"id":${a}},{"id":${b}}]`, (all) => [Object.assign(all[1], { n: 1 })], `[{"id":${b},"n":1}]`],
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
  [inPlace((items) => items[1].id++), "1ada 3bob 3eve"],
])("hidden fields stay with their items: %s", async (change, expected) => {
  const { items } = JSON.parse(await updated(list({ id: n }), people, ({ items }) => ({ items: change(items) })));
  expect(items.map(({ id, by = "" }) => id + by).join(" ")).toBe(expected);
});

class Money {
  #cents = 1;
  add() {
    return this.#cents;
  }
}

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
  ["would not be read", json(z.array(n).transform((all) => all.toReversed())), "[1,2]", (all) => [...all, 3]],
  ["would not be read", json(n.transform((ms) => Math.floor(ms / 1000))), "5000", (s) => s + 1],
  ["would not be read", json(z.any().transform((x) => x === "on")), '"off"', () => true],
  ["would not be read", json(n.max(10).catch(0)), "10", (x) => x + 1],
  ["would not be read", json(z.enum(["a", "b"]).catch("a")), '"b"', () => "c"],
  ["would not be read", json(z.string().transform((s) => `$${s}`)), '"5"', () => "$6"],
  ['"lockedBy" would not', json(job), '{"id":1}', (j) => ({ ...j, lockedBy: "w" })],
  ["renamed", list({ id: n }), people, ({ items }) => ({ items: items.map((item) => ({ ...item, id: item.id + 1 })) })],
  ["renamed", json(z.array(item)), '[{"id":0,"n":5,"x":1},{"id":1,"n":6}]', (all) => [{ ...all[1], id: 0 }]],
  ["too large", json(), `{"id":${a}}`, ({ id }) => ({ id: String(id) })],
  ["too large", json(), `{"id":${a}}`, ({ id }) => ({ id, url: `/u-${id}` })],
  ['"aB" would not be read', renamed, '{"a_b":1}', () => ({ aB: 2 })],
  ["would not be read", json(z.array(n).transform((all) => all.filter(Boolean))), "[1]", (all) => [...all, 0]],
  ["reordered", list({ id: n }), people, inPlace(({ items }) => items.reverse())],
  ["reordered", list({ id: n }), people, ({ items }) => ({ items: structuredClone(items).reverse() })],
  [
    "new item in place",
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

it("the callback sees exactly what the schema gives", async () => {
  let isEqual = false;
  await updated(list({ id: n }), people, (value) => {
    isEqual = isDeepStrictEqual(value.items[0], { id: 1 });
    return value;
  });
  expect(isEqual).toBe(true);
});

it("a predicate is refused as a parser", () => {
  const entries = new Entries(
    "",
    json((value) => value.port < 65536),
    () => {},
    nodeClock,
  );
  expect(() => entries.encode("k", { port: 99999 })).toThrow("must return the value, or throw");
});

const s = z.string();
const v2 = z.object({ version: z.literal(2), hosts: z.array(s), note: s.optional(), t: ms.optional() });
const v1 = z.object({ version: z.literal(1), host: s, t: ms.optional() });
const migrated = z.union([v2, v1.transform(({ host, t }) => ({ version: 2, hosts: [host], t }))]);
const old = '{"version":1,"host":"a","t":5,"x":0}';
const preprocessed = z.preprocess((o) => (o.host ? { hosts: [o.host] } : o), z.object({ hosts: z.array(s) }));
const variant = (type, port) => z.object({ type: z.literal(type), port });
const target = z.union([variant("http", n.default(80)), variant("https", n.default(443)), variant("tcp", n)]);
const roles = z.record(s.toLowerCase(), s);
const doubled = (object) => object.transform((o) => ({ ...o, twice: 2 * o.n }));
const byId = z.array(item).transform((all) => all.toSorted((p, q) => p.id - q.id));
const unique = z.array(s).transform((all) => [...new Set(all)]);
const noted = z.array(z.object({ id: n, note: s.nullish().transform((note) => note ?? undefined) }));
const lists = z.object({ open: z.array(item), done: z.array(item) });
const addHost = (c) => ({ ...c, hosts: [...c.hosts, "b"] });
const addOne = (o) => ({ ...o, n: o.n + 1 });

it.each([
  ["an append to an old version", migrated, old, addHost, '{"version":2,"t":5,"x":0,"hosts":["a","b"]}'],
  ["a clear of an old version", migrated, old, (c) => ({ ...c, hosts: [] }), '{"version":2,"t":5,"x":0,"hosts":[]}'],
  [
    "a new field of an old version",
    migrated,
    old,
    (c) => ({ ...c, note: "hi" }),
    '{"version":2,"t":5,"x":0,"hosts":["a"],"note":"hi"}',
  ],
  [
    "an old version in an array",
    z.array(migrated),
    `[${old},${old}]`,
    inPlace((all) => all[1].hosts.pop()),
    `[${old},{"version":2,"t":5,"x":0,"hosts":[]}]`,
  ],
  ["a preprocessed value", preprocessed, '{"host":"a","x":0}', addHost, '{"x":0,"hosts":["a","b"]}'],
  ["a removed key", roles, '{"Ada":"a","Bob":"b"}', inPlace((r) => delete r.ada), '{"Bob":"b"}'],
  ["a key that is stored twice", roles, '{"Ada":"a","ada":"b"}', () => ({}), "{}"],
  ["a removed, renamed field", job, '{"id":1,"locked_by":"w","x":0}', ({ id }) => ({ id }), '{"id":1,"x":0}'],
  [
    "another variant's default",
    target,
    '{"type":"http"}',
    () => ({ type: "https", port: 80 }),
    '{"type":"https","port":80}',
  ],
  [
    "a default that becomes required",
    target,
    '{"type":"http"}',
    (t) => ({ ...t, type: "tcp" }),
    '{"type":"tcp","port":80}',
  ],
  ["a caught object", item.catch({ id: 0, n: 0 }), '{"n":7,"x":0}', addOne, '{"n":1,"x":0,"id":0}'],
  ["a caught array", z.array(n).catch([]), '["x"]', () => [1], "[1]"],
  ["a computed field", doubled(z.object({ n })), '{"n":1}', addOne, '{"n":2}'],
  ["a computed field of a strict object", doubled(z.strictObject({ n })), '{"n":1}', addOne, '{"n":2}'],
  ["the order of a record", z.record(s, n), '{"a":1,"b":2}', ({ a, b }) => ({ b, a }), '{"b":2,"a":1}'],
  ["an order that the schema ignores", item, '{"id":1,"x":0,"n":1}', () => ({ n: 2, id: 1 }), '{"id":1,"x":0,"n":2}'],
  ["a date as input", z.iso.date().transform((d) => new Date(d)), '"2027-01-01"', () => "2027-02-01", '"2027-02-01"'],
  ["an append after a duplicate", unique, '["a","a"]', (all) => [...all, "b"], '["a","b"]'],
  ["a filtered array", z.array(n).transform((all) => all.filter(Boolean)), "[0,1]", (all) => [...all, 2], "[0,1,2]"],
  [
    "a sorted array",
    byId,
    '[{"id":2,"n":1,"x":2},{"id":1,"n":1,"x":1}]',
    inPlace((all) => all[0].n++),
    '[{"id":1,"n":2,"x":1},{"id":2,"n":1,"x":2}]',
  ],
  [
    "copies of frozen items",
    z.array(item.readonly()),
    '[{"id":1,"n":1,"x":1},{"id":2,"n":2,"x":2}]',
    (all) => all.map(addOne),
    '[{"id":1,"n":2,"x":1},{"id":2,"n":3,"x":2}]',
  ],
  [
    "items with null",
    noted,
    '[{"id":2,"note":null},{"id":1}]',
    (all) => all.reverse(),
    '[{"id":1},{"id":2,"note":null}]',
  ],
  [
    "a copy in another array",
    lists,
    '{"open":[{"id":1,"n":1,"x":1}],"done":[]}',
    ({ open }) => ({ open: [], done: open.map(addOne) }),
    '{"open":[],"done":[{"id":1,"n":2,"x":1}]}',
  ],
  [
    "swapped copies",
    z.record(s, item),
    '{"a":{"id":1,"n":1,"x":1},"b":{"id":2,"n":1}}',
    ({ a, b }) => ({ a: { ...b }, b: { ...a } }),
    '{"a":{"id":2,"n":1},"b":{"id":1,"n":1,"x":1}}',
  ],
  [
    "a fresh time",
    undefined,
    '{"ns":1767619635123456789}',
    () => ({ ns: 1799156718302 * 1e6 }),
    '{"ns":1799156718302000000}',
  ],
])("the whole value is read as it was meant: %s", async (_, schema, stored, change, expected) => {
  expect(await updated(json(schema), stored, change)).toBe(expected);
});

it("a generated default is stored as the callback has seen it", async () => {
  let count = 0;
  const codec = json(z.array(z.object({ id: n.default(() => ++count) })));
  expect(await updated(codec, "[{}]", (all) => [...all, {}])).toBe('[{"id":1},{}]');
});

it("new items may be input beside items that are read as another type", async () => {
  const codec = json(z.array(z.object({ tags: z.array(s).transform((all) => new Set(all)) })));
  const stored = await updated(codec, '[{"tags":["a"]}]', (all) => [...all, { tags: ["b"] }]);
  expect(stored).toBe('[{"tags":["a"]},{"tags":["b"]}]');
});

it("items that were left alone keep their defaults in another variant", async () => {
  const form = (version) =>
    z.object({ version: z.literal(version), all: z.array(z.object({ n: n.default(version) })) });
  const stored = await updated(json(z.union([form(1), form(2)])), '{"version":1,"all":[{}]}', (o) => ({
    ...o,
    version: 2,
  }));
  expect(stored).toBe('{"version":2,"all":[{"n":1}]}');
});
