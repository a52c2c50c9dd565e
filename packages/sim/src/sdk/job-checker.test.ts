import { expect, it } from "vitest";
import { checkJobs } from "./job-checker.js";

/** Each state lists keys as `name:createRevision:version`. */
function timeline(...states) {
  const entryOf = (text) => {
    const [name, createRevision = 1, version = 1] = text.split(":");
    return [
      `jobs/.queue/${name}`,
      { value: `t${createRevision}`, createRevision: Number(createRevision), version: Number(version) },
    ];
  };
  return new Map(states.map((state, at) => [at, new Map(state.split(" ").filter(Boolean).map(entryOf))]));
}

const done = timeline("data/a ready/a", "data/a ready/a:1:2 running/a:5", "");
const two = "data/a ready/a:1 data/b";

it("accepts a job that its holder has done", () => {
  expect(checkJobs([done], ["a"], [{ id: "a", token: "t5" }])).toBeUndefined();
});

it.each([
  ["not by a worker that had it", done, [{ id: "a", token: "t4" }]],
  ["the tickets and dead letters are []", timeline("data/a"), []],
  ["are [a,a]", timeline("data/a ready/a delayed/1-a"), []],
  ["has no ticket", timeline("running/a"), []],
  ["never stored", timeline(""), []],
  ["b has started before job a", timeline(`${two} ready/b:2`, `${two} ready/b:2:2`), []],
])("finds: %s", (message, states, successes) => {
  expect(checkJobs([states], ["a"], successes)).toContain(message);
});
