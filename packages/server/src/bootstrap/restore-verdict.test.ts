import { expect, test } from "vitest";
import { judgeRestore } from "./restore-verdict.js";

const record = { state: "ab", timeMs: 1, index: 2, term: 3, revision: 4 };
const details = {
  agreeing: { status: { promised: 0 } },
  jumped: { record },
  different: { finding: "differs" },
  silent: { finding: "is silent" },
};

/** This member agrees with itself. `others` has the kinds of the other voters. */
function judge(others, own = {}) {
  const kinds = ["agreeing", ...others.split(" ").filter(Boolean)];
  const voters = kinds.map((kind, at) => ({ name: `m${at}`, kind, ...details[kind] }));
  return judgeRestore({ isExact: false, ...own }, voters);
}

test.each([
  ["", "propose"],
  ["agreeing silent", "propose"],
  ["agreeing different", "propose"],
  ["agreeing foreign", "propose"],
  ["agreeing jumped", "jump"],
  ["jumped different", "jump"],
  ["silent", "wait"],
  ["silent silent", "wait"],
  ["different silent", "wait"],
  ["foreign silent", "wait"],
  ["agreeing silent silent", "wait"],
  ["foreign silent different different", "wait"],
  ["foreign", "no-jump"],
  ["foreign foreign", "no-jump"],
  ["foreign different", "no-jump"],
  ["foreign foreign foreign silent", "no-jump"],
  ["different", "refuse"],
  ["different different", "refuse"],
  ["agreeing different different", "refuse"],
])("beside voters that are [%s], the verdict is %s", (others, kind) => {
  expect(judge(others).kind).toBe(kind);
});

test("a chosen revision waits for no silent voter, unless a proposal may have passed", () => {
  expect(judge("foreign silent", { isExact: true }).kind).toBe("no-jump");
  expect(judge("foreign silent", { isExact: true, accepted: { ballot: 3, record } }).kind).toBe("wait");
  expect(judge("silent silent", { isExact: true }).kind).toBe("wait");
});

test("the verdict has the record, the statuses or the findings", () => {
  expect(judge("jumped silent").record).toBe(record);
  expect(judge("agreeing silent").seen).toEqual([{ promised: 0 }, { promised: 0 }]);
  expect(judge("different silent").reason).toBe("m1 differs; m2 is silent");
  expect(judge("foreign").reason).toContain("m1 was not restored by etcd-ts 2.0");
});
