import { readFileSync } from "node:fs";
import { crc32c } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { readPlan, writePlan } from "./stored-plan.js";
import { member, memberEnv, writeFile } from "./testing/memory-member.js";

/** Never edit these files. A new format gets a new one. */
const fixtureOf = (name) => readFileSync(new URL(`testdata/recovery-format-${name}`, import.meta.url), "latin1");
const fixture = fixtureOf("1");
const plan = {
  ...{ clusterId: "14841639068965178418", source: "10276657743932975437", lastIndex: 57, lastTerm: 4 },
  ...{ kept: ["18249187646912138824"], revision: 1799067600000000, index: 899533800000000, term: 1799067600 },
};

async function read(content) {
  const env = memberEnv();
  await writeFile(env, `${member}/recovery`, content);
  return readPlan(env.disk, member);
}

test("format 1 is read as it was released", async () => {
  expect(await read(fixture)).toEqual(plan);
});

const jump = { revision: 22123080000000, index: 11061540000000, term: 221230800 };
const restore = { state: "00112233445566778899aabbccddeeff", timeMs: 1799067600000, ...jump };

test.each([
  ["2-forced", { ...plan, kept: [], ...jump, isForced: true, keptRevision: 41 }],
  ["2-restore", { ...plan, lastIndex: 2, lastTerm: 1, ...jump, restore }],
])("format %s is read and written as it was released", async (name, stored) => {
  expect(await read(fixtureOf(name))).toEqual(stored);
  const { disk } = memberEnv();
  await disk.makeDirectory(member);
  expect(await readPlan(disk, member)).toBeUndefined();
  await writePlan(disk, member, stored);
  expect(Buffer.from(await disk.readFile(`${member}/recovery`)).toString()).toBe(fixtureOf(name));
});

test("a damaged plan and one of a later format are refused", async () => {
  for (const content of ["", fixture.slice(0, 40), fixture.replace(":57", ":58")]) {
    await expect(read(content)).rejects.toThrow("is damaged");
  }
  const later = '{"format":3}';
  await expect(read(`${later}\n${(crc32c(0, Buffer.from(later)) >>> 0).toString(16)}\n`)).rejects.toThrow(
    "has format 3",
  );
});
