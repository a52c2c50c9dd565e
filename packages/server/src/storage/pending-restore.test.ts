import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { member, memberEnv, writeFile } from "../bootstrap/testing/memory-member.js";
import { readPendingRestore, removePendingRestore, writePendingRestore } from "./pending-restore.js";

/** Never edit it. A new format gets a new file. */
const fixture = readFileSync(new URL("testdata/pending-restore-format-1", import.meta.url));
const [path, state] = [`${member}/pending-restore`, "00112233445566778899aabbccddeeff"];
const record = { state, timeMs: 1799067600000, revision: 22123080000000, index: 11061540000000, term: 221230800 };
const pending = {
  ...{ clusterId: "14841639068965178418", memberId: "10276657743932975437", promised: 3 },
  voters: [
    { id: "10276657743932975437", name: "m1", peerUrls: ["https://10.0.0.1:2380"] },
    { id: "18249187646912138824", name: "zürich", peerUrls: ["https://10.0.0.2:2380"] },
  ],
  ...{ state, revision: 41, highestRevision: 57, isExact: false, accepted: { ballot: 2, record } },
};

test("format 1 is read and written as it was released", async () => {
  const { disk } = memberEnv();
  await disk.makeDirectory(member);
  await writePendingRestore(disk, member, pending);
  expect(Buffer.from(await disk.readFile(path)).toString()).toBe(fixture.toString());
  expect(await readPendingRestore(disk, member)).toEqual(pending);
  await removePendingRestore(disk, member);
  expect(await readPendingRestore(disk, member)).toBeUndefined();
});

test("a damaged record is refused", async () => {
  const env = memberEnv();
  await writeFile(env, path, fixture.toString("latin1").replace(":57", ":58"));
  await expect(readPendingRestore(env.disk, member)).rejects.toThrow("is damaged; restore this member again");
});
