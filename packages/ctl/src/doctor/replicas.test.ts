import { expect, test } from "vitest";
import type { Measured } from "./condition.js";
import { checkReplicas } from "./replicas.js";

/** `limit` is a metric if it is a number, and otherwise the command line of a Go member. */
function measured(name, limit, replica?) {
  const member = { name, isLearner: replica !== undefined, probe: { view: { leader: "1", replica } } };
  const metrics = typeof limit === "number" ? `etcd_ts_max_learners ${limit}\n` : "";
  return { member, metrics, arguments: String(limit).split(" ") } as Measured;
}

function learnersCheck(...all: Measured[]) {
  const members = all.map(({ member }) => member);
  return checkReplicas(members, all)
    .filter(({ check }) => check === "learners")
    .map(({ severity, message, steps }) => [severity, message, ...steps.map(({ text }) => text)].join(" "));
}

const replica = { lagSeconds: 0.002 };

test("says nothing of --max-learners where it agrees and leaves room", () => {
  expect(learnersCheck(measured("a", 1), measured("go", "etcd"))).toEqual([]);
  expect(learnersCheck(measured("go", "etcd --max-learners 2"), measured("r", 2, replica))).toEqual([]);
});

test("names values that differ, that leave no room, or that are not known", () => {
  expect(learnersCheck(measured("a", 1), measured("go", "etcd --max-learners=3"))).toEqual([
    expect.stringMatching(/^warning .*a has 1, go has 3.*--max-learners=3/),
  ]);
  expect(learnersCheck(measured("a", 1), measured("r", 1, replica))).toEqual([
    expect.stringMatching(/^warning .*no room.*--max-learners=2/),
  ]);
  expect(learnersCheck(measured("go", "etcd"), measured("r", 2, replica))).toEqual([
    expect.stringMatching(/^unknown .*at least 2: go/),
  ]);
});

test("advises no restart without a leader, because a restarted replica would not serve again", () => {
  const alone = measured("r", 1, replica);
  alone.member.probe.view.leader = "0";
  expect(learnersCheck(alone)).toEqual([]);
});
