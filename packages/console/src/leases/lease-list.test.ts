import { expect, test } from "vitest";
import { allKeys } from "../basics/ranges.js";
import { readLeases } from "./lease-list.js";

/** The leases 1 to `count`, listed in reverse. The lease N has the key `svc/N`, and the later ones expire first. */
function read(count: number, needle: string) {
  const api = {
    call: async (path, { ID }) =>
      path === "lease/leases"
        ? { leases: Array.from({ length: count }, (_, index) => ({ ID: String(count - index) })) }
        : { TTL: String(9000 - Number(ID)), keys: [btoa(`svc/${ID}`)] },
    count: async () => 1e6,
    range: async ({ start }) => ({ kvs: [{ key: start, lease: start.slice("svc/".length) }] }),
    rawRange: async () => ({ kvs: [] }),
  };
  const query = { readable: [allKeys], limit: 3, needle };
  return readLeases(api, query, new AbortController().signal).then(({ leases }) => leases.map(({ id }) => id));
}

test("leases are in the order of their ids, whatever time they have left", async () => {
  expect(await read(308, "")).toEqual(["1", "2", "3"]);
});

test("a lease beyond the first page is found by its key or id", async () => {
  expect(await read(308, "VC/307")).toEqual(["307"]);
  expect(await read(308, "12C")).toEqual(["300"]);
  expect(await read(3000, "svc/2999")).toEqual(["2999"]);
});
