import { expect, test } from "vitest";
import { conditionOf } from "./diagnosis.js";

test.each([
  ["has not paused lately", { watchedSeconds: 6, pauses: 2, pausedSeconds: 0 }, "healthy"],
  ["is often paused", { watchedSeconds: 6, pauses: 2, pausedSeconds: 4 }, "checking"],
  ["doctor has begun to watch anew", { watchedSeconds: 0.9, pauses: 0, pausedSeconds: 0 }, "healthy"],
  ["doctor has begun to watch anew after pauses", { watchedSeconds: 0.9, pauses: 2, pausedSeconds: 0.6 }, "checking"],
])("the condition without a finding, and with a member that %s", (_, figures, kind) => {
  const progress = { hasRead: true, ...figures };
  const cluster = { members: [{ id: "1", probe: { kind: "responded", view: { leader: "1", progress } } }] };
  expect(conditionOf({ cluster, findings: [] }).kind).toBe(kind);
});
