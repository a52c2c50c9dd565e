import { expect, test } from "vitest";
import { Code, GatewayError } from "../gateway/gateway.js";
import { Health } from "./health.js";

test("a missing leader is known before the first page may read", async () => {
  const view = { id: "1", leader: "0", connected: [] };
  const report = { servedBy: "1", alarms: [], members: [{ id: "1", probe: { kind: "responded", view } }] };
  const api = { isLeaderless: false, gateway: { read: async () => report } };
  let wasKnown = false;
  await new Health(api).poll(async () => {
    wasKnown = api.isLeaderless;
    return false;
  });
  expect(wasKnown).toBe(true);
});

test.each([
  ["0", false],
  ["1", true],
])("if a member with the leader %s gives only the report, the page is stale: %s", async (leader, isStale) => {
  const view = { id: "1", leader, connected: [], alarms: [] };
  const report = { servedBy: "1", members: [{ id: "1", name: "m1", probe: { kind: "responded", view } }] };
  const health = new Health({ gateway: { read: async () => report } });
  await health.poll(() => Promise.reject(new GatewayError(Code.unavailable, "no quorum")));
  expect(health.state.value.error !== undefined).toBe(isStale);
});
