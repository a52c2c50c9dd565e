import { expect, test } from "vitest";
import { checkPreferredLeader } from "./preferred-leader.js";

const preference = (more) => ({ preference: { priority: 0, isHeld: false, reasons: {}, ...more } });

test.each([
  ["has the same priority", preference({ priority: 1 }), /^$/],
  ["is about to hand over", preference({}), /^ok m2 has a higher --leader-priority than the leader m1/],
  ["was chosen by an operator", preference({ isHeld: true, reasons: { 2: "held" } }), /^ok .*An operator/],
  ["has a reason", preference({ reasons: { 2: "it lags behind the leader" } }), /^warning .*because it lags/],
  ["is Go etcd", {}, /^warning .*does not hand over/],
])("a follower has priority 1, and the leader %s", (_, leader, expected) => {
  const members = [leader, preference({ priority: 1 })].map((view, at) => ({
    ...{ id: `${at + 1}`, name: `m${at + 1}`, clientUrls: [] },
    probe: { kind: "responded", view: { id: `${at + 1}`, leader: "1", term: 2, ...view } },
  }));
  const results = checkPreferredLeader({ state: { members } });
  expect(results.map(({ severity, message }) => `${severity} ${message}`).join()).toMatch(expected);
});
