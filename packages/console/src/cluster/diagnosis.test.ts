import { expect, test } from "vitest";
import { conditionOf } from "./diagnosis.js";

test.each([
  [0, "healthy"],
  [4, "checking"],
])("without a finding, a member that was paused for %d s of 6 makes the cluster %s", (pausedSeconds, kind) => {
  const progress = { hasRead: true, watchedSeconds: 6, pauses: 2, pausedSeconds };
  const cluster = { members: [{ id: "1", probe: { kind: "responded", view: { leader: "1", progress } } }] };
  expect(conditionOf({ cluster, findings: [] }).kind).toBe(kind);
});
