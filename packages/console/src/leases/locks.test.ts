import { expect, test } from "vitest";
import { lockNames } from "./locks.js";

test("a key named after a lease is queued for the lock above it", () => {
  const keys = ["b/ff", "a/b/8000000000000001", "b/1", "other/fe", "/ff", "ff", "service/x"];
  expect(lockNames(keys, ["255", "1", "-9223372036854775807"])).toEqual(["a/b", "b"]);
});
