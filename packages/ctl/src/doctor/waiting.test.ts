import { waitingToJoin } from "@etcd-ts/api/internal";
import { expect, test } from "vitest";
import { restoreQuorum } from "./waiting.js";

const up = { kind: "responded", view: { connected: [] } };
const down = { kind: "failed", error: "connection refused" };
const wiped = { kind: "failed", error: waitingToJoin };

function stepFor(...probes) {
  const members = probes.map((probe, index) => ({ id: `${index + 1}`, name: `m${index + 1}`, probe }));
  return restoreQuorum({ members }, 1);
}

test("only members that may still have their data are to be restarted", () => {
  expect(stepFor(up, down, down)).toMatch(/^Restart or reconnect at least 1 of: m2, m3\./);
  expect(stepFor(up, wiped, down)).toMatch(/usable data: m2\. Restart or reconnect at least 1 of: m3\./);
  expect(stepFor(up, wiped, wiped)).toMatch(/usable data: m2, m3\. The quorum cannot return without them\./);
});
