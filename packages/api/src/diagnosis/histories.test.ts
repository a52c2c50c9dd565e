import { expect, test } from "vitest";
import { excludes, formerLearners, isCutOff, mayDiverge, withoutFormerLearners } from "./histories.js";

const raft = { clusterId: "9", leader: "0", connected: [], committedIndex: 10, appliedIndex: 10, revision: 5 };
const view = (id, more = {}) => ({ id, memberIds: ["1", "2", "4"], ...raft, ...more });
/** Member 4 is a learner. */
const up = (id, more = {}) => ({ id, isLearner: id === "4", probe: { kind: "responded", view: view(id, more) } });
const down = (id) => ({ id, isLearner: id === "4", probe: { kind: "failed", error: "" } });
const withoutLearner = { memberIds: ["1", "2"] };
const withoutList = { memberIds: undefined };

test.each([
  ["lists it", {}, {}, false],
  ["does not list it", withoutLearner, {}, true],
  ["lists it, but has another cluster id", { clusterId: "8" }, {}, true],
  ["has no cluster id", { clusterId: undefined }, {}, false],
  ["does not know its cluster id", {}, { clusterId: undefined }, false],
  ["does not list itself", { memberIds: ["2"] }, {}, false],
  ["has no list", withoutList, {}, false],
])("whether a member excludes another if it %s", (_, own, other, expected) => {
  expect(excludes(view("1", own), view("4", other))).toBe(expected);
});

test.each([
  [{ leader: "1" }, false],
  [{ leader: "2", connected: ["2"] }, false],
  [{ leader: "2", connected: ["4"] }, true],
  [{ connected: ["2"] }, true],
])("a member is cut off unless it leads or is connected to its leader: %j", (more, expected) => {
  expect(isCutOff(view("1", more))).toBe(expected);
});

const leader = up("1", { leader: "1", ...withoutLearner });

test.each([
  ["the leader does not list it", [leader, up("4")], ["4"]],
  ["only a follower lists it", [leader, up("2", { leader: "1" }), up("4")], ["4"]],
  ["there is no leader", [up("1", withoutLearner), up("4")], []],
  ["one of two leaders lists it", [leader, up("2", { leader: "2" }), up("4")], []],
  ["it is connected to a leader", [leader, up("4", { leader: "1", connected: ["1"] })], []],
  ["it is down", [leader, down("4")], []],
  ["it is a voter", [leader, up("3")], []],
])("the former learners if %s", (_, members, expected) => {
  expect(formerLearners({ members }).map(({ id }) => id)).toEqual(expected);
});

test("a former learner becomes an outsider, and is listed once", () => {
  const [former, stranger] = [up("4"), up("7")];
  const corrected = { servedBy: "4", members: [leader], outsiders: [former] };
  expect(withoutFormerLearners({ servedBy: "4", members: [leader, former] })).toEqual(corrected);
  expect(formerLearners(corrected)).toEqual([former]);
  expect(withoutFormerLearners(corrected)).toEqual(corrected);
  expect(withoutFormerLearners({ members: [leader, former], outsiders: [stranger] }).outsiders).toEqual([
    stranger,
    former,
  ]);
});

test.each([
  ["they agree", up("1"), up("4"), false],
  ["the first is down", down("1"), up("4"), false],
  ["the second is down", up("1"), down("4"), false],
  ["the first does not list the second", up("1", withoutLearner), up("4"), true],
  ["the same index has an earlier revision", up("1", { revision: 4 }), up("2"), true],
  ["an earlier index has an earlier revision", up("1", { revision: 4, appliedIndex: 9 }), up("2"), false],
  ["the first revision is not known", up("1", { revision: undefined }), up("2"), false],
  ["the second revision is not known", up("1"), up("2", { revision: undefined }), false],
  ["a voter has no list, and no connection to a learner", up("1", withoutList), up("4"), true],
  ["a voter has no list, but a connection to a learner", up("1", withoutList), up("4", { connected: ["1"] }), false],
  ["a voter has no list, and the second is a voter", up("1", withoutList), up("2"), false],
  ["a learner has no list", { ...up("5", withoutList), isLearner: true }, up("4"), false],
])("whether a restore may lie between two members if %s", (_, one, other, expected) => {
  expect(mayDiverge(one, other)).toBe(expected);
});
