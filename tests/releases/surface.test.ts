/** The promised API grows only on purpose, and tarballs mark what is deprecated. */

import { expect, test } from "vitest";
import { withDeprecations, withoutDeprecations } from "../../scripts/api/deprecation.js";
import { accidentalAdditions } from "../../scripts/api/surface.js";

const old = { "client value connect": "*", "store value Mvcc": "*" };
const released = [{ exports: old, types: { Etcd: { members: { close: "*" } } } }];

function additions({ exports = {}, types = {} }, apiPage = "", guide = "") {
  const exported = [{ exports: { ...old, ...exports }, types }];
  const lines = accidentalAdditions(
    { released, exported, promised: [{ exports: {}, types }] },
    { apiPage, guides: [guide] },
  );
  return lines.map((line) => line.split(":")[0]);
}

test("a new export must be shown as code on the API page", () => {
  const exports = { "client value drain": "*" };
  expect(additions({})).toEqual([]);
  expect(additions({ exports })).toEqual(["client drain"]);
  expect(additions({ exports }, "`drained` calls drain `first`")).toEqual(["client drain"]);
  expect(additions({ exports }, "", "`server.drain`")).toEqual(["client drain"]);
  expect(additions({ exports }, "Call `drain(etcd)`.")).toEqual([]);
  expect(additions({ exports }, "`other`, `drain`")).toEqual([]);
  expect(additions({ exports }, "`@etcd-ts/drain`, `drain-*`")).toEqual(["client drain"]);
});

test("a deprecated entry point gains only what is generated", () => {
  const exports = { "store value Index": "*", "api/mvccpb type Added": "*" };
  expect(additions({ exports }, "`Index`")).toEqual(["store Index"]);
});

test("a new member of a promised type must be in the manual, also inside an argument", () => {
  const options = { union: ["undefined", { members: { "force?": "boolean" } }] };
  const types = { "Etcd~2": { members: { close: { calls: [{ takes: { options }, returns: "void" }] }, queue: "*" } } };
  expect(additions({ types })).toEqual(["Etcd.force", "Etcd.queue"]);
  expect(additions({ types }, "", "`close({ force })`")).toEqual(["Etcd.queue"]);
});

test("a new field of a generated message needs no mention", () => {
  const types = { Status: { members: { added: "*" } }, WithHeader: { members: { added: "*", other: "*" } } };
  expect(additions({ exports: { "api/backuppb type Status": "#Status" }, types })).toEqual(["WithHeader.other"]);
});

test("each exported name gets one mark, which can be removed again", () => {
  const declarations = [
    'import type { A } from "./a.js";',
    'export { b, type C, d as e, } from "./b.js";',
    'export type { F } from "./f.js";',
    "export interface G {",
    "    readonly h: A;",
    "}",
    "export declare function i(): void;",
  ].join("\n");
  const marked = withDeprecations(withDeprecations(declarations));
  const followers = [...marked.matchAll(/@deprecated.*?\*\/ (\w+(?: \w+)*)/g)].map(([, text]) => text);
  expect(followers).toEqual(["b", "type C", "d as e", "F", "export interface G", "export declare function i"]);
  expect(withoutDeprecations(marked)).toBe(declarations);
});
