import { isDeepStrictEqual } from "node:util";
import * as v from "valibot";
import { describe, expect, it, vi } from "vitest";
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
const lists = z.record(s, z.array(item.extend({ task: s })));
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
    '{"open":[{"id":1,"n":1,"task":"mail","x":1}],"done":[]}',
    ({ open }) => ({ open: [], done: open.map(addOne) }),
    '{"open":[],"done":[{"id":1,"n":2,"task":"mail","x":1}]}',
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

describe("stored data stays with its item", () => {
  const of = (fields) => z.array(z.object(fields));
  const bump = (all) => all.filter(({ id }) => id !== 1).map(addOne);
  const kinds = of({ id: n, n, kind: z.enum(["http", "other"]).catch("other") });
  const twoKinds = '[{"id":1,"n":0,"kind":"ftp"},{"id":2,"n":0,"kind":"grpc"}]';
  const masked = of({ id: n, n, token: s.transform(() => "***") });
  const sorted = (at) => of({ at, done: z.boolean() }).transform((all) => all.toSorted((p, q) => p.at - q.at));
  const months = '[{"at":"2027-02-01","done":false,"x":2},{"at":"2027-01-01","done":false,"x":1}]';
  const seconds = '[{"at":2,"done":false,"x":2},{"at":1,"done":false,"x":1}]';
  const finish = inPlace((all) => Object.assign(all[0], { done: true }));
  const jobs = z.record(s, of({ id: n, task: s.optional(), worker: s.optional() }));
  const move =
    (change) =>
    ({ run }) => ({ run: [], wait: run.map(change) });
  const ranks = of({ rank: n, user: s, score: n });
  const board = '[{"rank":1,"user":"ada","score":9,"x":1},{"rank":2,"user":"bob","score":8,"x":2}]';
  const renumber = (all) => all.map((each, at) => ({ ...each, rank: at + 1 }));
  const hosts = of({ host: s, port: n, up: z.boolean() });
  const three = (up) =>
    `[{"host":"a","port":1,"up":true,"x":1},{"host":"a","port":2,"up":true,"x":2},{"host":"b","port":1,"up":${up},"x":3}]`;

  it.each([
    ["a caught value", kinds, twoKinds, bump, '[{"id":2,"n":1,"kind":"grpc"}]'],
    [
      "a masked text",
      masked,
      '[{"id":1,"n":0,"token":"a"},{"id":2,"n":0,"token":"b"}]',
      bump,
      '[{"id":2,"n":1,"token":"b"}]',
    ],
    [
      "a multiplied number",
      of({ id: n, n, t: ms }),
      '[{"id":1,"n":0,"t":5},{"id":2,"n":0,"t":7}]',
      bump,
      '[{"id":2,"n":1,"t":7}]',
    ],
    [
      "a long decimal",
      undefined,
      '[{"id":1,"n":0,"p":2.5},{"id":2,"n":0,"p":0.12345678901234567890123}]',
      bump,
      '[{"id":2,"n":1,"p":0.12345678901234567890123}]',
    ],
    [
      "counted items without an id",
      of({ n, t: ms }),
      '[{"n":1,"t":5},{"n":2,"t":7}]',
      (all) => all.map(addOne),
      '[{"n":2,"t":5},{"n":3,"t":7}]',
    ],
    [
      "a count that reaches another's",
      of({ user: s, n }),
      '[{"user":"a","n":1,"x":1},{"user":"b","n":2,"x":2}]',
      (all) => all.map(addOne),
      '[{"user":"a","n":2,"x":1},{"user":"b","n":3,"x":2}]',
    ],
    [
      "a count beside a numeric id",
      of({ userId: n, n }),
      '[{"userId":1,"n":1,"x":1},{"userId":2,"n":2,"x":2}]',
      (all) => all.map(addOne),
      '[{"userId":1,"n":2,"x":1},{"userId":2,"n":3,"x":2}]',
    ],
    [
      "a removal under a sort",
      sorted(z.coerce.date()),
      months,
      inPlace((all) => all.shift()),
      '[{"at":"2027-02-01","done":false,"x":2}]',
    ],
    [
      "a change under a sort",
      sorted(z.coerce.date()),
      months,
      finish,
      '[{"at":"2027-01-01","done":true,"x":1},{"at":"2027-02-01","done":false,"x":2}]',
    ],
    [
      "a moved copy with a cleared field",
      jobs,
      '{"run":[{"id":1,"worker":"w","x":1}],"wait":[]}',
      move((each) => ({ ...each, worker: undefined })),
      '{"run":[],"wait":[{"id":1,"x":1}]}',
    ],
    [
      "a moved copy with an omitted field",
      jobs,
      '{"run":[{"id":1,"task":"t","worker":"w","x":1}],"wait":[]}',
      move(({ id, task }) => ({ id, task })),
      '{"run":[],"wait":[{"id":1,"task":"t","x":1}]}',
    ],
    [
      "a moved copy with a masked text",
      z.record(s, masked),
      '{"run":[{"id":1,"n":0,"token":"a"}],"wait":[]}',
      move(addOne),
      '{"run":[],"wait":[{"id":1,"n":1,"token":"a"}]}',
    ],
    [
      "an item that no single field identifies",
      hosts,
      three(true),
      (all) => all.map((each) => (each.host === "b" ? { ...each, up: false } : each)),
      three(false),
    ],
  ])("%s", async (_, schema, stored, change, expected) => {
    expect(await updated(json(schema), stored, change)).toBe(expected);
  });

  it.each([
    ["new item in place", kinds, twoKinds, (all) => all.with(0, { id: 3, n: 0, kind: "other" })],
    ["new item in place", hosts, three(true), (all) => all.with(2, { host: "c", port: 1, up: true })],
    [
      "cannot be traced",
      sorted(
        z
          .string()
          .transform((at) => Number(at.slice(5, 7)))
          .or(n),
      ),
      months,
      finish,
    ],
    ["would not be read", sorted(ms), seconds, finish],
    [
      "may be new or a copy",
      z.record(s, of({ id: n, name: s, on: z.boolean() })),
      '{"users":[{"id":1,"name":"ada","on":true,"pw":"x"}],"groups":[]}',
      () => ({ users: [], groups: [{ id: 1, name: "ops", on: true }] }),
    ],
    ["renamed", ranks, board, ([ada, bob]) => renumber([{ ...bob, score: 20 }, ada])],
    [
      "renamed",
      ranks,
      board,
      ([ada]) =>
        renumber([
          { user: "eve", score: 20 },
          { ...ada, score: 10 },
        ]),
    ],
    [
      "renamed",
      of({ n }),
      '[{"n":1,"x":1},{"n":2,"x":2},{"n":3,"x":3}]',
      (all) => all.slice(1).map((each) => ({ n: each.n - 1 })),
    ],
    ["does not read what is stored", z.array(n).catch([]), '[1,"x"]', (all) => [...all, 3]],
    [
      "does not read what is stored",
      z.object({ l: of({ id: n }).catch([]) }),
      '{"l":[{"id":1},{"id":"x"}]}',
      ({ l }) => ({ l: [...l, { id: 3 }] }),
    ],
    ["cannot be traced", z.array(n).catch([0]), '["x"]', (all) => [...all, 3]],
    ["cannot be traced", of({ id: n }).catch([{ id: 0 }]), '[{"id":"x"}]', (all) => [...all, { id: 3 }]],
    ["does not read what is stored", z.record(s, n).catch({}), '{"a":1,"b":"x"}', (all) => ({ ...all, c: 3 })],
  ])("or the update is refused: %s, case %#", async (message, schema, stored, change) => {
    await expect(updated(json(schema), stored, change)).rejects.toThrow(message);
  });
});

describe("a long array", () => {
  const stored = (length) => ({ n: 0, items: Array.from({ length }, (_, id) => ({ id, n: 0 })) });
  const schema = json(z.object({ n, items: z.array(item) }));
  const change = inPlace((value) => value.items[7].n++);

  /** How often JSON was parsed or written. */
  async function conversions(codec, document) {
    const spies = [vi.spyOn(JSON, "parse"), vi.spyOn(JSON, "stringify")];
    const written = await updated(codec, document, change);
    const count = spies[0].mock.calls.length + spies[1].mock.calls.length;
    for (const spy of spies) spy.mockRestore();
    expect(written).toBe(document.replace(/("id": ?7,\s*"n": ?)0/, "$11"));
    return count;
  }

  it.each([
    ["under a schema", schema, (value) => JSON.stringify(value)],
    ["with indentation", json(), (value) => JSON.stringify(value, null, 2)],
    ["beside a field that the schema hides", schema, (value) => JSON.stringify({ ...value, owner: "ada" })],
  ])("%s needs no conversion for an item that is left alone", async (_, codec, write) => {
    expect(await conversions(codec, write(stored(1000)))).toBe(await conversions(codec, write(stored(10))));
  });
});

it("equal objects that change places take their text along", async () => {
  const swap = inPlace((value) => value.o.all.reverse());
  expect(await updated(json(), '{"o":{"all":[{"n":1.0},{"n":1}]}}', swap)).toBe('{"o":{"all":[{"n":1},{"n":1.0}]}}');
});

it("a value that was read whole is still refused if the schema would read the change as another", async () => {
  const change = inPlace((value) => value.t++);
  await expect(updated(json(z.object({ t: ms })), '{"t":0}', change)).rejects.toThrow("would not be read as");
});

it.each([
  ["two spaces", (value) => JSON.stringify(value, null, 2)],
  ["tabs and a final newline", (value) => `${JSON.stringify(value, null, "\t")}\n`],
])("new parts of a document that is indented with %s are indented too", async (_, written) => {
  const change = ({ items }) => ({ items: [...items, { id: 2 }] });
  for (const codec of [json(), list({ id: n })])
    expect(await updated(codec, written({ items: [{ id: 1 }] }), change)).toBe(written(change({ items: [{ id: 1 }] })));
});
