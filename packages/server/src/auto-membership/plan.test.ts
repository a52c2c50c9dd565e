import { expect, test } from "vitest";
import { planStep, surplusVoters } from "./plan.js";

const [stableMs, deadMs] = [10, 100];
const states = {
  stable: { healthyMs: stableMs, silentMs: undefined, isManaged: true },
  fresh: { healthyMs: stableMs - 1, silentMs: undefined, isManaged: true },
  lagging: { healthyMs: undefined, silentMs: undefined, isManaged: true },
  unmanaged: { healthyMs: stableMs, silentMs: undefined, isManaged: false },
  restarting: { healthyMs: undefined, silentMs: 0, isManaged: false },
  absent: { healthyMs: undefined, silentMs: deadMs - 1, isManaged: false },
  dead: { healthyMs: undefined, silentMs: deadMs, isManaged: false },
};

const candidate = (n, more = {}) => ({
  ...{ id: BigInt(n + 1), name: `m${n}`, peerUrls: [`url${n}`], ordinal: undefined, isFounder: n < 3 },
  ...more,
});

/** `members`: states in order, such as "stable dead learner:fresh". Member 0 leads unless `more` says otherwise. */
function situation(members, clusterSize, { hasOrdinals = false, ...more } = {}) {
  return {
    members: members.split(" ").map((text, n) => ({
      ...candidate(n, hasOrdinals ? { ordinal: n } : {}),
      ...states[text.replace(/^\w+:/, "")],
      isLearner: text.includes(":"),
      hasJoinId: !text.startsWith("replica:"),
    })),
    ...{ leaderId: 1n, applicants: [], clusterSize, clusterSizeAgeMs: stableMs, stableMs, deadMs, learnersMax: 1 },
    ...more,
  };
}

const wiped = { applicants: [candidate(2, { id: 99n })] };
const moved = { applicants: [candidate(2, { id: 99n, peerUrls: ["elsewhere"] })] };
const spare = { applicants: [candidate(7)] };

test.each([
  ["stable stable stable", 3, {}, undefined],
  ["stable stable dead", 3, {}, undefined],
  ["stable stable restarting", 3, wiped, "remove-replaced m2"],
  ["stable stable stable", 3, wiped, "wait"],
  ["stable restarting restarting", 3, wiped, "wait"],
  ["stable stable", 3, wiped, "add-learner m2"],
  ["stable stable absent", 3, moved, "add-learner m2"],
  ["stable stable restarting", 3, moved, undefined],
  ["stable stable absent", 3, spare, undefined],
  ["stable stable dead", 3, spare, "add-learner m7"],
  ["stable stable", 3, { applicants: [candidate(7), candidate(2)] }, "add-learner m2"],
  ["stable stable learner:fresh", 3, {}, "wait"],
  ["stable stable learner:stable", 3, {}, "promote m2"],
  ["stable stable learner:unmanaged", 3, {}, undefined],
  ["stable stable learner:absent", 3, spare, "wait"],
  ["stable stable learner:dead", 3, spare, "remove-learner m2"],
  ["stable stable dead learner:lagging", 3, {}, "wait"],
  ["stable stable dead learner:stable", 3, {}, "remove-dead m2"],
  ["stable stable absent learner:stable", 3, {}, "wait"],
  ["stable stable stable learner:stable", 3, {}, "remove-learner m3"],
  ["stable stable stable learner:absent", 3, {}, undefined],
  ["stable stable stable learner:dead", 3, {}, "remove-learner m3"],
  ["stable stable stable replica:unmanaged", 3, {}, undefined],
  ["stable stable stable replica:restarting", 3, {}, undefined],
  ["stable stable stable replica:dead", 3, {}, undefined],
  ["stable stable replica:dead learner:dead", 3, { ...spare, learnersMax: 2 }, "remove-learner m3"],
  ["stable stable dead replica:unmanaged", 3, {}, undefined],
  ["stable stable dead replica:unmanaged", 3, { ...spare, learnersMax: 2 }, "add-learner m7"],
  ["stable stable dead replica:dead", 3, { ...spare, learnersMax: 2 }, "add-learner m7"],
  ["stable stable dead replica:unmanaged learner:stable", 3, { learnersMax: 2 }, "remove-dead m2"],
  ["stable stable replica:unmanaged learner:stable", 3, { learnersMax: 2 }, "promote m3"],
  ["stable learner:dead learner:fresh", 3, { ...spare, learnersMax: 2 }, "wait"],
  ["stable stable stable stable stable", 3, {}, "remove-surplus m4"],
  ["stable stable stable stable stable", 3, { clusterSizeAgeMs: stableMs - 1 }, "wait"],
  ["stable stable stable stable stable", 3, { isDisputed: true }, "wait"],
  ["stable stable stable stable stable", 3, { leaderId: 5n }, "transfer-leadership m0"],
  ["stable unmanaged stable stable stable", 3, {}, "wait"],
  ["stable absent stable stable stable", 3, {}, "wait"],
  ["stable dead stable stable stable", 3, {}, "remove-surplus m1"],
  ["stable dead stable stable stable", 3, { hasOrdinals: true }, "wait"],
  ["stable stable stable absent stable", 3, { hasOrdinals: true }, "remove-surplus m3"],
  ["stable stable dead", 3, { hasOrdinals: true, applicants: [candidate(3, { ordinal: 3 })] }, undefined],
  ["stable stable learner:stable", 3, spare, "promote m2"],
  ["stable stable stable learner:stable", 3, { clusterSizeAgeMs: stableMs - 1 }, "wait"],
  ["stable stable dead learner:stable", 5, {}, "promote m3"],
  ["stable stable stable dead", 3, { ...spare, hasOrdinals: true }, "remove-surplus m3"],
  ["stable stable dead stable", 3, { ...spare, hasOrdinals: true }, "add-learner m7"],
  ["stable stable fresh absent", 3, {}, "remove-surplus m3"],
])("%s, size %i, case %#", (members, size, more, expected) => {
  const plan = planStep(situation(members, size, more));
  expect(plan && [plan.kind, plan.subject?.name ?? []].flat().join(" ")).toBe(expected);
});

test.each(["unmanaged", "dead"])(
  "a replica that is %s keeps the last place, and the reason names the flag",
  (state) => {
    const plan = planStep(situation(`stable stable dead replica:${state}`, 3, spare));
    expect(plan).toEqual({
      kind: "wait",
      reason: expect.stringMatching(/--max-learners.*member remove/),
      code: "learner-limit",
    });
  },
);

test("in every cluster of up to four voters, no step lacks a quorum or lowers the failure tolerance while a voter is unhealthy", () => {
  const names = Object.keys(states);
  const extend = (lists) => lists.flatMap((list) => names.map((name) => `${list} ${name}`));
  const voterLists = [["stable"], extend(["stable"]), extend(extend(["stable"])), extend(extend(extend(["stable"])))];
  const tolerance = (voters) =>
    voters.filter(({ healthyMs }) => healthyMs !== undefined).length - Math.floor(voters.length / 2) - 1;
  const [kinds, faults] = [new Set(), []];
  for (const list of voterLists.flat()) {
    for (const members of [list, `${list} learner:stable`, `${list} learner:dead`]) {
      for (const size of [1, 2, 3, 5]) {
        for (const more of [{}, wiped, spare, { hasOrdinals: true }]) {
          const given = situation(members, size, more);
          const { kind, subject } = planStep(given) ?? { kind: "wait" };
          if (kind === "wait") continue;
          kinds.add(kind);
          const before = given.members.filter(({ isLearner }) => !isLearner);
          const others = before.filter(({ id }) => !kind.startsWith("remove") || id !== subject.id);
          const after = kind === "promote" ? [...before, subject] : others;
          const mayLower = kind === "remove-surplus" && others.every(({ healthyMs }) => healthyMs >= stableMs);
          const isSafe = tolerance(before) >= 0 && tolerance(after) >= (mayLower ? 0 : tolerance(before));
          if (!isSafe || (kind === "remove-surplus" && after.length < size)) faults.push(`${members} ${size}: ${kind}`);
        }
      }
    }
  }
  expect(faults).toEqual([]);
  expect(kinds.size).toBe(6);
});

test.each([
  ["lagging", "wait"],
  ["unmanaged", "add-learner"],
])("with room for two learners, an applicant beside a learner that is %s: %s", (state, kind) => {
  expect(planStep(situation(`stable stable stable learner:${state}`, 5, { ...spare, learnersMax: 2 })).kind).toBe(kind);
});

test.each([
  ["one of its two URLs", "stable stable restarting", wiped, { peerUrls: ["other", "url2"] }],
  ["its name", "stable stable absent learner:stable", {}, { name: "m3", silentMs: stableMs }],
])("a silent voter is replaced by a successor that has %s", (_, members, more, voter) => {
  const given = situation(members, 3, more);
  Object.assign(given.members[2], voter);
  expect(planStep(given)).toEqual({ kind: "remove-replaced", subject: given.members[2] });
});

test.each([
  ["restarting", undefined],
  ["unmanaged", "learner-limit"],
])("the limit is reported only if no learner may still be starting: one is %s", (state, code) => {
  const plan = planStep(situation(`stable stable replica:dead learner:${state}`, 3, { ...spare, learnersMax: 2 }));
  expect([plan.kind, plan.code]).toEqual(["wait", code]);
});

test("surplus voters leave in descending order of name and then id, however they are listed", () => {
  const given = situation("stable stable stable stable stable stable", 3);
  const named = given.members.map((member, n) => ({ ...member, name: "abczyy"[n] }));
  for (const members of [named, named.toReversed()]) {
    expect(surplusVoters({ ...given, members }).map(({ id }) => id)).toEqual([4n, 6n, 5n]);
  }
  expect(surplusVoters({ ...given, clusterSize: 7 })).toEqual([]);
});
