import { bytesFromLatin1 } from "@etcd-ts/api";
import { encodeRevisionKey, MemoryBackend } from "@etcd-ts/store";
import { expect, test, vi } from "vitest";
import { forgottenStatus } from "./results.js";
import { Retries } from "./retries.js";
import { sizeInEntry, writeToEntry } from "./write-id.js";

test("a restarted leader refuses a position from before its restore, and takes a later one", () => {
  const backend = new MemoryBackend();
  backend.put("meta", bytesFromLatin1("scheduledCompactRev"), encodeRevisionKey(1000, 0));
  const repeat = vi.fn();
  const retries = new Retries(
    {
      ...{ memberId: 1n, metrics: {}, settings: { writeRecordBytesMax: 100_000 } },
      clock: { now: () => 0, wallTime: () => 0 },
      raft: { term: 2, lastIndex: 20, entriesAfter: () => [] },
      machine: { applied: { index: 20 } },
    },
    { proposals: { repeat }, backend: () => backend, appliedIndex: () => 1, supportsRetries: () => true },
  );
  const [before, after] = [12, 1000].map((positionRevision) => {
    const id = { name: `client.${positionRevision}`, positionIndex: 15, positionRevision };
    const data = new Uint8Array(sizeInEntry(id));
    writeToEntry(id, data);
    return { data };
  });
  expect(retries.screen(1n, [before, after])).toEqual([after]);
  expect(repeat.mock.calls).toMatchObject([[0n, 2, { refusal: forgottenStatus }]]);
});
