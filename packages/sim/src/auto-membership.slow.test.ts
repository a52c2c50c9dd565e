/** A sample of `npm run soak -- auto-membership`. */

import { MemberMetrics } from "@etcd-ts/server/internal";
import { expect, test } from "vitest";
import { drawOptions } from "./options.js";
import { small } from "./regression/recorded-runs.js";
import { simulate } from "./simulation.js";

test.each([
  { join: "domain", faults: ["power-loss", "isolate"] },
  { join: "urls", faults: ["kill", "reject"] },
])("--join with $join stays one cluster and reaches its size under $faults", async (options) => {
  const metrics = new MemberMetrics({ extensive: false });
  const light = { clients: 2, requestsPerSecond: 2, heartbeatMs: 100, electionMs: 500, faultIntervalMs: 3000 };
  const overrides = { ...small, ...light, starved: false, users: true, ...options };
  const { violation } = await simulate(drawOptions(2, overrides), { metrics });
  expect(violation).toBeUndefined();
  expect(metrics.autoMembership.steps.with("promote").value).toBeGreaterThan(0);
});
