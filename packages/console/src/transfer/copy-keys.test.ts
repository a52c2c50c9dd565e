import { expect, test } from "vitest";
import { planCopy } from "./copy-keys.js";

test("a copy is planned on a member that allows few operations in a transaction", async () => {
  const kvs = Array.from({ length: 60 }, (_, index) => ({ key: `a/${index}`, value: "v" }));
  const api = {
    range: async () => ({ kvs, more: false, revision: 9 }),
    getAll: async (keys) => {
      if (keys.length > 16) throw new Error("too many operations in txn request");
      return keys.map((key) => (key === "b/59" ? { key, value: "taken" } : undefined));
    },
  };
  const { copies } = await planCopy(api, { kind: "folder", name: "a/" }, "b/", new AbortController().signal);
  expect(copies.map(({ key }) => key)).toEqual(kvs.map((_, index) => `b/${index}`));
  expect(copies.filter(({ current }) => current).map(({ key }) => key)).toEqual(["b/59"]);
});
