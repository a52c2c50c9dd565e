import { InternalField } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { GrowthLimit } from "./growth-limit.js";

test("huge additions to users and roles end at the limit, and small ones and removals never do", () => {
  const table = { revision: 1, storedBytes: () => 0 };
  const limit = new GrowthLimit(table, 100_000);
  const request = { ended: true, isProposed: true };
  const add = (bytes: number) => limit.admit(request, InternalField.authRoleAdd, bytes);
  expect([add(60_000), add(60_000), add(60_000)]).toEqual([undefined, undefined, "requestTooManyRequests"]);
  request.isProposed = false;
  expect(add(60_000)).toBeUndefined();
  Object.assign(table, { revision: 2, storedBytes: () => 120_000 });
  expect(add(60_000)).toMatchObject({ message: expect.stringContaining("take 120000 bytes") });
  expect(add(30_000)).toBeUndefined();
  expect(limit.admit(request, InternalField.authRoleDelete, 60_000)).toBeUndefined();
});
