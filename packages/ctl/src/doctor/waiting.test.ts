import { diagnosisWords, waitingToJoin } from "@etcd-ts/api/internal";
import { expect, test } from "vitest";
import { checkAvailability } from "./availability.js";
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

function resultsFor(probes, given = []) {
  const members = probes.map((probe, index) => ({
    ...{ id: `${index + 1}`, name: `m${index + 1}`, peerUrls: [], clientUrls: [], isLearner: false, probe },
  }));
  const state = { members, servedBy: "1", alarms: [] };
  const context = { state, words: diagnosisWords, revision: 1, isAuthEnabled: false };
  return JSON.stringify(checkAvailability({ state, given, probes: new Map() }, context));
}

const running = (id, leader, connected, clusterSize) => ({
  kind: "responded",
  view: {
    id,
    leader,
    lastLeader: "1",
    lastLeaderTerm: 2,
    connected,
    term: 2,
    committedIndex: 5,
    appliedIndex: 5,
    autoMembership: { clusterSize },
  },
});

test("doctor says which members wait, and which have another size", () => {
  const lost = resultsFor([running("1", "0", [], 3), wiped, wiped]);
  expect(lost).toMatch(/quorum cannot return.*m2 does not take part: it runs without usable data/);
  expect(resultsFor([], [{ endpoint: "peer", error: waitingToJoin }])).toContain("Start all founders");
  const sizes = resultsFor([running("1", "1", ["2"], 1), running("2", "1", ["1"], 2)]);
  expect(sizes).toMatch(/"warning"[^}]*the largest counts: m1 has 1, m2 has 2/);
});
