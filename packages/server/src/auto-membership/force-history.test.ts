import { expect, test } from "vitest";
import { memberEnv } from "../bootstrap/testing/memory-member.js";
import { ForceHistory } from "./force-history.js";

async function loaded(disk) {
  const history = new ForceHistory(disk, "/data");
  await history.load();
  return history;
}

test.each([
  ["", false],
  ["f", true],
])("a first start with the force id %j writes a file: %s", async (forceId, isWritten) => {
  const { disk } = memberEnv();
  await (await loaded(disk)).begin(forceId);
  expect(await disk.exists("/data/JOIN.history")).toBe(isWritten);
  expect((await loaded(disk)).ids).toEqual({ forceId, overruledIds: [] });
});

test("a member remembers the last 16 clusters that it has overruled, until it joins again", async () => {
  const { disk } = memberEnv();
  const history = await loaded(disk);
  const ids = Array.from({ length: 17 }, (_, at) => String(at));
  await history.begin("f");
  for (const id of ids) await history.overrule(id);
  expect((await loaded(disk)).ids).toEqual({ forceId: "f", overruledIds: ids.slice(1) });
  await history.begin("f");
  expect((await loaded(disk)).ids).toEqual({ forceId: "f", overruledIds: [] });
});

test("a member cannot overrule its own cluster", async () => {
  const history = await loaded(memberEnv().disk);
  expect(() => history.overrule("")).toThrow("its own cluster");
});
