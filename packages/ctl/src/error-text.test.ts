import { EtcdError, errorSpecs, etcdError } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { noteOnEarlierAttempt } from "./error-text.js";

test("a refusal has a note only if an earlier attempt may have been applied", () => {
  const afterLostResponse = new EtcdError({ ...errorSpecs.permissionDenied, outcome: "unknown" });
  expect(noteOnEarlierAttempt(afterLostResponse)).toContain("may have been applied");
  expect(noteOnEarlierAttempt(etcdError("permissionDenied"))).toBeUndefined();
  expect(noteOnEarlierAttempt(etcdError("timeout"))).toBeUndefined();
});
