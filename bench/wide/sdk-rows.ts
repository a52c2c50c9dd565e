/** The SDK beside a Go program that does the same with Go's client and `encoding/json`. What is measured is the client. */

import { calling, changing, type Plan, perform, reading, repeating, writing } from "./plans.js";
import type { Row } from "./row.js";
import type { Call } from "./site.js";

const decodes = true;

/** Calls on one JSON value with an array of 1,000 items. */
function onDocument(op: string, more: Partial<Call> = {}): Plan {
  return ({ scale, prefix }) => {
    const document = { prefix, count: 1000 * scale, ...more };
    const [before, after] = [[{ op: "putDocument", ...document }], [{ op: "getDocument", ...document }]];
    return { role: "scratch", before, call: { op, ...document, calls: 5 }, after };
  };
}

const entries: readonly (readonly [name: string, plan: Plan])[] = [
  ["get", calling("values", "get", 500, { decodes })],
  ["getMany", calling("values", "getMany", 20, { batch: 100, decodes })],
  ["list, Pods", reading("pods", "pages", { batch: 1000 })],
  ["list, JSON values", reading("values", "pages", { batch: 1000, decodes })],
  ["view", reading("values", "view")],
  ["watch that catches up, Pods", reading("pods", "catchUp")],
  ["watch that catches up, JSON values", reading("values", "catchUp", { decodes })],
  ["put, Pods", writing("pods", "put", 100)],
  ["put, JSON values", writing("values", "put", 300, { decodes })],
  ["commits of 100 puts", writing("values", "fill", 2000, { batch: 100, decodes })],
  ["update", changing("values", "updateValue", 200)],
  ["get of a long array", onDocument("getDocument")],
  ["put of a long array", onDocument("putDocument")],
  ["update of one item of a long array", onDocument("editDocument")],
  ["update of one item of a long array, with a schema", onDocument("editDocument", { hasSchema: true })],
  ["update of one item of a long array, indented", onDocument("editDocument", { indents: true })],
  ["update of all items of a long array, with a schema", onDocument("rebuildDocument", { hasSchema: true })],
  ["counter", repeating("increment", 30)],
  ["lock", repeating("lock", 20)],
  ["lease", repeating("holdLease", 30)],
];

export const sdkRows: readonly Row[] = entries.map(([name, plan]) => ({
  group: "sdk",
  name,
  measure: (trial) =>
    perform(trial, plan, async (member, { call }) => {
      const client = await trial.site.client();
      const sample = await trial.during(client.pid, () => client.call(member, call));
      return sample.result === "missing" ? { cpuMs: Number.NaN, wallMs: Number.NaN } : sample;
    }),
}));
