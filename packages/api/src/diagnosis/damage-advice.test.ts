import { expect, test } from "vitest";
import { damageAdvice, damageStateOf } from "./damage-advice.js";
import { remedyFor } from "./remedies.js";
import { diagnosisWords } from "./words.js";

const clusters = {
  "three voters": [3, 0],
  "voters and a learner": [3, 1],
  "one voter and a learner": [1, 1],
  alone: [1, 0],
};

/** The names of the steps that doctor and the console show for the first member. */
function stepsFor(repair, [voters, learners]) {
  const members = Array.from({ length: voters + learners }, (_, at) => {
    const view = {
      id: `${at + 1}`,
      leader: "1",
      connected: [],
      isQuarantined: at === 0,
      repair: at === 0 ? repair : undefined,
    };
    const probe = { kind: "responded", view };
    return { id: view.id, name: `m${at}`, peerUrls: ["p"], clientUrls: ["c"], isLearner: at >= voters, probe };
  });
  const context = { state: { members, alarms: [] }, words: diagnosisWords, revision: 1, isAuthEnabled: false };
  return remedyFor({ kind: "quarantined", member: members[0] }, context)
    .map(({ text }) => Object.entries(diagnosisWords.steps).find(([, words]) => words === text)?.[0])
    .join(", ");
}

test.each([
  // The repair's state, and the steps for one of several voters, the only voter with a learner, and a member alone.
  ["copying", "repairCopying", "repairCopying", "repairCopying"],
  ["no-healthy-peer", "salvage", "salvage", "salvage"],
  ["waiting", "repairWaiting, replaceQuarantined", "useLearner, salvage", "salvage"],
  ["unsupported", "replaceQuarantined", "useLearner, salvage", "salvage"],
  [undefined, "replaceQuarantined", "useLearner, salvage", "salvage"],
  ["a state of a later release", "replaceQuarantined", "useLearner, salvage", "salvage"],
])("the steps for a damaged member whose repair is %s", (repair, among, withLearner, alone) => {
  expect(Object.values(clusters).map((cluster) => stepsFor(repair, cluster))).toEqual([
    among,
    among,
    withLearner,
    alone,
  ]);
});

test("every row of the table is reached", () => {
  const states = [undefined, "waiting", "copying", "unsupported", "no-healthy-peer"].flatMap((repair) =>
    [0, 1, 2, 3].map((bits) => damageStateOf({ repair, isOnlyVoter: bits > 1, hasLearner: bits % 2 === 1 })),
  );
  expect(new Set(states)).toEqual(new Set(Object.keys(damageAdvice)));
});

test("a salvage is the last resort, and no message leads to one while a healthy peer is known", () => {
  for (const { steps } of Object.values(damageAdvice)) expect(steps.slice(0, -1)).not.toContain("salvage");
  const states = Object.keys(damageAdvice).filter((state) => damageAdvice[state].message.includes("salvage"));
  expect(states).toEqual(["no-healthy-peer", "only-voter", "waiting", "unknown"]);
});

test("a member that may not have tried a repair is told to, before it is replaced or salvaged", () => {
  expect(damageAdvice.unknown.message).toMatch(/^a member repairs itself.*rebuild.*replace.*salvage/);
});
