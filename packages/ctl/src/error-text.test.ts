import { EtcdError, errorSpecs, etcdError } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { messageOf, noteOnEarlierAttempt } from "./error-text.js";

test("gRPC's size limit is shown with its code, and etcd's without", () => {
  const message = "trying to send message larger than max (108 vs. 100)";
  const unsent = new EtcdError({ code: 8, message, unprocessed: true });
  expect(messageOf(unsent)).toBe(`rpc error: code = ResourceExhausted desc = ${message}`);
  expect(messageOf(etcdError("requestTooLarge"))).toBe("etcdserver: request is too large");
});

test("a refusal has a note only if an earlier attempt may have been applied", () => {
  const afterLostResponse = new EtcdError({ ...errorSpecs.permissionDenied, outcome: "unknown" });
  expect(noteOnEarlierAttempt(afterLostResponse)).toContain("may have been applied");
  expect(noteOnEarlierAttempt(etcdError("permissionDenied"))).toBeUndefined();
  expect(noteOnEarlierAttempt(etcdError("timeout"))).toBeUndefined();
});
