import { expect, test } from "vitest";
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
