import { expect, test, vi } from "vitest";
import { LostRecordsError } from "../config/bootstrap-error.js";
import { clearLossEvidence, readLossEvidence, recordLogEnd, recordLoss } from "./lost-records.js";
import {
  directories,
  failWith,
  member,
  memberEnv,
  otherMetadata,
  ownMetadata,
  writeFile,
} from "./testing/memory-member.js";

const end = { metadata: ownMetadata, sequence: 12, offset: 500 };

async function check({ disk }, { metadata, sequence, offset }) {
  (await readLossEvidence(disk, directories)).check({ metadata, end: { segment: { sequence }, offset } });
}

test.each([
  ["ends where it did", false, {}],
  ["has grown", false, { offset: 508 }],
  ["has a new segment", false, { sequence: 13, offset: 8 }],
  ["is another log", false, { metadata: otherMetadata, offset: 8 }],
  ["is shorter", true, { offset: 492 }],
  ["lacks its last segment", true, { sequence: 11, offset: 900 }],
])("after a clean stop, a log that %s has lost records: %s", async (_, isLost, now) => {
  const env = memberEnv();
  await recordLogEnd(env, member, end);
  const error = await check(env, { ...end, ...now }).catch((thrown) => thrown);
  expect(error).toEqual(isLost ? expect.any(LostRecordsError) : undefined);
});

test("WAL_END counts only if it is intact", async () => {
  const env = memberEnv();
  const intact = "08011007 13 500\n";
  for (const text of ["", intact.trim(), `?${intact}`, `${intact}?`]) {
    await writeFile(env, `${member}/WAL_END`, text);
    await expect(check(env, end)).resolves.toBeUndefined();
  }
  await writeFile(env, `${member}/WAL_END`, intact);
  await expect(check(env, end)).rejects.toThrow("has lost synced records");
});

test("a leader's finding keeps the member out until the evidence is cleared, which is synced once", async () => {
  const env = memberEnv();
  await writeFile(env, `${member}/CURRENT`);
  await recordLogEnd(env, member, end);
  await recordLoss(env, member, "the finding");
  await expect(check(env, end)).rejects.toThrow(`acknowledged (${member}/WAL_LOST)`);
  const sync = vi.spyOn(env.disk, "syncDirectory");
  for (let i = 0; i < 2; i++) {
    await clearLossEvidence(env.disk, member);
    expect([await env.disk.list(member), sync.mock.calls]).toEqual([["CURRENT"], [[member]]]);
  }
  await expect(check(env, end)).resolves.toBeUndefined();
});

test("evidence that does not fit on the disk gives only a warning", async () => {
  const env = memberEnv();
  env.disk.open = failWith("ENOSPC");
  await recordLoss(env, member, "the finding");
  expect(env.logger.at("warn")).toEqual([expect.stringContaining("ENOSPC")]);
});
